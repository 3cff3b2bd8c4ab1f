/** What the manager of bulk jobs needs to run a repair. `../repair/` implements the runner. */

import type { RepairAnswers, RepairReport } from "@holdfast/protocol";

import { toIso } from "../../../base/index.ts";
import type { EngineAccess } from "../../../runtime/index.ts";
import type { OperatorInfo } from "../access/operator-auth.ts";
import type { ActionRequest } from "../invocations/action-request.ts";
import type { BulkJob, BulkJobSpec, BulkTargets, RepairOrder, RepairStep } from "./bulk-job.ts";
import type { PartitionedBulkJob } from "./partitioned-job.ts";

export const REPAIR_RESTART: ActionRequest = { action: "restart", fromCommand: "failed", isRepair: true };

export type RepairRunner = {
  /** Completes the progress of a dry run, and returns its steps. `applied` has the answers of earlier repairs. */
  plan(applied: readonly RepairAnswers[]): Promise<readonly RepairStep[]>;
  executorOf(targets: BulkTargets): Pick<PartitionedBulkJob, "perform">;
  /** Replaces the questions and omissions of the plan with those that remain after it was applied. */
  reportRemainder(): Promise<void>;
};

export type RepairRunnerClass = new (
  engine: EngineAccess,
  job: BulkJob,
  order: RepairOrder,
  executor: PartitionedBulkJob,
) => RepairRunner;

/** A repair counts as a restart job, so it waits for other restart jobs. Its filter only informs older clients. */
export function repairJobSpec(repair: RepairOrder, operator: OperatorInfo, dryRun: boolean): BulkJobSpec {
  const { since: _since, until: _until, ...filter } = repair.scope;
  return { request: REPAIR_RESTART, filter, dryRun, limit: 0, repeat: false, operator, repair };
}

/** Returns the report of a repair that has not been planned yet. */
export function emptyRepairReport({ selection, answers }: RepairOrder, now: number): RepairReport {
  return {
    selection,
    answers,
    plannedAt: toIso(now),
    resumed: 0,
    restarted: 0,
    work: [],
    questions: [],
    undecided: 0,
    omitted: [],
    restarts: { inFlight: 0, succeeded: 0 },
    invalidAnswers: [],
    outcome: "incomplete",
  };
}
