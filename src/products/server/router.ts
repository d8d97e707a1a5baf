/** Finds the operation that a method and a path name. */
import type { Exchange } from './exchange.ts';
import type { Schemas } from './openapi/json-schema.ts';
import type { Message } from './openapi/messages.ts';
import { badRequest } from './problem.ts';

export interface Route {
  readonly method: 'GET' | 'POST' | 'PUT' | 'PATCH' | 'DELETE';
  /** `{name}` stands for one segment of the path. */
  readonly path: string;
  /** Its name in metrics, and in the OpenAPI document. */
  readonly operation: string;
  /** Names of query parameters that it takes. */
  readonly query: readonly string[];
  /** Names of the `Millrace-` headers that it takes or passes over, in lower case. */
  readonly headers: readonly string[];
  /** Whether the handler evaluates `If-Match` and `If-None-Match` itself. */
  readonly checksPreconditions?: true;
  /** Whether the handler calls `checkBacklog` itself, because a publisher has to know of the refusal. */
  readonly checksBacklog?: true;
  /** Answered without a token, and to pages of other origins: it holds nothing of the store. */
  readonly isOpen?: true;
  readonly handle: (exchange: Exchange) => Promise<void> | void;
  /** The OpenAPI document is made of this and the fields below. It leaves out a route that has no summary. */
  readonly summary?: string;
  readonly description?: string;
  /** Query parameters and headers. Generated clients may take them by position, so their order must stay. */
  readonly parameters?: Schemas;
  readonly body?: Message;
  readonly responses?: Readonly<Record<number, Message>>;
  /** The statuses of its errors, besides those that `openapi/document.ts` derives from the fields above. */
  readonly problems?: readonly number[];
}

interface Match {
  readonly route: Route;
  readonly parameters: Readonly<Record<string, string>>;
}

/** Throws 404, 405, or 400 for a path that is no percent-encoded UTF-8. */
export type Router = (method: string | undefined, path: string) => Match;

export function routerOf(routes: readonly Route[]): Router {
  const patterns = routes.map((route) => ({ route, pattern: route.path.split('/') }));
  const byLength = Map.groupBy(patterns, ({ pattern }) => pattern.length);
  return (method, path) => {
    const segments = path.split('/');
    const allowed: string[] = [];
    for (const { route, pattern } of byLength.get(segments.length) ?? []) {
      if (!pattern.every((part, index) => part.startsWith('{') || part === segments[index])) continue;
      if (route.method === (method === 'HEAD' ? 'GET' : method))
        return { route, parameters: parametersOf(pattern, segments) };
      allowed.push(route.method === 'GET' ? 'GET, HEAD' : route.method);
    }
    if (allowed.length === 0) throw badRequest(404, `no route for ${path}: see /openapi.json for the routes`);
    const allow = allowed.join(', ');
    throw badRequest(405, `method ${String(method)} is not allowed for ${path}: use ${allow}`, { allow });
  };
}

function parametersOf(pattern: readonly string[], segments: readonly string[]): Record<string, string> {
  const parameters: Record<string, string> = {};
  pattern.forEach((part, index) => {
    if (part.startsWith('{')) parameters[part.slice(1, -1)] = decoded(segments[index] ?? '');
  });
  return parameters;
}

/** Throws 400 for what is no percent-encoded UTF-8. */
export function decoded(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    throw badRequest(400, `${JSON.stringify(text)} is not valid percent-encoded UTF-8`);
  }
}
