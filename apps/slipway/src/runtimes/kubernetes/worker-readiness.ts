/**
 * Tracks whether new workers become ready. Workers start after the traffic switch, so the result is reported but never fails
 * a deployment.
 */

import type { WorkerReadiness } from "../../model/interfaces/region.ts";
import { workerReadinessFields } from "../../model/patch/worker-readiness.ts";
import type { K8sWorkload } from "./desired-objects.ts";
import { minReadyWaitReason, type PodWaitTimer, type PodWaitReason } from "./wait-reasons.ts";

/**
 * How long to wait for an unreachable cluster, in milliseconds. Other waits for the cluster have no timeout. This one does,
 * because a user is waiting for the result.
 */
const OUTAGE_MS_MAX = 30_000;
const PENDING: WorkerReadiness = { status: "pending" };

export interface WorkerReadinessDeps {
  /** Returns undefined while the worker has enough ready pods. */
  readonly waitOf: (program: K8sWorkload) => PodWaitReason | undefined;
  /** Returns whether the previous version's workers are still stopping. That wait is bounded by their grace period. */
  readonly isEarly: (program: K8sWorkload) => boolean;
  readonly minReadyMsOf: (program: K8sWorkload) => number;
  readonly waitTimer: () => PodWaitTimer;
}

interface Entry {
  readonly spec: K8sWorkload["spec"];
  readonly waitTimer: PodWaitTimer;
  readySince: number | undefined;
  state: WorkerReadiness;
}

/** Tracks the readiness of each worker. The state is in memory only, so the timeouts start over when Slipway restarts. */
export class WorkerReadinessTracker {
  readonly #info: WorkerReadinessDeps;
  /** Entries by program name. */
  #entries = new Map<string, Entry>();

  constructor(info: WorkerReadinessDeps) {
    this.#info = info;
  }

  /** Returns a worker's readiness. A worker that the region does not know yet is pending. */
  of(deployment: string, worker: string): WorkerReadiness {
    const entries = [...this.#entries.values()];
    return (
      entries.find(({ spec }) => spec.deployment === deployment && spec.worker === worker)?.state ?? PENDING
    );
  }

  follow(programs: readonly K8sWorkload[], now: number): void {
    const next = new Map<string, Entry>();
    for (const program of programs) {
      const { name, spec } = program;
      const known = this.#entries.get(name);
      if (spec.worker === undefined) continue;
      if (known === undefined && workerReadinessFields(spec.cluster?.patch, spec.worker).length === 0)
        continue;
      const entry = known ?? {
        spec,
        waitTimer: this.#info.waitTimer(),
        readySince: undefined,
        state: PENDING,
      };
      if (entry.state.status !== "ready") entry.state = this.#evaluate(program, entry, now);
      next.set(name, entry);
    }
    this.#entries = next;
  }

  #evaluate(program: K8sWorkload, entry: Entry, now: number): WorkerReadiness {
    const { waitOf, isEarly, minReadyMsOf } = this.#info;
    const blocker = waitOf(program);
    if (blocker?.stage !== "cluster" && isEarly(program))
      return { status: "pending", reason: "the previous version's workers are still stopping" };
    const minReadyMs = minReadyMsOf(program);
    entry.readySince = blocker === undefined ? (entry.readySince ?? now) : undefined;
    if (entry.readySince !== undefined && now - entry.readySince >= minReadyMs) return { status: "ready" };
    const wait = blocker ?? minReadyWaitReason(minReadyMs);
    const isOverdue =
      entry.waitTimer.check(wait, now) !== undefined ||
      (wait.stage === "cluster" && entry.waitTimer.outageMs > OUTAGE_MS_MAX);
    return { status: isOverdue ? "overdue" : entry.state.status, reason: wait.reason };
  }
}
