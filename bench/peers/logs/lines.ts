/**
 * The lines that pino writes for the requests of a web service. Apart from their times, they are the same in every run.
 * Tenants, users and messages follow a power law, so the largest tenant has an eighth of the lines.
 */
import { SeededRandom } from '../../../src/base/random.ts';

const TENANTS = 200;
const USERS_MAX = 5_000;
const TEMPLATES = 4_000;
const LEVEL = { info: 30, warn: 40, error: 50, fatal: 60 } as const;
export const ERROR_LEVEL: number = LEVEL.error;

const METHODS = ['GET', 'POST', 'PUT', 'DELETE'];
const STATUSES = [200, 201, 204, 404];
const RESOURCES = ['shipments', 'accounts', 'documents', 'teams', 'payments', 'exports', 'sessions', 'comments'];
const AGENTS = [
  'Mozilla/5.0 (X11; Linux x86_64; rv:146.0) Firefox/146.0',
  'Mozilla/5.0 (iPhone; CPU OS 19_1) Mobile/15E148',
  'python-httpx/0.29',
  'Go-http-client/2.0',
];
const ERRORS = ['read ETIMEDOUT 10.1.8.20:6379', 'deadlock while locking a row', 'the gateway answered 503'];
const STACK = [
  'Connection.query (file:///srv/api/src/storage/connection.js:184:17)',
  'async handleRequest (file:///srv/api/src/http/routes.js:62:9)',
]
  .map((frame) => `\\n    at ${frame}`)
  .join('');
/** Only the lines of errors have these. */
export const RARE_WORDS: readonly string[] = ['ETIMEDOUT', 'deadlock', 'gateway', 'handleRequest', 'Connection'];
const WORDS = `the for to of from in with after was is not block cache worker session client lease replica queue task
  received started finished skipped closed opened renewed expired rejected scheduled evicted loaded written retrying
  waiting checkpoint snapshot partition container volume socket channel thread buffer index shard leader follower quota
  token certificate manifest bucket upload download thumbnail invoice webhook subscription heartbeat attempt status size
  bytes entries version state interval threshold memory disk network timeout slow stale pending ready unknown invalid
  duplicate missing temporary background remote local primary pool driver handler scheduler resolver allocator executor
  authentication permission configuration notification transaction migration statement response payload`.split(/\s+/);
const HEX = Array.from({ length: 2 ** 16 }, (_, value) => value.toString(16).padStart(4, '0'));

export interface Line {
  readonly time: number;
  readonly level: number;
  readonly tenant: string;
  readonly userId: string;
  readonly requestId: string;
  readonly text: string;
}

/** A message is its constant texts, and between them the values that are drawn anew for each line. */
type Template = readonly (string | (() => string | number))[];

/** Yields `count` lines, whose times rise evenly from `since` to `until`. */
export function* logLines(count: number, since: number, until: number): Generator<Line> {
  const requests = new Requests();
  for (let index = 0; ;) {
    const { tenant, userId, requestId, entries } = requests.next();
    const context = `"pid":2817,"hostname":"web-3","tenant":"${tenant}","userId":"${userId}","reqId":"${requestId}"`;
    for (const [level, fields] of entries) {
      if (index === count) return;
      index += 1;
      const time = Math.floor(since + ((until - since) * index) / count);
      const text = `{"level":${level},"time":${time},${context},${fields}}`;
      yield { time, level, tenant, userId, requestId, text };
    }
  }
}

interface Request {
  readonly tenant: string;
  readonly userId: string;
  readonly requestId: string;
  /** The level and the further fields of each line. */
  readonly entries: readonly (readonly [level: number, fields: string])[];
}

class Requests {
  readonly #random = new SeededRandom(1);
  readonly #templates: readonly Template[] = Array.from({ length: TEMPLATES }, () => this.#template());

  /** Each request ends with a line. Half have a message too, most changes are audited, and one in a hundred fails. */
  next(): Request {
    const tenant = this.#skewed(TENANTS);
    const user = this.#skewed(Math.ceil(USERS_MAX / (tenant + 1)));
    const method = this.#pick(METHODS);
    const resource = this.#pick(RESOURCES);
    const id = this.#random.below(1e6);
    const hasFailed = this.#oneIn(100);
    const entries: [number, string][] = [];
    if (this.#oneIn(2)) entries.push([this.#oneIn(12) ? LEVEL.warn : LEVEL.info, `"msg":"${this.#message()}"`]);
    if (hasFailed) {
      const message = this.#pick(ERRORS);
      const error = `{"type":"Error","message":"${message}","stack":"Error: ${message}${STACK}"}`;
      entries.push([this.#oneIn(50) ? LEVEL.fatal : LEVEL.error, `"err":${error},"msg":"request errored"`]);
    } else if (method !== 'GET') {
      const roles = user < 3 ? '"owner","editor"' : '"editor"';
      const audit = `{"action":"${resource}.${method.toLowerCase()}","target":${id},"roles":[${roles}]}`;
      entries.push([LEVEL.info, `"audit":${audit},"msg":"audit"`]);
    }
    const client = `"ip":"198.51.${(tenant + 11 * user) % 256}.${(29 * user) % 256}","agent":"${AGENTS[user % 4]}"`;
    const request = `"req":{"method":"${method}","url":"/api/v2/${resource}/${id}",${client}}`;
    const response = `"res":{"statusCode":${hasFailed ? 500 : this.#pick(STATUSES)}}`;
    const milliseconds = 1 + this.#skewed(3_000);
    entries.push([LEVEL.info, `${request},${response},"responseTime":${milliseconds},"msg":"request completed"`]);
    return { tenant: `t${tenant}`, userId: `u${tenant}-${user}`, requestId: this.#uuid(), entries };
  }

  #message(): string {
    let message = '';
    for (const part of this.#pick(this.#templates)) message += typeof part === 'string' ? part : String(part());
    return message;
  }

  #template(): Template {
    const random = this.#random;
    const values = [
      (): number => random.below(1e3),
      (): number => random.below(1e5),
      (): string => `${this.#skewed(60_000)}ms`,
      (): string => `job_${random.below(1e9)}`,
      (): string => `10.${random.below(4)}.${random.below(256)}.${random.below(256)}:${random.below(2 ** 16)}`,
      (): string => `/var/data/${this.#pick(RESOURCES)}/${this.#hex()}${this.#hex()}.tmp`,
    ];
    const word = (): string => WORDS[random.below(WORDS.length)]!;
    const parts = Array.from({ length: 4 + random.below(12) }, () => (this.#oneIn(4) ? this.#pick(values) : word()));
    return [word(), ...parts.flatMap((part) => [' ', part])];
  }

  #uuid(): string {
    const middle = `${this.#hex()}-4${this.#hex().slice(1)}-${'89ab'[this.#random.below(4)]}${this.#hex().slice(1)}`;
    return `${this.#hex()}${this.#hex()}-${middle}-${this.#hex()}${this.#hex()}${this.#hex()}`;
  }

  #hex(): string {
    return HEX[this.#random.below(HEX.length)]!;
  }

  #oneIn(count: number): boolean {
    return this.#random.below(count) === 0;
  }

  #pick<Item>(items: readonly Item[]): Item {
    return items[this.#skewed(items.length)]!;
  }

  /** A number below `bound`, whose chance is about inversely proportional to its rank. */
  #skewed(bound: number): number {
    return Math.floor((bound + 1) ** (this.#random.uint32() / 2 ** 32)) - 1;
  }
}
