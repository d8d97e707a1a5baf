/** The function of the projection guide, for its test and its benchmark. */
import { runInThisContext } from 'node:vm';
import type { Store } from '../../src/index.ts';
import { pageAt } from './snippets.ts';

type Project = (
  store: Store,
  options: { readonly signal?: AbortSignal; readonly onCurrent: (totals: Map<string, number>) => void },
) => Promise<void>;

const code = pageAt('docs/guides/projection.md').snippets[0]?.code.replace(/^import .*/, '');

export const project = runInThisContext(`(${code})`) as Project;
