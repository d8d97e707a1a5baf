/** Whether a number in JSON is read as what it says, and how to compare it if not. */

const PARTS = /^(-?)(\d+)(?:\.(\d+))?(?:[eE]([+-]?\d+))?$/;

/** `text` is the number as it is written. */
export function isExactNumber(text: string): boolean {
  const read = String(Number(text));
  if (read === text) return true;
  const said = decimalOf(text);
  return said !== undefined && said === decimalOf(read);
}

/**
 * Whether the number may be an integer that was rounded, as an id of 64 bits is. From 1e21 on, JavaScript writes a
 * number with an exponent, and it is taken for a measure.
 */
export function hasLostDigits(number: number): boolean {
  return Math.abs(number) > Number.MAX_SAFE_INTEGER && Math.abs(number) < 1e21;
}

export function isDecimal(text: string): boolean {
  return PARTS.test(text);
}

/**
 * Returns -1, 0 or 1 if the decimal is below, equal to or above `other`. The decimal is read as by `JSON.parse`, unless
 * `other` is a `bigint`.
 */
export function compareNumber(text: string, other: number | bigint): number {
  const number = Number(text);
  const rounded = Number(other);
  if (number !== rounded) return number < rounded ? -1 : 1;
  if (typeof other === 'number') return 0;
  const { integer, hasFraction } = integerOf(text);
  if (integer !== other) return integer < other ? -1 : 1;
  return hasFraction ? Math.sign(number) : 0;
}

/** Returns the exact part before the point of a decimal whose size is finite and at least 1. */
export function integerOf(text: string): { readonly integer: bigint; readonly hasFraction: boolean } {
  const [mantissa = '', exponent = '0'] = text.split(/e/i);
  const [whole = '', fraction = ''] = mantissa.split('.');
  const digits = (whole + fraction).replace(/^[-+0]+/, '');
  const length = digits.length - fraction.length + Number(exponent);
  const size = BigInt(digits.slice(0, length).padEnd(length, '0'));
  return { integer: text.startsWith('-') ? -size : size, hasFraction: /[1-9]/.test(digits.slice(length)) };
}

/** Equal for two texts only when they are the same decimal number; `undefined` for what is none. */
function decimalOf(text: string): string | undefined {
  const parts = PARTS.exec(text);
  if (parts === null) return undefined;
  const [, sign = '', whole = '', fraction = '', exponent = '0'] = parts;
  const digits = (whole + fraction).replace(/^0+/, '');
  const significant = digits.replace(/0+$/, '');
  if (significant === '') return '0';
  const power = BigInt(exponent) - BigInt(fraction.length) + BigInt(digits.length - significant.length);
  return `${sign}${significant}e${power}`;
}
