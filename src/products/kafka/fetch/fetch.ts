/** Fetch, from the first version whose clients read message format 2. */
import { type Api, defineApi } from '../api.ts';
import type { Fetcher } from './fetcher.ts';
import { REQUEST, RESPONSE } from './messages.ts';

export const FETCH: Api<{ readonly fetcher: Fetcher }> = defineApi({
  key: 1,
  name: 'Fetch',
  versions: [4, 13],
  flexibleFrom: 12,
  request: REQUEST,
  response: RESPONSE,
  handle: (request, call, { fetcher }) => fetcher.fetch(request, call),
});
