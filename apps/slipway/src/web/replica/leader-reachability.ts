/** Detects a standby that cannot forward requests, for example because a firewall blocks the leader's API port. */

import { get } from "node:http";
import { setTimeout as sleep } from "node:timers/promises";

const INTERVAL_MS = 2_000;
const TIMEOUT_MS = 5_000;

export class LeaderReachability {
  readonly #leaderUrl: () => string | undefined;
  readonly #graceMs: number;
  /** The leader that has failed every check since a `performance.now()` time. */
  #failure: { readonly url: string; readonly since: number } | undefined = undefined;
  #isReported = false;

  /**
   * @param leaderUrl Returns undefined if there is no leader to check.
   * @param graceMs Must exceed the time of a takeover, because a standby stays ready while it replaces a lost leader.
   */
  constructor(leaderUrl: () => string | undefined, graceMs: number) {
    this.#leaderUrl = leaderUrl;
    this.#graceMs = graceMs;
  }

  isUnreachable(now = performance.now()): boolean {
    const failure = this.#failure;
    return failure !== undefined && failure.url === this.#leaderUrl() && now - failure.since >= this.#graceMs;
  }

  async follow(signal: AbortSignal, onWarning: (message: string) => void): Promise<void> {
    while (!signal.aborted) {
      await this.check(signal);
      const isUnreachable = this.isUnreachable();
      if (isUnreachable && !this.#isReported)
        onWarning(
          `This standby is not ready, because it cannot reach the leader at ${this.#failure?.url}. Allow that port between the replicas.`,
        );
      this.#isReported = isUnreachable;
      await sleep(INTERVAL_MS, undefined, { ref: false });
    }
  }

  async check(signal: AbortSignal): Promise<void> {
    const url = this.#leaderUrl();
    if (url === undefined || (await responds(url, signal))) this.#failure = undefined;
    else if (this.#failure?.url !== url) this.#failure = { url, since: performance.now() };
  }
}

function responds(url: string, closed: AbortSignal): Promise<boolean> {
  const signal = AbortSignal.any([closed, AbortSignal.timeout(TIMEOUT_MS)]);
  return new Promise((resolve) => {
    get(`${url}/healthz`, { agent: false, signal }, (response) => {
      response.destroy();
      resolve(true);
    }).on("error", () => resolve(false));
  });
}
