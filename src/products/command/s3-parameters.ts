/** The parameters of an `s3://` URL as options of `s3()`, which checks their ranges. */
import { messageOf } from '../../base/any-error.ts';
import { rightSpelling } from '../../errors/option-names.ts';
import type { S3Options } from '../../s3.ts';
import { readDuration, readSize } from '../../units/quantities.ts';
import { usageError } from './usage.ts';

type Parameter = Exclude<keyof S3Options, 'bucket' | 'prefix' | 'credentials' | 'proxy'>;

const READERS: Readonly<Record<Parameter, (text: string) => string | boolean | number>> = {
  endpoint: String,
  region: String,
  forcePathStyle: readBoolean,
  conditionalWrites: readBoolean,
  partBytes: readSize,
  parallelParts: readInteger,
  requestTimeout: readDuration,
  attempts: readInteger,
};

/** Errors name `argument` and repeat no value: one may be a secret. */
export function s3Parameters(parameters: URLSearchParams, argument: string): Pick<S3Options, Parameter> {
  const options: Record<string, string | boolean | number> = {};
  for (const [name, text] of parameters) {
    if (!Object.hasOwn(READERS, name)) {
      const what = /^[a-z_-]{1,30}$/i.test(name) ? `no parameter ${name}` : 'parameters only as name=value';
      throw usageError(`${argument} takes ${what}: ${rightSpelling(name, new Set(Object.keys(READERS)))}`);
    }
    const what = `parameter ${name} of ${argument}`;
    if (parameters.get(name) !== text) throw usageError(`${what} is repeated with another value: give it once`);
    try {
      options[name] = READERS[name as Parameter](text);
    } catch (error) {
      throw usageError(`${what} is invalid: ${messageOf(error)}`);
    }
  }
  return options;
}

function readBoolean(text: string): boolean {
  if (text !== 'true' && text !== 'false') throw usageError('it must be true or false');
  return text === 'true';
}

function readInteger(text: string): number {
  if (!/^\d+$/.test(text)) throw usageError('it must be an integer');
  return Number(text);
}
