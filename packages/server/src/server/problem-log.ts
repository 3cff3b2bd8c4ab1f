/** Logs each server problem once when it starts and once when it is resolved. */

import { identityOf, type Problem } from "../admin/problems.ts";

/** The interval between checks. */
const INTERVAL_MS = 1_000;

type Tell = (problem: Problem, lastedMs: number | undefined) => void;

export class ProblemLog {
  readonly #find: () => readonly Problem[];
  readonly #tell: Tell;
  readonly #timer: NodeJS.Timeout;
  /** The problems found by the last check and when each was first seen, keyed by `identityOf`. */
  readonly #known = new Map<string, { readonly problem: Problem; readonly since: number }>();

  /** `tell` is called when a problem starts, and again with its duration when it is resolved. */
  constructor(find: () => readonly Problem[], tell: Tell) {
    this.#find = find;
    this.#tell = tell;
    this.#timer = setInterval(() => this.look(), INTERVAL_MS).unref();
  }

  look(): void {
    const now = performance.now();
    const found = new Map(this.#find().map((problem) => [identityOf(problem), problem]));
    for (const [identity, problem] of found) {
      const since = this.#known.get(identity)?.since;
      if (since === undefined) this.#tell(problem, undefined);
      this.#known.set(identity, { problem, since: since ?? now });
    }
    for (const [identity, { problem, since }] of this.#known) {
      if (found.has(identity)) continue;
      this.#known.delete(identity);
      this.#tell(problem, Math.round(now - since));
    }
  }

  close(): void {
    clearInterval(this.#timer);
  }
}
