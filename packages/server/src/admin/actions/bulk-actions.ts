/**
 * Runs actions on all invocations that match a filter. A bulk action runs in slices between other work, and applies to the
 * invocations that existed when it was requested. It can be monitored and stopped, and it resumes automatically after a
 * server restart.
 */

import type { DocumentChange } from "@holdfast/engine";
import { HoldfastError, type BulkProgress } from "@holdfast/protocol";

import { iso } from "../../base/shown-time.ts";
import { auditDocument } from "../../engine/audit-entry.ts";
import type { EngineAccess } from "../../engine/engine-access.ts";
import { auditLink } from "../audit/audit-links.ts";
import type { AuditLog } from "../audit/audit-log.ts";
import { orderDetail } from "../audit/audit-words.ts";
import { eachMatch, newestMatchFirst, type Match } from "../invocations/invocation-search.ts";
import { bulkAction, changeAction, type OperatorAction } from "../operator-actions.ts";
import type { Operator } from "../operators.ts";
import { performRestart } from "../restart/perform-restart.ts";
import type { ActionRequest, Verdicts } from "./action-request.ts";
import { namedSteps, requireMatches, withOwnChoices } from "./bulk-choices.ts";
import {
  filterText,
  forgottenJob,
  jobDocument,
  leftoverRemovals,
  placeDocument,
  planDocuments,
  planRemovals,
  readJobs,
  readPlace,
  readSteps,
  shownFilter,
  type BulkOrder,
  type Job,
  type Steps,
} from "./bulk-job.ts";
import { graphFor, planBulk, restartOf } from "./bulk-plan.ts";
import {
  mostFrequent,
  noteFailure,
  notePreview,
  noteRestart,
  noteResults,
  noteSkipped,
  SHOWN_MAX,
  type Previews,
} from "./bulk-progress.ts";
import { ENDINGS, hasGoneOn, previewStep, restartResult, rowOf, whySkipped } from "./bulk-steps.ts";
import { performAction, previewAction } from "./invocation-actions.ts";
import { PartitionedJob } from "./partitioned-job.ts";
import { StepTally } from "./step-tally.ts";

/** The number of records proposed at a time. */
const SLICE = 50;
const RUNNING_MAX = 4;
const REMEMBERED_MAX = 100;

export type BulkDeps = {
  /** Runs the replay checks for a move. If absent, a move applies only to invocations that may be moved without a check. */
  readonly judgeMoves?: (
    engine: EngineAccess,
    request: ActionRequest,
    ids: Iterable<string>,
    verdicts: Verdicts,
  ) => Promise<void>;
  readonly engine: EngineAccess;
  readonly audit: AuditLog;
  readonly onDefect: (error: unknown) => void;
  readonly onAction: (action: OperatorAction) => void;
};

export class BulkActions {
  readonly #deps: BulkDeps;
  readonly #engine: EngineAccess;
  /** The jobs, in start order. */
  readonly #jobs = new Map<string, Job>();
  /** The verdicts of the moves that are in progress. */
  readonly #verdicts = new Map<Job, Verdicts>();
  /**
   * The errors of jobs that have an unreadable document, by job id. These jobs do not run, and their documents are neither
   * changed nor removed.
   */
  readonly #unreadable = new Map<string, HoldfastError>();

  /** Resumes the jobs that an earlier process did not finish. */
  constructor(deps: BulkDeps) {
    this.#deps = deps;
    this.#engine = deps.engine;
    const { jobs, unreadable } = readJobs(this.#engine.tables);
    for (const [id, error] of unreadable) this.#setAside(id, error);
    for (const job of jobs) {
      this.#jobs.set(job.progress.id, job);
      if (!job.progress.finished) void this.#run(job);
    }
  }

  #setAside(id: string, error: HoldfastError): void {
    this.#unreadable.set(id, error);
    this.#deps.onDefect(error);
  }

