/** What the process of the service is told, runs and answers. */

export interface ServerJob {
  /** A checkout of millrace, or `node:sqlite`. */
  readonly engine: string;
  readonly dir: string;
  readonly rollsUp: boolean;
}

/** `telemetry` is what the example's routes call. */
export interface Engine extends AsyncDisposable {
  readonly telemetry: object;
  /** Does the work that the engine has put off. */
  flush(): unknown;
}

/** Each message of the parent is answered with one of these. */
export interface Usage {
  readonly port: number;
  readonly processorSeconds: number;
  readonly peakBytes: number;
}
