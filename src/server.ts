/**
 * `millrace/server`: a store over HTTP, with a dashboard. What `millrace serve` runs, for programs that have the store
 * open themselves.
 */
export { serve, type StoreServer } from './products/server/server.ts';
export type { ServeOptions } from './products/server/options.ts';
