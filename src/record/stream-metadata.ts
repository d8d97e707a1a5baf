/** The JSON object that a user keeps with a stream. It is stored as its text. */
import { textBytes } from '../base/write-text.ts';
import { invalid, isPlainObject, shown } from '../errors/argument-checks.ts';
import { METADATA_BYTES_MAX, METADATA_DEPTH_MAX } from '../limits/limits.ts';

/**
 * A plain object of JSON values: `null`, booleans, finite numbers, strings, arrays and plain objects. At most 16 KiB as
 * JSON text in UTF-8, and 64 levels deep. Anything else is `ERR_MILLRACE_INVALID_ARGUMENT`.
 */
export type StreamMetadata = Readonly<Record<string, unknown>>;

/** `undefined` for no metadata, which an empty object is too. Reads each property once. */
export function metadataText(metadata: object | null | undefined): string | undefined {
  if (metadata === undefined || metadata === null) return undefined;
  if (!isPlainObject(metadata))
    throw invalid(`option metadata must be a plain object or null, not ${kindOf(metadata)}`);
  const writer = new JsonWriter();
  writer.value(metadata);
  const text = writer.text();
  return text === '{}' ? undefined : text;
}

/** Frozen throughout, so that everybody who is given the same config may share it. */
export function parseMetadata(text: string): StreamMetadata {
  return frozen(JSON.parse(text) as StreamMetadata);
}

/** Whether `metadataText` can have returned this, and so whether stored text is sound. */
export function isMetadataText(text: string): boolean {
  try {
    return metadataText(JSON.parse(text) as StreamMetadata) !== undefined;
  } catch {
    return false;
  }
}

function frozen<Value>(value: Value): Value {
  if (typeof value === 'object' && value !== null) Object.values(Object.freeze(value)).forEach(frozen);
  return value;
}

/** Unlike `JSON.stringify`, it drops and converts nothing, and stops at the limits. */
class JsonWriter {
  readonly #parts: string[] = [];
  readonly #path: (string | number)[] = [];
  #bytes = 0;

  text(): string {
    return this.#parts.join('');
  }

  value(value: unknown): void {
    if (Array.isArray(value)) this.#members('[', value.entries(), ']');
    else if (isPlainObject(value)) this.#members('{', Object.entries(value), '}');
    else if (isScalar(value)) this.#add(JSON.stringify(value));
    else {
      const path = this.#path.map((step) => `[${JSON.stringify(step)}]`).join('');
      throw invalid(`option metadata${path} must be a JSON value, not ${kindOf(value)}`);
    }
  }

  #members(open: string, members: Iterable<[string | number, unknown]>, close: string): void {
    if (this.#path.length === METADATA_DEPTH_MAX) {
      throw invalid(`option metadata must be at most ${METADATA_DEPTH_MAX} levels deep, and must not contain itself`);
    }
    this.#add(open);
    let separator = '';
    for (const [step, member] of members) {
      this.#add(typeof step === 'string' ? `${separator}${JSON.stringify(step)}:` : separator);
      separator = ',';
      this.#path.push(step);
      this.value(member);
      this.#path.pop();
    }
    this.#add(close);
  }

  #add(part: string): void {
    this.#bytes += textBytes(part);
    if (this.#bytes > METADATA_BYTES_MAX) {
      throw invalid(`option metadata must be at most ${METADATA_BYTES_MAX} bytes as JSON text`);
    }
    this.#parts.push(part);
  }
}

function isScalar(value: unknown): boolean {
  return value === null || typeof value === 'string' || typeof value === 'boolean' || Number.isFinite(value);
}

function kindOf(value: unknown): string {
  if (typeof value === 'string') return 'a string';
  return typeof value === 'object' && !Array.isArray(value) ? 'an instance of a class' : shown(value);
}
