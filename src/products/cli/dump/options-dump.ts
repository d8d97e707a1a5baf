/** The compaction options that a store remembers. The file is text, so only its name tells what it is. */
import type { Dumper } from './file-dump.ts';

export const optionsDumper: Omit<Dumper, 'magic'> = {
  kind: 'compaction options',
  async dump(input) {
    const options = Buffer.from(await input.read(0, input.size))
      .toString()
      .trimEnd()
      .split('\n');
    return { facts: options.map((option) => ['option', option]), tables: [], json: { options }, problems: [] };
  },
};
