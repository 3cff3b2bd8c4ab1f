/** The single connection over which this tab receives Slipway's events. */
import { SlipwayError, type SlipwayClient } from "../../api/client.ts";
import type { ServerChangeEvent } from "./query-cache.ts";

/** Interruptions shorter than this many milliseconds are not reported. */
const UNNOTICED_MS = 1_500;

export class DashboardLiveUpdates {
  readonly #api: SlipwayClient;
  /** Called for each change. Called without an argument if any data may have changed. */
  readonly #onChange: (change?: ServerChangeEvent) => void;
  readonly #listeners = new Set<() => void>();
  #lostAt: number | undefined;
  #outage: string | undefined;
  /** The sequence number of the last event received. The stream resumes after that event. */
  #last: number | undefined;
  #stop: AbortController | undefined;
  #timer: ReturnType<typeof setTimeout> | undefined;

  constructor(api: SlipwayClient, onChange: (change?: ServerChangeEvent) => void) {
    this.#api = api;
    this.#onChange = onChange;
  }

  /** When the connection was lost, in epoch milliseconds. Undefined while connected. */
  get lostAt(): number | undefined {
    return this.#lostAt;
  }

  /** The error message, if the connection was lost because of a database outage. */
  get outage(): string | undefined {
    return this.#outage;
  }

  listen(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Connects, and returns a function that disconnects. */
  start(): () => void {
    document.addEventListener("visibilitychange", this.#follow);
    this.#follow();
    return () => {
      document.removeEventListener("visibilitychange", this.#follow);
      this.#close();
    };
  }

  readonly tryNow = (): void => {
    this.#close();
    this.#follow();
  };

  /**
   * Connects while the tab is visible, and disconnects while it is hidden. Browsers allow only six connections per server
   * across all tabs.
   */
  readonly #follow = (): void => {
    if (document.hidden) this.#close();
    else if (this.#stop === undefined) {
      this.#stop = new AbortController();
      void this.#read(this.#stop.signal);
    }
  };

  #close(): void {
    clearTimeout(this.#timer);
    this.#stop?.abort();
    this.#stop = undefined;
  }

  async #read(signal: AbortSignal): Promise<void> {
    const onConnection = (isThere: boolean, error?: unknown): void => {
      clearTimeout(this.#timer);
      const outage =
        error instanceof SlipwayError && error.code === "database_away" ? error.message : undefined;
      if (outage !== this.#outage) {
        this.#outage = outage;
        for (const listener of this.#listeners) listener();
      }
      if (isThere) {
        this.#setLost(undefined);
        // Events from before the connection was established may have been missed.
        this.#onChange();
      } else if (this.#lostAt === undefined) {
        const at = Date.now();
        this.#timer = setTimeout(() => this.#setLost(at), UNNOTICED_MS);
      }
    };
    const after = this.#last === undefined ? {} : { after: this.#last };
    try {
      for await (const event of this.#api.events({ signal, onConnection, ...after })) {
        this.#last = event.seq;
        this.#onChange(event);
      }
    } catch {
      // The request was rejected, for example because the token was revoked. The page's own requests will report the reason.
      if (signal.aborted) return;
      this.#stop = undefined;
      this.#setLost(Date.now());
      this.#onChange();
    }
  }

  #setLost(at: number | undefined): void {
    if (at === this.#lostAt) return;
    this.#lostAt = at;
    for (const listener of this.#listeners) listener();
  }
}
