/** Streams with equal settings share one config object. It never leaves the state: callers get a copy. */
import { haveSameSettings, STREAM_CONFIG_DEFAULT, type StreamConfig } from '../../record/stream-config.ts';

/** Beyond so many different configs, sharing starts over. */
const KNOWN_MAX = 1024;

export class SharedConfigs {
  readonly #known: Map<string, StreamConfig> = new Map();
  #latest: StreamConfig = copyConfig(STREAM_CONFIG_DEFAULT);

  /** An equal config that nobody else can change. */
  share(config: StreamConfig): StreamConfig {
    if (haveSameSettings(config, this.#latest)) return this.#latest;
    const key = JSON.stringify(config);
    let shared = this.#known.get(key);
    if (shared === undefined) {
      if (this.#known.size === KNOWN_MAX) this.#known.clear();
      this.#known.set(key, (shared = copyConfig(config)));
    }
    this.#latest = shared;
    return shared;
  }
}

export function copyConfig(config: StreamConfig): StreamConfig {
  const copy = { ...config, retention: { ...config.retention } };
  if (config.keyCompaction !== undefined) copy.keyCompaction = { ...config.keyCompaction };
  return copy;
}
