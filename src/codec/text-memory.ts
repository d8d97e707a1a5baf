/** The text kernel of this thread, and views of its memory. `wasm/kernel/text/memory.h` has the same layout. */
import { startTextKernel, type TextKernel } from '../../wasm/kernel.ts';

export const TEXT_INPUT_BYTES = 262_144;
export const TEXT_ROWS = 4_096;
const OUTPUT_BYTES = 10 * TEXT_INPUT_BYTES;
const [COLUMNS, PATH_BYTES, NAMES_BYTES, INITIALS, NAME_HASHES] = [1_024, 1_024, 65_536, 1_024, 8_192];
/** A row to format has two doubles, and then six words. */
export const ROW_WORDS = 10;

/** What is in it lasts only until the next turn of anybody else. Pages take memory once they are used. */
export class TextMemory {
  readonly kernel: TextKernel = startTextKernel();
  readonly #buffer = this.kernel.memory.buffer;
  readonly input: Buffer = this.#bytes(0, TEXT_INPUT_BYTES);
  readonly output: Buffer = this.#bytes(1, OUTPUT_BYTES);
  readonly ranges: Uint32Array = new Uint32Array(this.#buffer, this.kernel.area(2), 2 * TEXT_INPUT_BYTES);
  readonly rowWords: Int32Array = new Int32Array(this.#buffer, this.kernel.area(3), ROW_WORDS * TEXT_ROWS);
  readonly rowDoubles: Float64Array = new Float64Array(this.#buffer, this.kernel.area(3), (ROW_WORDS / 2) * TEXT_ROWS);
  /** The fields of `Staged`: the first, and the others. */
  readonly leastId: Float64Array = new Float64Array(this.#buffer, this.kernel.area(4), 1);
  readonly staged: Uint32Array = new Uint32Array(this.#buffer, this.kernel.area(4) + 8, 9);
  readonly times: Float64Array = new Float64Array(this.#buffer, this.kernel.area(5), TEXT_ROWS);
  readonly ids: Float64Array = new Float64Array(this.#buffer, this.kernel.area(6), TEXT_ROWS);
  readonly firstLines: Uint32Array = new Uint32Array(this.#buffer, this.kernel.area(7), TEXT_ROWS);
  readonly keyPath: Buffer = this.#bytes(8, PATH_BYTES);
  readonly timePath: Buffer = this.#bytes(9, PATH_BYTES);
  readonly commonHeaders: Buffer = this.#bytes(10, NAMES_BYTES);
  readonly names: Buffer = this.#bytes(11, NAMES_BYTES);
  readonly nameEnds: Uint32Array = new Uint32Array(this.#buffer, this.kernel.area(12), COLUMNS);
  readonly initials: Buffer = this.#bytes(13, INITIALS);
  readonly nameHashes: Buffer = this.#bytes(14, NAME_HASHES);
  /** Whoever fills the memory counts this up, so that the one before can tell. */
  fillings: number = 0;

  constructor() {
    this.kernel.start();
  }

  /** What the last call wrote. */
  get written(): Buffer {
    return this.output.subarray(0, this.staged[1]);
  }

  #bytes(area: number, length: number): Buffer {
    return Buffer.from(this.#buffer, this.kernel.area(area), length);
  }
}

let memory: TextMemory | undefined;
let isOff = false;

/** `undefined` where the kernel cannot run. */
export function textMemory(): TextMemory | undefined {
  if (isOff) return undefined;
  try {
    return (memory ??= new TextMemory());
  } catch (error) {
    // Unlike a processor without vectors, a shortage of file descriptors may pass.
    isOff = (error as NodeJS.ErrnoException).syscall === undefined;
    return undefined;
  }
}

/** For tests that compare the kernel with the code behind it. */
export function switchTextKernel(isOn: boolean): void {
  isOff = !isOn;
}
