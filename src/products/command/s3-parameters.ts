/** The parameters of an `s3://` URL as options of `s3()`, which checks their ranges. */
import type { S3Options } from '../../s3.ts';
import { usageError } from './usage.ts';

type Parameter = Exclude<keyof S3Options, 'bucket' | 'prefix' | 'credentials' | 'proxy'>;

const FORMS: Readonly<Record<Parameter, 'text' | 'boolean' | 'integer'>> = {
  endpoint: 'text',
  region: 'text',
  forcePathStyle: 'boolean',
  conditionalWrites: 'boolean',
  partBytes: 'integer',
  parallelParts: 'integer',
  requestTimeout: 'integer',
  attempts: 'integer',
};

/** Errors name `argument` and repeat no value: one may be a secret. */
export function s3Parameters(parameters: URLSearchParams, argument: string): Pick<S3Options, Parameter> {
  const options: Record<string, string | boolean | number> = {};
  for (const [name, text] of parameters) {
    if (!Object.hasOwn(FORMS, name)) {
      const known = `${argument} accepts the parameters ${Object.keys(FORMS).join(', ')}`;
      throw usageError(/^[a-z_-]{1,30}$/i.test(name) ? `${known}, not ${name}` : `${known}, each as name=value`);
    }
    const form = FORMS[name as Parameter];
    const what = `parameter ${name} of ${argument}`;
    if (form === 'boolean' && text !== 'true' && text !== 'false') throw usageError(`${what} must be true or false`);
    if (form === 'integer' && !/^\d+$/.test(text)) throw usageError(`${what} must be an integer, without a unit`);
    options[name] = form === 'text' ? text : form === 'boolean' ? text === 'true' : Number(text);
  }
  return options;
}
