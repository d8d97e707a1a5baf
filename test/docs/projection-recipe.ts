/** The function of the projection recipe, for its test and its benchmark. */
import { runInThisContext } from 'node:vm';
import type { Store } from '../../src/index.ts';
import { pageAt } from './snippets.ts';

type Project = (
  store: Store,
  options: { readonly signal?: AbortSignal; readonly onCurrent: (totals: Map<string, number>) => void },
) => Promise<void>;

const code = pageAt('docs/guides/recipes.md').snippets.find((each) => each.code.includes('function project('))?.code;

export const project = runInThisContext(`(${code})`) as Project;
