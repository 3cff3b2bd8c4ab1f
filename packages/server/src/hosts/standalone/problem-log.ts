/** Logs each server problem when it starts, when it has a new cause, and when it ends. */

import { serverProblemKey } from "../../admin/index.ts";
import type { ServerProblem } from "../../base/index.ts";

const INTERVAL_MS = 1_000;
/** The number of logged causes that are remembered for each problem. */
const CAUSES_MAX = 10;
/** The codes in each list are stages of one problem. One of them replaces another without resolving anything. */
const STAGES: ReadonlyArray<readonly string[]> = [
  ["degraded", "failed"],
  ["disk-budget-nearly-used", "disk-budget-exceeded"],
  ["partition-outbox-stuck", "partition-link-diverged"],
  ["partition-under-replicated", "cluster-no-followers"],
  ["shared-log-unverified", "shared-log-incomplete"],
  ["subscription-failing", "subscription-throttled", "subscription-commit-fails"],
];
/** These reports also end when they expire, or when the follower that has the problem stops reporting. */
const ENDS_UNCONFIRMED = new Set([
  "clocks-differ",
  "follower-disk-nearly-full",
  "server-unfit",
  "shared-log-mismatch",
  "subscription-records-failed",
  "webhook-queue-full",
]);

type ProblemListener = (problem: ServerProblem, lastedMs: number | undefined) => void;

type KnownProblem = {
  readonly problem: ServerProblem;
  readonly since: number;
  /** The keys that were logged in the current stage. A driver can alternate between several messages during one outage. */
  readonly causes: readonly string[];
};

export class ServerProblemLog {
  readonly #find: () => readonly ServerProblem[];
  readonly #notify: ProblemListener;
  readonly #timer: NodeJS.Timeout;
  /** The problems found by the last check and when each was first seen, keyed by `identityOf`. */
  readonly #known = new Map<string, KnownProblem>();

  /** `notify` is called when a problem starts or changes, and again with its duration when it ends. */
  constructor(find: () => readonly ServerProblem[], notify: ProblemListener) {
    this.#find = find;
    this.#notify = notify;
    this.#timer = setInterval(() => this.poll(), INTERVAL_MS).unref();
  }

  poll(): void {
    const now = performance.now();
    const found = new Map(this.#find().map((problem) => [identityOf(problem), problem]));
    for (const [identity, problem] of found) {
      const known = this.#known.get(identity);
      const key = serverProblemKey(problem);
      const logged = known?.problem.code === problem.code ? known.causes : [];
      const isNew = !logged.includes(key);
      if (isNew) this.#notify(problem, undefined);
      const causes = isNew ? [...logged, key].slice(-CAUSES_MAX) : logged;
      this.#known.set(identity, { problem, since: known?.since ?? now, causes });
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

function identityOf(problem: ServerProblem): string {
  const code = STAGES.find((codes) => codes.includes(problem.code))?.[0] ?? problem.code;
  return serverProblemKey({ ...problem, code, message: "" });
}

/** Returns the words that announce the end of a problem. */
export function problemEndLabel({ code }: ServerProblem): string {
  return ENDS_UNCONFIRMED.has(code) ? "No longer reported" : "Resolved";
}

/** Reports the problems of an embedded engine that has no console, until `opened` is disposed of. */
export function warnOfProblems(
  find: () => readonly ServerProblem[],
  onWarning: (message: string) => void,
  opened: AsyncDisposableStack,
): void {
  const log = new ServerProblemLog(find, (problem, lastedMs) =>
    onWarning(lastedMs === undefined ? problem.message : `${problemEndLabel(problem)}: ${problem.message}`),
  );
  opened.defer(() => log.close());
}
