/**
 * Runs actions on all invocations that match a filter. A bulk action runs in slices between other work, and applies to the
 * invocations that existed when it was requested. It can be monitored and stopped, and it resumes automatically after a
 * server restart.
 */

import type { DocumentChange } from "@holdfast/engine";
import {
  RestartTableBuilder,
  HoldfastError,
  type BulkProgress,
  type RepairAnswers,
} from "@holdfast/protocol";

import { invalidRequest, toIso } from "../../../base/index.ts";
import { auditEntryWrite, type EngineAccess } from "../../../runtime/index.ts";
import { bulkActionLogEntry, auditToLogEntry, type OperatorLogEntry } from "../access/operator-action-log.ts";
import type { OperatorInfo } from "../access/operator-auth.ts";
import type { AuditLog } from "../audit/audit-log.ts";
import { describeBulkOptions, describeRepair } from "../audit/audit-text.ts";
import { narrowRestartAnswers, stepsNamedInRestart } from "../restart/operator-choices.ts";
import { isShutdown } from "../restart/sliced-restart.ts";
import {
  formatInvocationFilter,
  bulkJobDocumentDeletion,
  bulkJobDocument,
  partialBulkPlanDeletions,
  bulkCursorDocument,
  bulkPlanDocuments,
  bulkPlanDocumentDeletions,
  readBulkJobs,
  readBulkCursor,
  readBulkTargets,
  parsedFilterToApiFilter,
  type BulkJobSpec,
  type BulkJob,
  type BulkTargets,
  type RepairOrder,
  type RepairStep,
} from "./bulk-job.ts";
import { planBulkAction, ignoredExclusions, type BulkPlan } from "./bulk-plan.ts";
import {
  topBulkReasons,
  tallyBulkPreview,
  tallyBulkRestart,
  tallyBulkResults,
  BULK_RESULTS_MAX,
  RestartStepTally,
  type BulkPreviewTotals,
} from "./bulk-progress.ts";
import { newestRestart, rejectUnmatchedStepNames, type BulkSliceOptions } from "./bulk-slice.ts";
import { loadCallGraph } from "./call-graph.ts";
import { PartitionedBulkJob } from "./partitioned-job.ts";
import {
  emptyRepairReport,
  repairJobSpec,
  type RepairRunner,
  type RepairRunnerClass,
} from "./repair-order.ts";

/** The number of records proposed at a time. */
const SLICE = 50;
const RUNNING_MAX = 4;
const REMEMBERED_MAX = 100;
/** The number of repair plans that can still be applied. They are kept only in memory. */
const PLANS_MAX = 10;

type RepairPlanEntry = {
  readonly progress: BulkProgress;
  readonly order: RepairOrder;
  readonly steps: readonly RepairStep[];
  /** The job that applies the plan. */
  applied?: Promise<BulkProgress> | undefined;
};

export type BulkJobDeps = {
  /** Replaces the replay checks of a move in this partition. */
  readonly checkMoves?: BulkSliceOptions["checkMoves"];
  /** Without it, a repair ends with an internal error. */
  readonly RepairJob?: RepairRunnerClass;
  readonly engine: EngineAccess;
  readonly audit: AuditLog;
  readonly onInternalError: (error: unknown) => void;
  readonly onAction: (action: OperatorLogEntry) => void;
};

export class BulkJobManager {
  readonly #deps: BulkJobDeps;
  readonly #engine: EngineAccess;
  /** The jobs, in start order. */
  readonly #jobs = new Map<string, BulkJob>();
  /**
   * The errors of jobs that have an unreadable document, by job id. These jobs do not run, and their documents are neither
   * changed nor removed.
   */
  readonly #unreadable = new Map<string, HoldfastError>();
  readonly #queued = new Set<BulkJob>();
  readonly #repairPlans = new Map<string, RepairPlanEntry>();
  #lastRestart: Promise<void> = Promise.resolve();

  /** Resumes the jobs that an earlier process did not finish. */
  constructor(deps: BulkJobDeps) {
    this.#deps = deps;
    this.#engine = deps.engine;
    const { jobs, unreadable } = readBulkJobs(this.#engine.tables);
    for (const [id, error] of unreadable) this.#setAside(id, error);
    for (const job of jobs) {
      this.#jobs.set(job.progress.id, job);
      if (!job.progress.finished) this.#engine.whenActive(() => this.#schedule(job));
    }
  }

  #setAside(id: string, error: HoldfastError): void {
    this.#unreadable.set(id, error);
    this.#deps.onInternalError(error);
  }

