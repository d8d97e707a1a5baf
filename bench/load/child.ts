/** One load test of the published bundle, in a process whose memory and CPU time are its own. */
import type * as Load from '../../src/products/load/index.ts';

const { load } = (await import(new URL('../../bundle/load.js', import.meta.url).href)) as typeof Load;
process.stdout.write(JSON.stringify(await load(JSON.parse(process.argv[2] as string) as Load.LoadOptions)));
