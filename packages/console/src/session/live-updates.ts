/**
 * Maintains one connection per tab, over which the server announces changes. Pages then refetch their data. While there is
 * no connection, or a proxy buffers the stream, pages poll every few seconds instead.
 */
import type { AdminClient } from "@holdfast/client";

/** The delay before reconnecting, in milliseconds. It doubles after each failed attempt. */
const RETRY_MS_MIN = 1_000;
const RETRY_MS_MAX = 15_000;

type Listener = {
  /** If set, the listener is notified only of changes to this invocation. */
  readonly invocation: string | undefined;
  readonly changed: () => void;
};

export class LiveUpdatesClient {
  readonly #admin: AdminClient;
  readonly #listeners = new Set<Listener>();
  #isConnected = false;
  #stop: AbortController | undefined;
  /** The invocation that the current connection is watching. */
  #invocation: string | undefined;
  #retryMs = RETRY_MS_MIN;
  #timer: ReturnType<typeof setTimeout> | undefined;

  constructor(admin: AdminClient) {
    this.#admin = admin;
  }

  get isConnected(): boolean {
    return this.#isConnected;
  }

  /**
   * Adds a listener and returns a function that removes it. `changed` is also called when the connection is lost or
   * restored.
   */
  listen(invocation: string | undefined, changed: () => void): () => void {
    const listener = { invocation, changed };
    this.#listeners.add(listener);
    this.#follow();
    return () => {
      this.#listeners.delete(listener);
      // Close the connection later, because the next page may be about to add its own listener.
      setTimeout(() => this.#follow());
    };
  }

  /**
   * Opens the connection if there are listeners, and closes it otherwise. A hidden tab has no connection, because browsers
   * allow only six connections per server across all tabs.
   */
  readonly #follow = (): void => {
    if (this.#listeners.size > 0) document.addEventListener("visibilitychange", this.#follow);
    else document.removeEventListener("visibilitychange", this.#follow);
    const isNeeded = this.#listeners.size > 0 && !document.hidden;
    const invocation = [...this.#listeners].findLast((each) => each.invocation !== undefined)?.invocation;
    if (isNeeded && this.#stop !== undefined && invocation === this.#invocation) return;
    clearTimeout(this.#timer);
    this.#stop?.abort();
    this.#stop = undefined;
    this.#isConnected = false;
    if (!isNeeded) return;
    this.#invocation = invocation;
    this.#stop = new AbortController();
    void this.#read(this.#stop.signal, invocation);
  };

  async #read(signal: AbortSignal, invocation: string | undefined): Promise<void> {
    try {
      const requested = invocation === undefined ? { signal } : { signal, invocation };
      for await (const { isOfInvocation } of this.#admin.changes(requested)) {
        if (signal.aborted) return;
        this.#isConnected = true;
        this.#retryMs = RETRY_MS_MIN;
        this.#notify(isOfInvocation);
      }
    } catch {
      // Pages detect and report errors through their own requests.
    }
    if (signal.aborted) return;
    const wasConnected = this.#isConnected;
    this.#isConnected = false;
    if (wasConnected) this.#notify(true);
    this.#timer = setTimeout(() => {
      this.#stop = undefined;
      this.#follow();
    }, this.#retryMs);
    this.#retryMs = Math.min(RETRY_MS_MAX, 2 * this.#retryMs);
  }

  #notify(isOfInvocation: boolean): void {
    for (const { invocation, changed } of this.#listeners)
      if (invocation === undefined || isOfInvocation) changed();
  }
}
