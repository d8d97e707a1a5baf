/** Well-formed requests with arbitrary contents, for every API and version. */
import type { Random } from '../../src/base/random.ts';
import { APIS } from '../../src/products/kafka/network/messages.ts';
import { WireReader } from '../../src/products/kafka/wire/reader.ts';
import { requestBytes } from '../support/kafka.ts';

const NUMBERS = [0, 0, 0, 1, 1, 2, 4, -1, -1, -2, -3];

/** Invents what a schema asks it for. Names are one or two letters, so that requests meet. */
class Inventor extends WireReader {
  readonly #random: Random;

  constructor(random: Random, version: number) {
    super(Buffer.alloc(8));
    this.#random = random;
    this.version = version;
  }

  override take(count: number): number {
    const value = NUMBERS[this.#random.below(NUMBERS.length + 2)];
    if (value !== undefined) this.bytes.writeBigInt64BE(BigInt(value));
    else if (this.#random.below(2) === 0) this.bytes.fill(0xff)[8 - count] = 0x7f;
    else this.bytes.fill(0)[8 - count] = 0x80;
    return 8 - count;
  }

  override view(count: number): Buffer {
    return Buffer.alloc(count, 'aaab@'[this.#random.below(5)]);
  }

  override text(count: number): string {
    return this.view(count).toString();
  }

  override length(): number {
    return this.#random.below(30) === 0 ? -1 : ([0, 1, 1, 1, 1, 2][this.#random.below(6)] ?? 0);
  }
}

/** One for each version of each API, without the size in front. */
export function* randomRequests(random: Random): Generator<Buffer> {
  for (const { name, versions, request } of APIS) {
    for (let version = versions[0]; version <= versions[1];) {
      try {
        yield requestBytes(name, version, request.read(new Inventor(random, version))).subarray(4);
        version += 1;
      } catch (error) {
        if (!String(error).includes('not nullable')) throw error;
      }
    }
  }
}
