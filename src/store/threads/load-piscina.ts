/** Loads piscina for the first job, at which an install may just be replacing it. */
import { createRequire } from 'node:module';
import { dirname } from 'node:path';
import type { Piscina } from 'piscina';
import { lackedDescriptors } from '../../base/descriptors.ts';
import { filesMissing } from '../../errors/load-failure.ts';

let file: string | undefined;

/** While it is there: Node remembers a package that it has not found, but looks again for a file. */
export function locatePiscina(): void {
  try {
    file ??= createRequire(import.meta.url).resolve(/* turbopackIgnore: true */ 'piscina');
  } catch {
    // The first job reports it.
  }
}

/** By `require`, which tries again after a failure. */
export async function loadPiscina(): Promise<typeof Piscina> {
  locatePiscina();
  // A bundler may have taken it in.
  if (file === undefined) return (await import(/* turbopackIgnore: true */ 'piscina')).Piscina;
  const load = createRequire(import.meta.url);
  try {
    const loaded = (load(/* turbopackIgnore: true */ file) as { readonly Piscina?: typeof Piscina }).Piscina;
    if (loaded === undefined) throw new Error(`${file} is incomplete`);
    return loaded;
  } catch (cause) {
    // A file that was still empty has loaded without an error.
    for (const name of Object.keys(load.cache))
      if (name.startsWith(dirname(file))) Reflect.deleteProperty(load.cache, name);
    throw lackedDescriptors(cause) ? cause : filesMissing('piscina cannot be loaded', cause);
  }
}
