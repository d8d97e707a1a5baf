/** The function of the projection recipe, for its test and its benchmark. */
import { runInThisContext } from 'node:vm';
import type { Store } from '../../src/index.ts';
import { recipeWith } from './snippets.ts';

type Project = (
  store: Store,
  options: { readonly signal?: AbortSignal; readonly onCurrent: (totals: Map<string, number>) => void },
) => Promise<void>;

export const project = runInThisContext(`(${recipeWith('project')})`) as Project;