  list(): readonly BulkProgress[] {
    return [...this.#jobs.values()].map(({ progress }) => progress).toReversed();
  }

  get(id: string): BulkProgress {
    return this.#job(id).progress;
  }

  /** Returns true if the job with this audit entry has not finished. */
  isRunning(entryId: string): boolean {
    return [...this.#jobs.values()].some(({ audit, progress }) => audit.id === entryId && !progress.finished);
  }

  /** Finds a job by its id or by a unique prefix of it. */
  #job(id: string): BulkJob {
    const [job, other] = [...this.#jobs.values()].filter(({ progress }) => progress.id.startsWith(id));
    const [, error] = [...this.#unreadable].find(([each]) => each.startsWith(id)) ?? [];
    if (job === undefined && error !== undefined) throw error;
    if (job === undefined || other !== undefined) throw new HoldfastError("bulk-action-not-found", { id });
    return job;
  }

  /** Starts the action, and returns its initial progress once the request is durable. */
  async start(order: BulkJobSpec, plan?: RepairPlanEntry): Promise<BulkProgress> {
    const running = [...this.#jobs.values()].filter(({ progress }) => !progress.finished).length;
    if (running >= RUNNING_MAX) {
      throw new HoldfastError("overloaded", {
        reason: `${running} bulk actions are running`,
        limit: RUNNING_MAX,
      });
    }
    const job = this.#newJob(order);
    const { progress } = job;
    const forgotten = this.#forgetOldest();
    this.#jobs.set(progress.id, job);
    if (plan?.progress.repair !== undefined) {
      progress.matched = plan.progress.matched;
      progress.repair = { ...plan.progress.repair, resumed: 0, restarted: 0, outcome: "incomplete" };
      if (plan.progress.reasons !== undefined) progress.reasons = [...plan.progress.reasons];
    }
    try {
      const documents = order.dryRun ? [] : [bulkJobDocument(job), auditEntryWrite(job.audit)];
      if (forgotten.length + documents.length > 0) await this.#store([...forgotten, ...documents]);
    } catch (error) {
      this.#jobs.delete(progress.id);
      throw error;
    }
    if (plan !== undefined) {
      const steps = { alone: plan.steps.map(({ id }) => id), through: [], repair: plan.steps };
      // Without a complete plan, the job ends as stopped, here or in the next process.
      await this.#storePlan(job, steps).catch(() => (job.isPlanned = false));
    }
    this.#schedule(job);
    return progress;
  }

  planRepair(repair: RepairOrder, operator: OperatorInfo): Promise<BulkProgress> {
    return this.start(repairJobSpec(repair, operator, true));
  }

  /** Returns the order of a finished dry run, so that it can be planned again with other answers. */
  repairOrder(planId: string): RepairOrder {
    return this.#repairPlan(planId).order;
  }

  /** Applies the steps of a finished dry run. A repeated request gets the same job. */
  applyRepair(planId: string, operator: OperatorInfo): Promise<BulkProgress> {
    const plan = this.#repairPlan(planId);
    const [invalid] = plan.progress.repair?.invalidAnswers ?? [];
    if (invalid !== undefined)
      throw invalidRequest(`the plan has an answer to "${invalid}", which matches no question`, {
        field: "plan",
      });
    plan.applied ??= this.start(repairJobSpec(plan.order, operator, false), plan).catch((error: unknown) => {
      plan.applied = undefined;
      throw error;
    });
    return plan.applied;
  }

  #repairPlan(id: string): RepairPlanEntry {
    const plan = this.#repairPlans.get(id);
    if (plan !== undefined) return plan;
    const hint = `A repair needs a finished dry run. The server keeps the last ${PLANS_MAX} of them until it restarts. Plan the repair again.`;
    throw new HoldfastError("bulk-action-not-found", { id }, { hint });
  }

  #newJob(order: BulkJobSpec): BulkJob {
    const { request, operator, filter, dryRun, repair } = order;
    const { name, role, reason } = operator;
    const orderedAt = this.#engine.now();
    // Reuse the deployment id generator to get a random id.
    const id = this.#engine.deploymentId().replace("dp_", "bulk_");
    const text =
      repair === undefined
        ? {
            action: `${request.action} many`,
            target: formatInvocationFilter(filter),
            ...describeBulkOptions(request),
          }
        : describeRepair(repair);
    return {
      order: { ...order, request: this.#withFixedTime(order) },
      orderedAt,
      audit: this.#deps.audit.entryOf(operator, { ...text, jobId: id }, "begun"),
      progress: {
        id,
        action: request.action,
        filter: parsedFilterToApiFilter(filter),
        by: name === undefined ? { role } : { name, role },
        ...(reason === undefined ? {} : { reason }),
        dryRun,
        startedAt: toIso(orderedAt),
        matched: 0,
        done: 0,
        failedCount: 0,
        failed: [],
        leftOutCount: 0,
        leftOut: [],
        ...(repair && { repair: emptyRepairReport(repair, orderedAt) }),
        finished: false,
      },
      isPlanned: false,
      refusedTops: [],
      hasNewLines: false,
    };
  }

  /** Converts a delay to an absolute time, so that the delay is measured from the request even after a server restart. */
  #withFixedTime({ request }: BulkJobSpec): BulkJobSpec["request"] {
    const { delayMs, ...rest } = request;
    if (delayMs === undefined) return request;
    return { ...rest, at: this.#engine.now() - this.#engine.health().clockAheadMs + delayMs };
  }

  /** Stops the action. Completed changes are kept. */
  async stop(id: string, operator: OperatorInfo): Promise<BulkProgress> {
    const job = this.#job(id);
    if (job.progress.finished) return job.progress;
    job.progress.stopped = "stopped by an operator";
    if (job.order.dryRun) return job.progress;
    const text = { action: `stop ${job.audit.action}`, target: job.audit.target, jobId: job.progress.id };
    const entry = this.#deps.audit.entryOf(operator, text);
    await this.#store([bulkJobDocument(job), auditEntryWrite(entry)]);
    this.#deps.onAction(auditToLogEntry(entry));
    await this.#run(job);
    return job.progress;
  }

  /** Restart jobs run one at a time, because none knows what another is about to restart. Stopped jobs restart nothing. */
  #schedule(job: BulkJob): void {
    const { dryRun, request } = job.order;
    this.#queued.add(job);
    if (dryRun || request.action !== "restart" || job.progress.stopped !== undefined) void this.#run(job);
    else this.#lastRestart = this.#lastRestart.then(() => this.#run(job));
  }

  async #run(job: BulkJob): Promise<void> {
    if (!this.#queued.delete(job)) return;
    const { progress, order } = job;
    const executor = new PartitionedBulkJob(this.#engine, job, this.#deps.checkMoves);
    let steps: BulkTargets = { alone: [], through: [] };
    try {
      await executor.replays.whileOpen(async () => {
        const repair = this.#repairRunner(job, executor);
        if (repair !== undefined && order.dryRun) await this.#planRepair(job, repair);
        else {
          steps = await this.#stepsOf(job, executor);
          if (order.dryRun) progress.done = steps.alone.length + steps.through.length;
          else await this.#follow(job, repair?.executorOf(steps) ?? executor, steps);
          await repair?.reportRemainder();
        }
      });
    } catch (error) {
      // The next server process resumes the job.
      if (isShutdown(error)) return;
      progress.stopped = error instanceof HoldfastError ? error.message : "internal server error";
      if (!(error instanceof HoldfastError)) this.#deps.onInternalError(error);
      else if (error.code === "document-unreadable") this.#setAside(progress.id, error);
    }
    progress.finished = true;
    progress.finishedAt = toIso(this.#engine.now());
    if (order.dryRun || this.#unreadable.has(progress.id)) return;
    this.#deps.onAction(
      bulkActionLogEntry(progress, order.repair?.selection ?? order.filter, order.operator),
    );
    const { done, failedCount, stopped } = progress;
    const rejected = failedCount === 0 ? "" : `, ${failedCount} rejected`;
    const outcome = `${done} done${rejected}${stopped === undefined ? "" : `; ${stopped}`}`;
    const documents = [bulkJobDocument(job), auditEntryWrite({ ...job.audit, outcome })];
    // If this write fails, for example because the disk is full, the next server process resumes the job from its last
    // stored position.
    await this.#store([...documents, ...bulkPlanDocumentDeletions(progress.id, steps)]).catch(
      () => undefined,
    );
  }

  #repairRunner(job: BulkJob, executor: PartitionedBulkJob): RepairRunner | undefined {
    const { RepairJob } = this.#deps;
    if (job.order.repair === undefined) return undefined;
    if (RepairJob === undefined) throw new Error("This manager cannot run repairs");
    return new RepairJob(this.#engine, job, job.order.repair, executor);
  }

  async #planRepair({ progress, order }: BulkJob, repair: RepairRunner): Promise<void> {
    const applied = [...this.#jobs.values()].filter((job) => !job.order.dryRun);
    const steps = await repair.plan(applied.map((job): RepairAnswers => job.order.repair?.answers ?? {}));
    if (order.repair === undefined || progress.repair === undefined || progress.stopped !== undefined) return;
    const plannedAt = Date.parse(progress.repair.plannedAt);
    this.#repairPlans.set(progress.id, { progress, order: { ...order.repair, plannedAt }, steps });
    for (const id of [...this.#repairPlans.keys()].slice(0, -PLANS_MAX)) this.#repairPlans.delete(id);
  }

  /** Creates the plan, or reads the plan that an earlier process created. */
  async #stepsOf(job: BulkJob, executor: PartitionedBulkJob): Promise<BulkTargets> {
    const { progress, order } = job;
    const { tables } = this.#engine;
    if (job.isPlanned) {
      const { next: _, resumed = 0, ...counters } = readBulkCursor(tables, progress.id) ?? {};
      Object.assign(progress, counters);
      progress.repair &&= { ...progress.repair, resumed, restarted: progress.done - resumed };
      return readBulkTargets(tables, progress.id);
    }
    // An earlier process may have stopped partway through planning, so discard its partial results.
    progress.failed = [];
    progress.failedCount = 0;
    delete progress.questions;
    delete progress.needsChoiceCount;
    progress.leftOut = [];
    progress.leftOutCount = 0;
    const leftovers = partialBulkPlanDeletions(tables, progress.id);
    if (leftovers.length > 0) await this.#store(leftovers);
    // Another plan could exceed the one that the operator has confirmed.
    if (order.repair !== undefined)
      progress.stopped ??= "the plan could not be stored, so nothing was changed. Run the repair again";
    if (progress.stopped !== undefined) return { alone: [], through: [] };
    const { plan, previews } = await this.#preview(job, executor);
    const { reasons, tally } = previews;
    const table = previews.table.build();
    const narrowed = narrowRestartAnswers(order.request, table);
    if (narrowed !== undefined) {
      job.order = { ...order, request: { ...order.request, ...narrowed } };
      return this.#stepsOf(job, executor);
    }
    if (table.rows.length > 0 && (order.dryRun || "questions" in progress)) progress.table = table;
    if (reasons.size > 0) progress.reasons = topBulkReasons(reasons);
    if (tally !== undefined && tally.steps.length > 0) progress.steps = tally.steps;
    progress.leftOutCount += plan.leftOut.length;
    progress.leftOut = [...progress.leftOut, ...plan.leftOut.slice(0, BULK_RESULTS_MAX)];
    if (plan.alone.length > 0) rejectUnmatchedStepNames(previews.unmatched, order.request);
    const steps = { alone: plan.alone, through: plan.through };
    if (!order.dryRun) await this.#storePlan(job, steps);
    return steps;
  }

  async #storePlan(job: BulkJob, steps: BulkTargets): Promise<void> {
    for (const part of bulkPlanDocuments(job.progress.id, steps)) await this.#store([part]);
    job.isPlanned = true;
    await this.#store([bulkJobDocument(job)]);
  }

  /** Previews the action for each match, and counts the rejections in the job's progress. */
  async #preview(
    job: BulkJob,
    executor: PartitionedBulkJob,
  ): Promise<{ readonly plan: BulkPlan; readonly previews: BulkPreviewTotals }> {
    const { order } = job;
    const found = await executor.find();
    const reasons = new Map<string, number>();
    const tally = order.dryRun ? new RestartStepTally() : undefined;
    const previews = {
      reasons,
      tally,
      table: new RestartTableBuilder(),
      unmatched: new Set(stepsNamedInRestart(order.request)),
    };
    let planned = 0;
    const ids = new Set(found.keys());
    const options = {
      engine: this.#engine,
      action: order.request.action,
      repeat: order.repeat,
      ignored: ignoredExclusions(order),
      keepsEarlierFailures: order.request.fromCommand === "failed",
      keepsSends: typeof order.request.fromCommand === "string",
    };
    const graph = await executor.retrying(() => loadCallGraph(ids, options));
    const undecided = new Set<string>();
    const plan = await planBulkAction(ids, graph, {
      ...options,
      startPreview: (id) => executor.startPreview(id),
      isRefused: async (id) => {
        const wasOpen = found.get(id) !== "completed";
        const result = await executor.preview(id);
        if ((result.error?.questions?.length ?? 0) > 0) undecided.add(id);
        return !(wasOpen && result.hasGoneOn === true) && tallyBulkPreview(job, id, result, previews);
      },
      needsChoice: (id) => order.includeSkipped !== true && undecided.has(id),
      pause: () => {
        if (++planned % SLICE === 0) return this.#engine.pause();
        return order.request.action === "restart" ? this.#engine.pause("urgent") : undefined;
      },
    });
    return { plan, previews };
  }

  async #follow(
    job: BulkJob,
    executor: Pick<PartitionedBulkJob, "perform">,
    { alone, through }: BulkTargets,
  ): Promise<void> {
    const { progress, refusedTops } = job;
    let next = readBulkCursor(this.#engine.tables, progress.id)?.next ?? 0;
    if (job.order.request.action === "restart") this.#findRestarted(job, alone.slice(0, next));
    // The version of this document keeps older servers from resuming the job, so it must precede the first step.
    await this.#store([bulkCursorDocument(progress, next)]);
    const below = new Map<string, number>();
    for (const { top } of through) below.set(top, (below.get(top) ?? 0) + 1);
    /** `offset` is the position of the first id in the whole plan. */
    const performEach = async (ids: readonly string[], offset: number): Promise<void> => {
      // A position becomes durable during the next slice. If a crash loses it, the links prevent repeated steps.
      let storeErrors: Promise<unknown[]> = Promise.resolve([]);
      while (next - offset < ids.length && progress.stopped === undefined) {
        const slice = ids.slice(next - offset, next - offset + SLICE);
        const { results, errors } = await executor.perform(slice);
        const faults = [...errors, ...(await storeErrors), ...tallyBulkResults(job, results, below)];
        if (faults.length > 0) throw faults[0];
        next += slice.length;
        const documents = [
          bulkCursorDocument(progress, next),
          ...(job.hasNewLines ? [bulkJobDocument(job)] : []),
        ];
        storeErrors = this.#store(documents).then(
          () => [],
          (error: unknown) => [error],
        );
      }
      for (const error of await storeErrors) throw error;
    };
    await performEach(alone, 0);
    // The action was meant to propagate to these invocations from their callers. Those callers have since completed, so act
    // on the invocations directly.
    const left = through.filter(({ top }) => refusedTops.includes(top)).map(({ id }) => id);
    await performEach(left, alone.length);
  }

  /** Completes the list of restarts. Older servers with one partition did not store it with the position. */
  #findRestarted({ progress }: BulkJob, ids: readonly string[]): void {
    for (const id of ids) {
      const { restarted = [], done } = progress;
      if (restarted.length >= Math.min(done, BULK_RESULTS_MAX)) return;
      if (!restarted.some((each) => each.id === id))
        tallyBulkRestart(progress, id, { newInvocationId: newestRestart(this.#engine.tables, id) });
    }
  }

  #forgetOldest(): readonly DocumentChange[] {
    const forgotten: DocumentChange[] = [];
    for (const [id, { progress, order }] of this.#jobs) {
      if (this.#jobs.size < REMEMBERED_MAX) break;
      if (!progress.finished || this.#unreadable.has(id)) continue;
      this.#jobs.delete(id);
      if (!order.dryRun) forgotten.push(bulkJobDocumentDeletion(id));
    }
    return forgotten;
  }

  async #store(documents: readonly DocumentChange[]): Promise<void> {
    const outcome = await this.#engine.propose({ kind: "keep-documents" }, documents);
    if (!outcome.ok) throw new HoldfastError("overloaded", { reason: outcome.message });
  }
}
