/** What the server counts of itself. */
import type { Metric } from '../../metrics/exposition.ts';

const SECOND = 1_000;

interface Counted {
  readonly operation: string;
  readonly status: number;
  requests: number;
  /** Milliseconds. */
  duration: number;
}

export class RequestMetrics {
  /** Requests that follow a stream. */
  followers = 0;
  /** Requests that are being answered. */
  active = 0;
  readonly #counted = new Map<string, Counted>();

  /** `duration` in milliseconds. */
  count(operation: string, status: number, duration: number): void {
    const counted = this.#counted.getOrInsert(`${operation} ${status}`, {
      operation,
      status,
      requests: 0,
      duration: 0,
    });
    counted.requests += 1;
    counted.duration += duration;
  }

  metrics(): Metric[] {
    const rows = [...this.#counted.values()];
    const labels = ({ operation, status }: Counted): Record<string, string> => ({ operation, status: String(status) });
    return [
      {
        name: 'millrace_http_requests_total',
        type: 'counter',
        help: 'Requests completed, by operation and status.',
        samples: rows.map((row) => ({ labels: labels(row), value: row.requests })),
      },
      {
        name: 'millrace_http_request_seconds_total',
        type: 'counter',
        help: 'Total time spent handling requests.',
        samples: rows.map((row) => ({ labels: labels(row), value: row.duration / SECOND })),
      },
      { name: 'millrace_http_active', type: 'gauge', help: 'Requests in progress.', samples: [{ value: this.active }] },
      {
        name: 'millrace_http_followers',
        type: 'gauge',
        help: 'Open follow requests.',
        samples: [{ value: this.followers }],
      },
    ];
  }
}
