/** The one connection over which Slipway tells this tab what happens. */
import { SlipwayError, type SlipwayClient } from "../../api/client.ts";
import type { Change } from "./answers.ts";

/** A shorter interruption is not worth a word, ms. */
const UNNOTICED_MS = 1_500;

export class Live {
  readonly #api: SlipwayClient;
  /** Without a change: much may have happened. */
  readonly #onChange: (change?: Change) => void;
  readonly #listeners = new Set<() => void>();
  #lostAt: number | undefined;
  #outage: string | undefined;
  /** The last event that came: after a pause, it goes on behind that. */
  #last: number | undefined;
  #stop: AbortController | undefined;
  #timer: ReturnType<typeof setTimeout> | undefined;

  constructor(api: SlipwayClient, onChange: (change?: Change) => void) {
    this.#api = api;
    this.#onChange = onChange;
  }

  /** Since when there is no connection, ms since the epoch. Undefined while there is one. */
  get lostAt(): number | undefined {
    return this.#lostAt;
  }

  /** Why the database is away, if that is the reason. */
  get outage(): string | undefined {
    return this.#outage;
  }

  listen(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Returns a function that ends it. */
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

  /** A hidden tab has no connection: browsers allow six to a server, for all tabs. */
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
        // What happened before the connection was there has not been told.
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
      // Refused, for example because the token is no longer known. The requests of the page find out why.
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
