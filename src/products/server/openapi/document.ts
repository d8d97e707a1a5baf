/** Generates the OpenAPI document from the routes. The server does so on the first request for it. */
import { required } from '../../../base/assert.ts';
import { PROBLEM_MEDIA_TYPE } from '../problem.ts';
import type { Route } from '../router.ts';
import { ref } from './json-schema.ts';
import { fieldOf, type Message, response } from './messages.ts';
import { CONDITIONS, isHeader, PATH } from './parameters.ts';
import { namedSchemas } from './schemas.ts';

const INFO = {
  title: 'millrace',
  version: '1',
  summary: 'Durable append-only streams over HTTP.',
  description:
    'Every GET route also supports HEAD, which returns the same response without the body. An unknown request ' +
    'header that starts with `Millrace-` is a 400, and so is an unknown or repeated query parameter. A route ' +
    'passes over the known headers that it does not use, but a write refuses `Millrace-History`, and a batch the ' +
    'headers of a publisher.',
  license: { name: 'Apache-2.0', identifier: 'Apache-2.0' },
};
const COMMON_PROBLEM = 'An error that any route with a token can give: 400, 401, 403, 412, 421, 500 or 503.';

/** Returns the document as JSON text. */
export function openApiText(routes: readonly Route[]): string {
  const paths: Record<string, Record<string, object>> = {};
  for (const route of routes.filter(({ summary }) => summary !== undefined))
    (paths[route.path] ??= {})[route.method.toLowerCase()] = operationOf(route);
  const components = {
    securitySchemes: { token: { type: 'http', scheme: 'bearer' } },
    responses: {
      Problem: response('An error, with its code.', PROBLEM_MEDIA_TYPE, ref('Problem')),
      CommonProblem: response(COMMON_PROBLEM, PROBLEM_MEDIA_TYPE, ref('Problem')),
    },
    schemas: namedSchemas(),
  };
  const document = { openapi: '3.1.0', info: INFO, servers: [{ url: '/' }], security: [{ token: [] }] };
  return `${JSON.stringify({ ...document, paths, components }, undefined, 2)}\n`;
}

function parametersOf({ path, parameters }: Route): object[] {
  const inPath = (path.match(/(?<=\{)\w+/g) ?? []).map((name) => {
    const schema = required(PATH[name], `path parameter ${name} must be described`);
    return { name, in: 'path', required: true, ...fieldOf(schema) };
  });
  const others = Object.entries({ ...parameters, ...CONDITIONS }).map(([name, schema]) => {
    const explode = schema['type'] === 'array' ? true : undefined;
    return { name, in: isHeader(name) ? 'header' : 'query', explode, ...fieldOf(schema) };
  });
  return [...inPath, ...others];
}

function problemsOf({ path, body, responses, problems = [], isOpen }: Route): number[] {
  const statuses = [...problems];
  // What the path names may be missing, unless the route creates it.
  if (path.includes('{') && responses?.[201] === undefined) statuses.push(404);
  if (body !== undefined) statuses.push(413, 415);
  // A route that needs no token has only these of the common errors.
  if (isOpen) statuses.push(412, 421);
  return statuses;
}

function operationOf(route: Route): object {
  const responses: Record<string, Message> = { ...route.responses };
  if (route.method === 'GET') responses[304] ??= { description: '`If-None-Match` is false.' };
  for (const status of problemsOf(route)) responses[status] = { $ref: '#/components/responses/Problem' };
  if (!route.isOpen) responses['default'] = { $ref: '#/components/responses/CommonProblem' };
  return {
    operationId: route.operation,
    summary: route.summary,
    description: route.description,
    security: route.isOpen ? [] : undefined,
    parameters: parametersOf(route),
    requestBody: route.body,
    responses,
  };
}