  list(): readonly BulkProgress[] {
    return [...this.#jobs.values()].map(({ progress }) => progress).toReversed();
  }

  get(id: string): BulkProgress {
    return this.#job(id).progress;
  }

  /** Finds a job by its id or by a unique prefix of it. */
  #job(id: string): Job {
    const [job, other] = [...this.#jobs.values()].filter(({ progress }) => progress.id.startsWith(id));
    const [, error] = [...this.#unreadable].find(([each]) => each.startsWith(id)) ?? [];
    if (job === undefined && error !== undefined) throw error;
    if (job === undefined || other !== undefined) throw new HoldfastError("bulk-action-not-found", { id });
    return job;
  }

  /** Starts the action, and returns its initial progress once the request is durable. */
  async start(order: BulkOrder): Promise<BulkProgress> {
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
    try {
      const documents = order.dryRun ? [] : [jobDocument(job), auditDocument(job.audit)];
      if (forgotten.length + documents.length > 0) await this.#keep([...forgotten, ...documents]);
    } catch (error) {
      this.#jobs.delete(progress.id);
      throw error;
    }
    void this.#run(job);
    return progress;
  }

  #newJob(order: BulkOrder): Job {
    const { request, operator, filter, dryRun } = order;
    const { name, role, reason } = operator;
    const orderedAt = this.#engine.now();
    // Reuse the deployment id generator to get a random id.
    const id = this.#engine.deploymentId().replace("dp_", "bulk_");
    const told = {
      action: `${request.action} many`,
      target: filterText(filter),
      jobId: id,
      ...orderDetail(request),
    };
    return {
      order: { ...order, request: this.#withFixedTime(order) },
      orderedAt,
      audit: this.#deps.audit.entryOf(operator, told, "begun"),
      progress: {
        id,
        action: request.action,
        filter: shownFilter(filter),
        by: name === undefined ? { role } : { name, role },
        ...(reason === undefined ? {} : { reason }),
        dryRun,
        startedAt: iso(orderedAt),
        matched: 0,
        done: 0,
        failedCount: 0,
        failed: [],
        leftOutCount: 0,
        leftOut: [],
        finished: false,
      },
      isPlanned: false,
      refusedTops: [],
      hasNewLines: false,
    };
  }

  /** Converts a delay to an absolute time, so that the delay is measured from the request even after a server restart. */
  #withFixedTime({ request }: BulkOrder): BulkOrder["request"] {
    const { delayMs, ...rest } = request;
    if (delayMs === undefined) return request;
    return { ...rest, at: this.#engine.now() - this.#engine.health().clockAheadMs + delayMs };
  }

  /** Stops the action. Completed changes are kept. */
  async stop(id: string, operator: Operator): Promise<BulkProgress> {
    const job = this.#job(id);
    if (job.progress.finished) return job.progress;
    job.progress.stopped = "stopped by an operator";
    if (job.order.dryRun) return job.progress;
    const told = { action: `stop ${job.audit.action}`, target: job.audit.target, jobId: job.progress.id };
    const entry = this.#deps.audit.entryOf(operator, told);
    await this.#keep([jobDocument(job), auditDocument(entry)]);
    this.#deps.onAction(changeAction(entry));
    return job.progress;
  }

  async #run(job: Job): Promise<void> {
    const { progress, order } = job;
    let steps: Steps = { alone: [], through: [] };
    try {
      steps = await this.#stepsOf(job);
      if (order.dryRun) progress.done = steps.alone.length + steps.through.length;
      else await this.#follow(job, steps);
    } catch (error) {
      // The next server process resumes the job.
      if (error instanceof HoldfastError && ENDINGS.has(error.code)) return;
      progress.stopped = error instanceof HoldfastError ? error.message : "internal server error";
      if (!(error instanceof HoldfastError)) this.#deps.onDefect(error);
      else if (error.code === "document-unreadable") this.#setAside(progress.id, error);
    }
    this.#verdicts.delete(job);
    progress.finished = true;
    progress.finishedAt = iso(this.#engine.now());
    if (order.dryRun || this.#unreadable.has(progress.id)) return;
    this.#deps.onAction(bulkAction(progress, order.filter, order.operator));
    const { done, failedCount, stopped } = progress;
    const refused = failedCount === 0 ? "" : `, ${failedCount} rejected`;
    const outcome = `${done} done${refused}${stopped === undefined ? "" : `; ${stopped}`}`;
    const documents = [jobDocument(job), auditDocument({ ...job.audit, outcome })];
    // If this write fails, for example because the disk is full, the next server process resumes the job from its last
    // stored position.
    await this.#keep([...documents, ...planRemovals(progress.id, steps)]).catch(() => undefined);
  }

  /** Creates the plan, or reads the plan that an earlier process created. */
  async #stepsOf(job: Job): Promise<Steps> {
    const { progress, order } = job;
    const { tables } = this.#engine;
    if (job.isPlanned) {
      const { next: _, ...counters } = readPlace(tables, progress.id) ?? {};
      Object.assign(progress, counters);
      return readSteps(tables, progress.id);
    }
    // An earlier process may have stopped partway through planning, so discard its partial results.
    progress.failed = [];
    progress.failedCount = 0;
    delete progress.questions;
    progress.leftOut = [];
    progress.leftOutCount = 0;
    const leftovers = leftoverRemovals(tables, progress.id);
    if (leftovers.length > 0) await this.#keep(leftovers);
    const partitioned = this.#partitioned(job);
    const found = await this.#find(job, partitioned);
    if (order.request.action === "move" && partitioned === undefined) await this.#judge(job, found.keys());
    const reasons = new Map<string, number>();
    const tally = order.dryRun ? new StepTally() : undefined;
    const previews = { reasons, tally, unmatched: new Set(namedSteps(order.request)) };
    let looked = 0;
    const ids = new Set(found.keys());
    const options = {
      engine: this.#engine,
      action: order.request.action,
      repeat: order.repeat,
      includeCancelled: order.includeCancelled === true || order.filter.ids !== undefined,
      keepsSends: typeof order.request.fromCommand === "string",
    };
    const graph = await (partitioned?.retrying(() => graphFor(ids, options)) ?? graphFor(ids, options));
    const plan = await planBulk(ids, graph, {
      ...options,
      isRefused: async (id) => {
        const wasOpen = found.get(id) !== "completed";
        if (partitioned === undefined)
          return (
            !(wasOpen && hasGoneOn(this.#engine, order.request, id)) && this.#isRefused(job, id, previews)
          );
        const result = await partitioned.preview(id);
        return !(wasOpen && result.hasGoneOn === true) && notePreview(job, id, result, previews);
      },
      pause: () => {
        if (++looked % SLICE === 0) return this.#engine.pause();
        return order.request.action === "restart" ? this.#engine.pause("urgent") : undefined;
      },
    });
    if (reasons.size > 0) progress.reasons = mostFrequent(reasons);
    if (tally !== undefined && tally.steps.length > 0) progress.steps = tally.steps;
    progress.leftOutCount += plan.leftOut.length;
    progress.leftOut = [...progress.leftOut, ...plan.leftOut.slice(0, SHOWN_MAX)];
    if (plan.alone.length > 0) requireMatches(previews.unmatched);
    const steps = { alone: plan.alone, through: plan.through };
    if (order.dryRun) return steps;
    for (const part of planDocuments(progress.id, steps)) await this.#keep([part]);
    job.isPlanned = true;
    await this.#keep([jobDocument(job)]);
    return steps;
  }

  /** Returns undefined if there is only one partition. */
  #partitioned(job: Job): PartitionedJob | undefined {
    return this.#engine.partitions === undefined ? undefined : new PartitionedJob(this.#engine, job);
  }

  /** Returns the matches with their statuses, oldest first. Beyond the limit, only the newest are kept. */
  async #find(
    { progress, order, orderedAt }: Job,
    partitioned: PartitionedJob | undefined,
  ): Promise<ReadonlyMap<string, string>> {
    const { filter, limit } = order;
    const createdBefore = Math.min(orderedAt + 1, filter.createdBefore ?? Number.POSITIVE_INFINITY);
    if (partitioned !== undefined) return partitioned.find({ ...filter, createdBefore });
    const found: Match[] = [];
    for await (const matches of eachMatch(this.#engine, { ...filter, createdBefore })) {
      for (const match of matches) found.push(match);
      progress.matched = Math.min(found.length, limit);
      if (progress.stopped !== undefined) break;
    }
    const newest = found.toSorted(newestMatchFirst).slice(0, limit);
    return new Map(newest.toReversed().map(({ id, columns }) => [id, columns.status]));
  }

  async #judge(job: Job, ids: Iterable<string>): Promise<void> {
    const verdicts = this.#verdicts.get(job) ?? new Map();
    this.#verdicts.set(job, verdicts);
    await this.#deps.judgeMoves?.(this.#engine, job.order.request, ids, verdicts);
  }

  #requestOf(job: Job): ActionRequest {
    const verdicts = this.#verdicts.get(job);
    return verdicts === undefined ? job.order.request : { ...job.order.request, verdicts };
  }

  /** Returns true if the action would be rejected. Otherwise adds the preview to `previews`. */
  async #isRefused(job: Job, id: string, previews: Previews): Promise<boolean> {
    try {
      const request = { ...this.#requestOf(job), dryRun: job.order.dryRun };
      return notePreview(job, id, await previewStep(this.#engine, id, request), previews);
    } catch (error) {
      noteFailure(job, id, error);
      return true;
    }
  }

  async #follow(job: Job, { alone, through }: Steps): Promise<void> {
    const { progress, refusedTops } = job;
    const next = readPlace(this.#engine.tables, progress.id)?.next ?? 0;
    if (next > 0 && this.#engine.partitions === undefined) this.#findRestarted(job, alone.slice(0, next));
    const below = new Map<string, number>();
    for (const { top } of through) below.set(top, (below.get(top) ?? 0) + 1);
    await this.#performEach(job, alone, { from: next, offset: 0, below });
    // The action was meant to propagate to these invocations from their callers. Those callers have since completed, so act
    // on the invocations directly.
    const left = through.filter(({ top }) => refusedTops.includes(top)).map(({ id }) => id);
    const from = Math.max(0, next - alone.length);
    await this.#performEach(job, left, { from, offset: alone.length, below: new Map() });
  }

  /**
   * Performs the action on each id, in slices. `below` maps an id to the number of other invocations to which the action
   * propagates from it. `offset` is the position of the first id in the whole plan.
   */
  async #performEach(
    job: Job,
    ids: readonly string[],
    {
      from,
      offset,
      below,
    }: { readonly from: number; readonly offset: number; readonly below: ReadonlyMap<string, number> },
  ): Promise<void> {
    const partitioned = this.#partitioned(job);
    for (let at = from; at < ids.length && job.progress.stopped === undefined; at += SLICE) {
      const slice = ids.slice(at, at + SLICE);
      if (partitioned !== undefined) {
        const { results, errors } = await partitioned.perform(slice);
        const faults = [...errors, ...noteResults(job, results, below)];
        if (faults.length > 0) throw faults[0];
        const place = placeDocument(job.progress, offset + at + slice.length);
        await this.#keep(job.hasNewLines ? [place, jobDocument(job)] : [place]);
        continue;
      }
      if (job.order.request.action === "move") await this.#judge(job, slice);
      if (job.order.request.action === "restart") await this.#restartEach(job, slice, offset + at);
      else
        await Promise.all(
          slice.map((id, index) => this.#perform(job, id, offset + at + index + 1, below.get(id) ?? 0)),
        );
    }
  }

  /** Planning a restart can take several ticks, so each one waits until the previous one has been proposed. */
  async #restartEach(job: Job, ids: readonly string[], offset: number): Promise<void> {
    const restarts: Array<Promise<void>> = [];
    for (const [index, id] of ids.entries()) {
      await this.#engine.pause("urgent");
      if (job.progress.stopped !== undefined) break;
      const proposed = Promise.withResolvers<void>();
      restarts.push(this.#perform(job, id, offset + index + 1, 0, proposed.resolve));
      await Promise.race([proposed.promise, Promise.all(restarts)]);
    }
    await Promise.all(restarts);
  }

  /**
   * Performs the action on one invocation. `next` is the plan position after this invocation. Plan positions must appear in
   * the log in order. The record is therefore proposed synchronously, except for a restart, which calls `onProposed`.
   */
  async #perform(
    job: Job,
    id: string,
    next: number,
    reached: number,
    onProposed = (): void => {},
  ): Promise<void> {
    const { progress } = job;
    const request = this.#requestOf(job);
    // Update the counters first, because they are stored in the same record as the change.
    let counted = 1 + reached;
    progress.done += counted;
    if (hasGoneOn(this.#engine, request, id)) return;
    try {
      const row = rowOf(this.#engine, id);
      const skipped = whySkipped(this.#engine, row, job.order.request);
      if (skipped !== undefined) {
        noteSkipped(job, id, skipped);
        progress.done -= counted;
        counted = 0;
      }
      const { action } = request;
      if (
        action !== "restart" &&
        previewAction(this.#engine, row, { ...request, action }).outcome === "unchanged"
      )
        return;
      const own = namedSteps(request).length > 0 ? await withOwnChoices(this.#engine, id, request) : request;
      const documents = [placeDocument(progress, next), auditLink(job.audit, id)];
      // Store new rejections in the same record as the plan position, so that a crash cannot lose them.
      if (job.hasNewLines) documents.push(jobDocument(job));
      const response =
        action === "restart"
          ? await performRestart(this.#engine, id, own, { documents, onProposed })
          : await performAction(this.#engine, row, request, documents);
      noteRestart(progress, id, restartResult(this.#engine, response));
    } catch (error) {
      progress.done -= counted;
      noteFailure(job, id, error);
      if (reached > 0) job.refusedTops.push(id);
    }
  }

  /** Rebuilds the list of restarts from the invocations, because the job is not stored after each restart. */
  #findRestarted(job: Job, ids: readonly string[]): void {
    if (job.order.request.action !== "restart") return;
    job.progress.restarted = [];
    for (const id of ids) {
      noteRestart(job.progress, id, { newInvocationId: restartOf(this.#engine.tables, id) });
      if (job.progress.restarted.length >= SHOWN_MAX) return;
    }
  }

  #forgetOldest(): readonly DocumentChange[] {
    const forgotten: DocumentChange[] = [];
    for (const [id, { progress, order }] of this.#jobs) {
      if (this.#jobs.size < REMEMBERED_MAX) break;
      if (!progress.finished || this.#unreadable.has(id)) continue;
      this.#jobs.delete(id);
      if (!order.dryRun) forgotten.push(forgottenJob(id));
    }
    return forgotten;
  }

  async #keep(documents: readonly DocumentChange[]): Promise<void> {
    const outcome = await this.#engine.propose({ kind: "keep-documents" }, documents);
    if (!outcome.ok) throw new HoldfastError("overloaded", { reason: outcome.message });
  }
}
