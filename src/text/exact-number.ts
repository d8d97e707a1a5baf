/** Whether a number in JSON is read as what it says. */

const PARTS = /^(-?)(\d+)(?:\.(\d+))?(?:[eE]([+-]?\d+))?$/;

/** `text` is the number as it is written. */
export function isExactNumber(text: string): boolean {
  const read = String(Number(text));
  if (read === text) return true;
  const said = decimalOf(text);
  return said !== undefined && said === decimalOf(read);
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
