/**
 * Runs a repair as a bulk job in partition 0. A dry run makes the plan, and another job applies exactly its steps. That job then
 * plans once more, to report what remains, so its report needs no state that a crash could lose.
 */

import { HoldfastError, type RepairAnswers } from "@holdfast/protocol";

import {
  type EngineAccess,
  groupByPartition,
  LONG_RPC_TIMEOUT,
  PING_RPC,
  rpcToOwner,
  rpcToOwners,
  SHORT_RPC_TIMEOUT,
} from "../../../runtime/index.ts";
import type { BulkJob, BulkTargets, RepairOrder, RepairStep } from "../bulk/bulk-job.ts";
import { topBulkReasons } from "../bulk/bulk-progress.ts";
import type { BulkItemResult } from "../bulk/bulk-slice.ts";
import type { BulkSliceResults, PartitionedBulkJob } from "../bulk/partitioned-job.ts";
import type { RepairRunner } from "../bulk/repair-order.ts";
import { READ_REPAIR_CASES_RPC } from "./repair-cases.ts";
import { findRestartDoubts, planRepair, type RepairPlan } from "./repair-plan.ts";
import { holdsKey, RUN_REPAIR_SLICE_RPC, runRepairSlice } from "./repair-slice.ts";

export class RepairJob implements RepairRunner {
  readonly #engine: EngineAccess;
  readonly #job: BulkJob;
  readonly #order: RepairOrder;
  readonly #executor: PartitionedBulkJob;

  constructor(engine: EngineAccess, job: BulkJob, order: RepairOrder, executor: PartitionedBulkJob) {
    this.#engine = engine;
    this.#job = job;
    this.#order = order;
    this.#executor = executor;
  }

  async plan(applied: readonly RepairAnswers[]): Promise<readonly RepairStep[]> {
    const { progress } = this.#job;
    const { steps, report, plannedAt, matched, table, reasons } = await this.#plan(false);
    Object.assign(progress, {
      matched,
      done: steps.length,
      leftOutCount: report.omittedCount + report.undecided,
    });
    progress.repair = report.build(plannedAt, applied);
    // These fields invite choices that only a manual restart accepts.
    const rows = table.rows.map((row) => {
      const { reusesKeyAfterUndo: _reused, ...rest } = row;
      return { ...rest, changes: [] };
    });
    if (rows.length > 0) progress.table = { ...table, rows };
    if (reasons.size > 0) progress.reasons = topBulkReasons(reasons);
    return steps;
  }

  async reportRemainder(): Promise<void> {
    const { progress } = this.#job;
    if (progress.stopped !== undefined || progress.repair === undefined) return;
    const { report, plannedAt } = await this.#plan(true);
    const { questions, undecided, omitted, restarts, outcome } = report.build(plannedAt);
    progress.repair = { ...progress.repair, questions, undecided, omitted, restarts, outcome };
    progress.leftOutCount = report.omittedCount + undecided;
  }

  #plan(isApplied: boolean): Promise<RepairPlan> {
    const { progress } = this.#job;
    const onProgress = (matched: number): void => {
      if (!isApplied) progress.matched = matched;
      if (progress.stopped !== undefined)
        throw new HoldfastError("request-invalid", {}, { message: progress.stopped });
    };
    return this.#executor.retrying(() =>
      planRepair(this.#engine, this.#order, { isApplied, onProgress, replaysId: progress.id }),
    );
  }

  executorOf({ repair = [] }: BulkTargets): Pick<PartitionedBulkJob, "perform"> {
    const steps = new Map(repair.map((step) => [step.id, step]));
    return { perform: (ids) => this.#perform(ids.flatMap((id) => steps.get(id) ?? [])) };
  }

  /** Performs a slice of the plan. If a partition fails, the results so far are returned with the error. */
  async #perform(steps: readonly RepairStep[]): Promise<BulkSliceResults> {
    const job = this.#job;
    const results = new Map<string, BulkItemResult>();
    const byId = new Map(steps.map((step) => [step.id, step]));
    const restarts = steps.filter(({ action }) => action === "restart");
    const resumed = steps.filter(({ action }) => action !== "restart").map(({ id }) => id);
    const batches = [
      ...groupByPartition(this.#engine, resumed),
      ...this.#executor.restartBatches(restarts.map(({ id }) => id)),
    ];
    try {
      const doubted = await this.#executor.retrying(() => this.#withNewDoubts(restarts));
      for (const ids of batches) {
        if (job.progress.stopped !== undefined) break;
        const own = ids.map((id) => byId.get(id) as RepairStep);
        for (const [id, result] of await this.#performAtOwner(own, doubted)) {
          results.set(id, result);
          this.#record(byId.get(id) as RepairStep, result);
        }
      }
    } catch (error) {
      return { results, errors: [error] };
    }
    return { results, errors: [] };
  }

  /** Returns the restarts for which a mark or a later call has appeared since the plan. */
  async #withNewDoubts(steps: readonly RepairStep[]): Promise<ReadonlySet<string>> {
    if (steps.length === 0) return new Set();
    const ids = steps.map(({ id }) => id);
    const found = await rpcToOwners(this.#engine, ids, READ_REPAIR_CASES_RPC, {});
    const cases = [...found.values()].filter((each) => each !== undefined);
    const uses = steps.flatMap(({ id: root, calls }) => calls.map((id) => ({ id, root })));
    const doubts = await findRestartDoubts(this.#engine, cases, uses, false);
    const hasNewDoubt = ({ id, answered }: RepairStep): boolean =>
      doubts.get(id)?.some((question) => !answered.includes(question.id)) === true;
    return new Set(steps.filter(hasNewDoubt).map(({ id }) => id));
  }

  #performAtOwner(
    steps: readonly RepairStep[],
    doubted: ReadonlySet<string>,
  ): Promise<ReadonlyMap<string, BulkItemResult>> {
    const { audit: entry, heldLocks = [], progress } = this.#job;
    const held = steps
      .filter(({ id, lock }) => doubted.has(id) || (lock !== undefined && heldLocks.includes(lock)))
      .map(({ id }) => id);
    const slice = { steps, answers: this.#order.answers, entry, held, replaysId: progress.id };
    const procedure: typeof RUN_REPAIR_SLICE_RPC = {
      ...RUN_REPAIR_SLICE_RPC,
      run: (engine) => runRepairSlice(engine, slice, () => progress.stopped !== undefined),
    };
    const first = steps[0]?.id ?? "";
    return this.#executor.retrying(async () => {
      await rpcToOwner(this.#engine, first, PING_RPC, undefined, SHORT_RPC_TIMEOUT);
      return rpcToOwner(this.#engine, first, procedure, slice, LONG_RPC_TIMEOUT);
    });
  }

  /** The job is stored in the same record as its position, so a held key stays held after a crash. */
  #record({ action, lock }: RepairStep, result: BulkItemResult): void {
    const job = this.#job;
    const { skipped, error } = result;
    const { repair } = job.progress;
    if (repair !== undefined && skipped === undefined && error === undefined) {
      const counter = action === "restart" ? "restarted" : "resumed";
      job.progress.repair = { ...repair, [counter]: repair[counter] + 1 };
    }
    if (action !== "restart" || !holdsKey(result) || lock === undefined || job.heldLocks?.includes(lock))
      return;
    (job.heldLocks ??= []).push(lock);
    job.hasNewLines = true;
  }
}
