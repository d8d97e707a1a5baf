/** The configs that planning needs, fetched for the streams in question and not for all. */
import type { Coordinator, FoundRun, StreamRules } from '../coordinator/coordinator.ts';
import { selectStreams } from '../coordinator/select-streams.ts';
import {
  haveSameSettings,
  STREAM_CONFIG_DEFAULT,
  type StreamConfig,
  type StreamDescription,
} from '../record/stream-config.ts';

export interface ConfigChanges extends Omit<StreamRules, 'reconfigurations'> {
  /** The streams whose config may have changed since the last refresh. */
  readonly changed: ReadonlySet<number> | 'all';
}

export type ConfigLookup = Pick<ReadonlyMap<number, StreamConfig>, 'get'>;

export class StreamConfigs {
  readonly #coordinator: Coordinator;
  #reconfigurations: number | undefined;
  /** For a coordinator without `streamRules`: the streams that do not have the default config. */
  #configured: ReadonlyMap<number, StreamConfig> | undefined;

  constructor(coordinator: Coordinator) {
    this.#coordinator = coordinator;
  }

  async refresh(): Promise<ConfigChanges> {
    const rules = await this.#coordinator.streamRules?.();
    if (rules === undefined) return this.#list();
    const changed = rules.reconfigurations === this.#reconfigurations ? new Set<number>() : 'all';
    this.#reconfigurations = rules.reconfigurations;
    return { ...rules, changed };
  }

  /** Deleted streams are left out. */
  async of(streamIds: readonly number[]): Promise<Map<number, StreamConfig>> {
    return streamIds.length === 0 ? new Map() : byId(await selectStreams(this.#coordinator, { streamIds }));
  }

  /** For the streams of one object: a coordinator that ignores filters must not be asked for each. */
  async ofLive(runs: readonly FoundRun[], shared: StreamConfig | undefined): Promise<ConfigLookup> {
    const configured = this.#configured;
    if (shared !== undefined) return { get: () => shared };
    if (configured !== undefined) return { get: (streamId) => configured.get(streamId) ?? STREAM_CONFIG_DEFAULT };
    return this.of(runs.map(({ streamId }) => streamId));
  }

  async #list(): Promise<ConfigChanges> {
    const streams = await selectStreams(this.#coordinator, { configured: true });
    const [before, now] = [this.#configured ?? new Map<number, StreamConfig>(), byId(streams)];
    const differs = (streamId: number): boolean =>
      !haveSameSettings(before.get(streamId) ?? STREAM_CONFIG_DEFAULT, now.get(streamId) ?? STREAM_CONFIG_DEFAULT);
    this.#configured = now;
    return {
      shortestDeadline: shortestOf(streams),
      sharedConfig: streams.length === 0 ? STREAM_CONFIG_DEFAULT : undefined,
      changed: new Set([...before.keys(), ...now.keys()].filter(differs)),
    };
  }
}

/** The shortest deletion deadline of any stream; `Infinity` without one. */
export async function shortestDeadline(coordinator: Coordinator): Promise<number> {
  const rules = await coordinator.streamRules?.();
  return rules?.shortestDeadline ?? shortestOf(await selectStreams(coordinator, { configured: true }));
}

function shortestOf(streams: readonly StreamDescription[]): number {
  return streams.reduce((least, { config }) => Math.min(least, config.deletionDeadline ?? Infinity), Infinity);
}

function byId(streams: readonly StreamDescription[]): Map<number, StreamConfig> {
  return new Map(streams.map(({ streamId, config }) => [streamId, config]));
}
