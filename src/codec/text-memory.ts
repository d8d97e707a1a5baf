/** The text kernel of this thread, and views of its memory. `wasm/kernel/text/memory.h` describes each area. */
import { startTextKernel, type TextArea, type TextKernel } from '../../wasm/kernel.ts';
import { hasSpareAddressSpace } from '../base/address-space.ts';

type ViewType<View> = new (buffer: ArrayBuffer, at: number, length: number) => View;

/** What is in it lasts only until the next turn of anybody else. Pages take memory once they are used. */
export class TextMemory {
  readonly kernel: TextKernel = startTextKernel();
  readonly input: Buffer = this.#bytes('input');
  readonly output: Buffer = this.#bytes('output');
  readonly ranges: Uint32Array = this.#view(Uint32Array, 'ranges');
  readonly times: Float64Array = this.#view(Float64Array, 'times');
  readonly ids: Float64Array = this.#view(Float64Array, 'ids');
  readonly firstLines: Uint32Array = this.#view(Uint32Array, 'first_lines');
  readonly streamRanges: Uint32Array = this.#view(Uint32Array, 'stream_ranges');
  readonly offsets: Float64Array = this.#view(Float64Array, 'offsets');
  readonly keyStarts: Int32Array = this.#view(Int32Array, 'key_starts');
  readonly keyLengths: Int32Array = this.#view(Int32Array, 'key_lengths');
  readonly valueStarts: Int32Array = this.#view(Int32Array, 'value_starts');
  readonly valueLengths: Int32Array = this.#view(Int32Array, 'value_lengths');
  readonly headerCounts: Int32Array = this.#view(Int32Array, 'header_counts');
  readonly valueKinds: Buffer = this.#bytes('value_kinds');
  readonly keyPath: Buffer = this.#bytes('key_path');
  readonly timePath: Buffer = this.#bytes('time_path');
  readonly streamPath: Buffer = this.#bytes('stream_path');
  readonly commonHeaders: Buffer = this.#bytes('common_headers');
  readonly names: Buffer = this.#bytes('names');
  readonly nameEnds: Uint32Array = this.#view(Uint32Array, 'name_ends');
  readonly paths: Uint32Array = this.#view(Uint32Array, 'paths');
  readonly initials: Buffer = this.#bytes('initials');
  readonly nameHashes: Buffer = this.#bytes('name_hashes');
  /** Whoever fills the memory counts this up, so that the one before can tell. */
  inputVersion: number = 0;

  constructor() {
    this.kernel.start();
  }

  /** What the last call wrote. */
  get written(): Buffer {
    return this.output.subarray(0, this.kernel.staged_bytes());
  }

  #view<View>(Type: ViewType<View>, area: TextArea): View {
    return new Type(this.kernel.memory.buffer, this.kernel[`${area}_at`](), this.kernel[`${area}_length`]());
  }

  #bytes(area: TextArea): Buffer {
    const { buffer, byteOffset, length } = this.#view(Uint8Array, area);
    return Buffer.from(buffer, byteOffset, length);
  }
}

let memory: TextMemory | undefined;
let isOff = false;

/** `undefined` where the kernel cannot run, or would take address space that a store needs. */
export function textMemory(): TextMemory | undefined {
  isOff ||= memory === undefined && !hasSpareAddressSpace();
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
