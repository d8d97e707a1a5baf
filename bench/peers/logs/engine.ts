/** What a log service needs of its storage, and how the engines that must parse the lines do that. */

export const DAY = 86_400_000;
const TENANT = /^[\w-]{1,64}$/;
const INTEGER = /^-?\d+$/;

export interface Layout {
  /** The time at which the current day began. */
  readonly today: number;
  /** The field that is looked up in the user's own records, which need no time and no tenant. */
  readonly field?: string | undefined;
}

export type Query =
  /** The lines with this request id or this value of `field`, newest first. With `isNumber`, it may be a number too. */
  | { readonly kind: 'lookup'; readonly value: string; readonly isNumber: boolean }
  /** The lines of a tenant's user, oldest first. */
  | { readonly kind: 'user'; readonly tenant: string; readonly userId: string }
  /** The newest lines of all tenants with a level of 50 or above, newest first. */
  | { readonly kind: 'errors'; readonly since: number; readonly limit: number }
  /** The lines of a tenant that contain the word, oldest first. */
  | { readonly kind: 'word'; readonly tenant: string; readonly word: string; readonly since: number };

export interface LogEngine extends AsyncDisposable {
  /** Resolves once the lines are durable. */
  ingest(body: Buffer): Promise<unknown>;
  /** Does the work of the ingest that the engine has put off. */
  flush?(): Promise<unknown>;
  /** Brings the lines into the form in which they rest. */
  pack(): Promise<unknown>;
  find(query: Query): Promise<string[]>;
}

/** A line with the fields that get columns of their own. `id` is what a lookup compares. */
export interface Row {
  readonly time: number;
  readonly tenant: string | null;
  readonly level: number | null;
  readonly userId: string | null;
  readonly id: string | null;
  readonly text: string;
}

export function rowsOf(body: Buffer, { field }: Layout): Row[] {
  const lines = body.toString().split('\n').slice(0, -1);
  return lines.map((text): Row => {
    if (field !== undefined)
      return { time: 0, tenant: null, level: null, userId: null, id: valueOf(text, field)?.toString() ?? null, text };
    const { time, tenant, level, userId, reqId } = JSON.parse(text) as Row & { readonly reqId: string };
    if (typeof time !== 'number' || !TENANT.test(tenant ?? '')) throw new Error(`no time or no tenant in ${text}`);
    return { time, tenant, level, userId, id: reqId, text };
  });
}

/** Returns the string or the integer at a path such as `user.id`, if the line is JSON and has one there. */
export function valueOf(text: string, field: string): string | bigint | undefined {
  const keepDigits = (_: string, value: unknown, context?: { readonly source?: string }): unknown =>
    typeof value === 'number' && INTEGER.test(context!.source!) ? BigInt(context!.source!) : value;
  let value: unknown;
  try {
    value = JSON.parse(text, keepDigits);
  } catch {
    return undefined;
  }
  for (const name of field.split('.')) value = value instanceof Object ? Reflect.get(value, name) : undefined;
  return typeof value === 'string' || typeof value === 'bigint' ? value : undefined;
}

/** Returns a function that adds rows to the next commit. That begins in a new turn, once the previous one has ended. */
export function groupCommits(commit: (rows: Row[]) => unknown): (rows: Row[]) => Promise<unknown> {
  let waiting: Row[][] = [];
  let last: Promise<unknown> = Promise.resolve();
  const commitWaiting = async (): Promise<unknown> => {
    await new Promise(setImmediate);
    const rows = waiting.flat();
    waiting = [];
    return commit(rows);
  };
  return (rows) => (waiting.push(rows) === 1 ? (last = last.then(commitWaiting)) : last);
}
