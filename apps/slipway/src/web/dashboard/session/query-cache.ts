/**
 * Caches the last response to each query. A reopened page shows the cached response immediately and refetches it. While a
 * page uses a query, the query is refetched after each relevant change.
 */

export type UiFetchResult<Value> = {
  readonly value: Value | undefined;
  /** The error of the last request, if it failed. `value` is then from an earlier request. */
  readonly error: unknown;
};

/** Describes a change on the server. Any field may be unknown. */
export type ServerChangeEvent = {
  readonly projectId?: string | undefined;
  readonly environmentId?: string | undefined;
  readonly deploymentId?: string | undefined;
  readonly kind?: string | undefined;
};

type Query = {
  readonly ask: () => Promise<unknown>;
  readonly concerns: (change: ServerChangeEvent) => boolean;
};

type Entry = {
  query: Query;
  result: UiFetchResult<unknown>;
  readonly listeners: Set<() => void>;
  /** The in-flight request. */
  request: Promise<void> | undefined;
  /** True if something has changed since the in-flight request was sent. */
  isStale: boolean;
};

/** The delay between two requests for the same query, in milliseconds. It coalesces a burst of changes into a few requests. */
const COOLDOWN_MS = 250;
/** Unused entries are evicted once the cache reaches this size. */
const ENTRIES_MAX = 60;
const NONE: UiFetchResult<never> = { value: undefined, error: undefined };

export class QueryCache {
  readonly #entries = new Map<string, Entry>();
  readonly #onError: (error: unknown) => void;

  constructor(onError: (error: unknown) => void) {
    this.#onError = onError;
  }

  get(key: string): UiFetchResult<unknown> {
    return this.#entries.get(key)?.result ?? NONE;
  }

  /** Runs the query, and reruns it after each relevant change until the returned function is called. */
  watch(key: string, query: Query, listener: () => void): () => void {
    const entry = this.#entries.get(key) ?? this.#add(key, query);
    entry.query = query;
    const isFirst = entry.listeners.size === 0;
    entry.listeners.add(listener);
    if (isFirst) void this.#fetch(entry);
    return () => entry.listeners.delete(listener);
  }

  /** Refetches the affected queries. Resolves when the pages show the new data. */
  async changed(change?: ServerChangeEvent): Promise<void> {
    const requested = [...this.#entries.values()].filter(
      ({ listeners, query }) => listeners.size > 0 && (change === undefined || query.concerns(change)),
    );
    await Promise.all(requested.map((entry) => this.#fetch(entry)));
  }

  /** Refetches one query, unless a request for it is in flight. */
  refresh(key: string): void {
    const entry = this.#entries.get(key);
    if (entry !== undefined && entry.request === undefined) void this.#fetch(entry);
  }

  #add(key: string, query: Query): Entry {
    for (const [old, { listeners }] of this.#entries) {
      if (this.#entries.size < ENTRIES_MAX) break;
      if (listeners.size === 0) this.#entries.delete(old);
    }
    const entry: Entry = { query, result: NONE, listeners: new Set(), request: undefined, isStale: false };
    this.#entries.set(key, entry);
    return entry;
  }

  #fetch(entry: Entry): Promise<void> {
    // An in-flight request may return data from before the change.
    if (entry.request !== undefined) entry.isStale = true;
    else entry.request = this.#fetchOnce(entry);
    return entry.request;
  }

  async #fetchOnce(entry: Entry): Promise<void> {
    do {
      entry.isStale = false;
      try {
        entry.result = { value: await entry.query.ask(), error: undefined };
      } catch (error) {
        entry.result = { value: entry.result.value, error };
        this.#onError(error);
      }
      for (const listener of entry.listeners) listener();
      if (entry.isStale) await new Promise((resolve) => setTimeout(resolve, COOLDOWN_MS));
    } while (entry.isStale && entry.listeners.size > 0);
    entry.request = undefined;
  }
}
