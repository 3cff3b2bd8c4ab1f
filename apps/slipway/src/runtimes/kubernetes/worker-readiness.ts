/**
 * Tracks whether new workers become ready. Workers start after the traffic switch, so the result is reported but never fails
 * a deployment.
 */

import type { WorkerReadiness } from "../../model/interfaces/region.ts";
import { readinessFieldsOf } from "../../model/patch/worker-readiness.ts";
import type { Program } from "./objects.ts";
import { waitOfStability, type Patience, type Wait } from "./progress.ts";

/**
 * How long to wait for an unreachable cluster, in milliseconds. Other waits for the cluster have no timeout. This one does,
 * because a user is waiting for the result.
 */
const AWAY_MS_MAX = 30_000;
const PENDING: WorkerReadiness = { status: "pending" };

export interface WorkerFacts {
  /** Returns undefined while the worker has enough ready pods. */
  readonly waitOf: (program: Program) => Wait | undefined;
  /** Returns whether the previous version's workers are still stopping. That wait is bounded by their grace period. */
  readonly isEarly: (program: Program) => boolean;
  readonly minReadyMsOf: (program: Program) => number;
  readonly patience: () => Patience;
}

interface Entry {
  readonly spec: Program["spec"];
  readonly patience: Patience;
  readySince: number | undefined;
  state: WorkerReadiness;
}

/** Tracks the readiness of each worker. The state is in memory only, so the timeouts start over when Slipway restarts. */
export class WorkerReadinessTracker {
  readonly #facts: WorkerFacts;
  /** Entries by program name. */
  #entries = new Map<string, Entry>();

  constructor(facts: WorkerFacts) {
    this.#facts = facts;
  }

  /** Returns a worker's readiness. A worker that the region does not know yet is pending. */
  of(deployment: string, worker: string): WorkerReadiness {
    const entries = [...this.#entries.values()];
    return (
      entries.find(({ spec }) => spec.deployment === deployment && spec.worker === worker)?.state ?? PENDING
    );
  }

  follow(programs: readonly Program[], now: number): void {
    const next = new Map<string, Entry>();
    for (const program of programs) {
      const { name, spec } = program;
      const known = this.#entries.get(name);
      if (spec.worker === undefined) continue;
      if (known === undefined && readinessFieldsOf(spec.cluster?.patch, spec.worker).length === 0) continue;
      const entry = known ?? {
        spec,
        patience: this.#facts.patience(),
        readySince: undefined,
        state: PENDING,
      };
      if (entry.state.status !== "ready") entry.state = this.#judge(program, entry, now);
      next.set(name, entry);
    }
    this.#entries = next;
  }

  #judge(program: Program, entry: Entry, now: number): WorkerReadiness {
    const { waitOf, isEarly, minReadyMsOf } = this.#facts;
    const obstacle = waitOf(program);
    if (obstacle?.stage !== "cluster" && isEarly(program))
      return { status: "pending", reason: "the previous version's workers are still stopping" };
    const minReadyMs = minReadyMsOf(program);
    entry.readySince = obstacle === undefined ? (entry.readySince ?? now) : undefined;
    if (entry.readySince !== undefined && now - entry.readySince >= minReadyMs) return { status: "ready" };
    const wait = obstacle ?? waitOfStability(minReadyMs);
    const isOverdue =
      entry.patience.judge(wait, now) !== undefined ||
      (wait.stage === "cluster" && entry.patience.awayMs > AWAY_MS_MAX);
    return { status: isOverdue ? "overdue" : entry.state.status, reason: wait.reason };
  }
}
