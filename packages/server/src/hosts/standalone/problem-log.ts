/** Logs each server problem once when it starts and once when it is resolved. */

import { serverProblemKey } from "../../admin/index.ts";
import type { ServerProblem } from "../../base/index.ts";

const INTERVAL_MS = 1_000;

type ProblemListener = (problem: ServerProblem, lastedMs: number | undefined) => void;

export class ServerProblemLog {
  readonly #find: () => readonly ServerProblem[];
  readonly #notify: ProblemListener;
  readonly #timer: NodeJS.Timeout;
  /** The problems found by the last check and when each was first seen, keyed by `serverProblemKey`. */
  readonly #known = new Map<string, { readonly problem: ServerProblem; readonly since: number }>();

  /** `notify` is called when a problem starts, and again with its duration when it is resolved. */
  constructor(find: () => readonly ServerProblem[], notify: ProblemListener) {
    this.#find = find;
    this.#notify = notify;
    this.#timer = setInterval(() => this.poll(), INTERVAL_MS).unref();
  }

  poll(): void {
    const now = performance.now();
    const found = new Map(this.#find().map((problem) => [serverProblemKey(problem), problem]));
    for (const [identity, problem] of found) {
      const since = this.#known.get(identity)?.since;
      if (since === undefined) this.#notify(problem, undefined);
      this.#known.set(identity, { problem, since: since ?? now });
    }
    for (const [identity, { problem, since }] of this.#known) {
      if (found.has(identity)) continue;
      this.#known.delete(identity);
      this.#notify(problem, Math.round(now - since));
    }
  }

  close(): void {
    clearInterval(this.#timer);
  }
}
