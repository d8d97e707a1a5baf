/**
 * A marker that looks like noise, and different each time. LZ4 leaves it as it is, so it is found even in what remains
 * of a compressed block or chunk whose beginning was overwritten.
 */

/** Shorter than any match of LZ4. */
const SIGN = Buffer.from([0xf5, 0x9c]);
const MARKER_BYTES = 12;

/** Writes the sign to the start of `noise`, and the marker behind as many bytes of noise, which mask it. */
export function maskMarker(marker: string, noise: Buffer): void {
  SIGN.copy(noise);
  noise.set(masked(Buffer.from(marker.padEnd(MARKER_BYTES)), noise, SIGN.length), SIGN.length + MARKER_BYTES);
}

/** And noise, wherever other bytes equal the sign. */
export function maskedMarkersIn(content: Buffer): string[] {
  const markers: string[] = [];
  for (let at = content.indexOf(SIGN); at >= 0; at = content.indexOf(SIGN, at + 1)) {
    const from = at + SIGN.length + MARKER_BYTES;
    const marker = masked(content.subarray(from, from + MARKER_BYTES), content, at + SIGN.length);
    markers.push(String.fromCharCode(...marker));
  }
  return markers;
}

function masked(bytes: Uint8Array, mask: Uint8Array, at: number): Uint8Array {
  return Uint8Array.from(bytes, (byte, index) => byte ^ (mask[at + index] ?? 0));
}
