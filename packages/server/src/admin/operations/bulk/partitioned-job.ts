/** Runs a bulk action in partition 0, for the invocations of all partitions. See `bulk-slice.ts` for their side. */

import { HoldfastError } from "@holdfast/protocol";

import {
  callAllPartitions,
  rpcToOwner,
  type EngineAccess,
  groupByPartition,
  LONG_RPC_TIMEOUT,
  PING_RPC,
  SHORT_RPC_TIMEOUT,
} from "../../../runtime/index.ts";
import { compareStrings } from "../pagination/merge-pages.ts";
import { RestartReplays } from "../restart/restart-replays.ts";
import { SHUTDOWN_ERROR_CODES } from "../restart/sliced-restart.ts";
import type { BulkJob } from "./bulk-job.ts";
import { ignoredExclusions } from "./bulk-plan.ts";
import {
  type BulkSlice,
  type BulkItemResult,
  FIND_BULK_MATCHES_RPC,
  findBulkMatches,
  isPartitionOutage,
  RUN_BULK_SLICE_RPC,
  runBulkSlice,
  type BulkSliceOptions,
} from "./bulk-slice.ts";

const PREVIEWS = 200;
const RETRY_MS = 500;

export type BulkSliceResults = {
  readonly results: ReadonlyMap<string, BulkItemResult>;
  readonly errors: readonly unknown[];
};

export class PartitionedBulkJob {
  readonly replays: RestartReplays;
  readonly #engine: EngineAccess;
  readonly #job: BulkJob;
  readonly #steps: typeof RUN_BULK_SLICE_RPC;
  #previews: ReadonlyMap<string, BulkItemResult> = new Map();
  readonly #startedPreviews = new Map<string, Promise<BulkItemResult>>();
  /** The matches that have not been previewed yet, oldest first. */
  #ahead: Iterator<string, undefined> = [].values();

  constructor(engine: EngineAccess, job: BulkJob, checkMoves: BulkSliceOptions["checkMoves"]) {
    this.#engine = engine;
    this.#job = job;
    this.replays = RestartReplays.shared(engine, job.progress.id);
    const options = {
      verdicts: new Map(),
      checkMoves,
      replays: this.replays,
      isStopped: () => job.progress.stopped !== undefined,
    };
    this.#steps = { ...RUN_BULK_SLICE_RPC, run: (_, slice) => runBulkSlice(engine, slice, options) };
  }

  /** Returns the matches with their statuses, oldest first. Beyond the limit, only the newest are kept. */
  async find(): Promise<ReadonlyMap<string, string>> {
    const { order, orderedAt, progress } = this.#job;
    const { limit } = order;
    const createdBefore = Math.min(orderedAt + 1, order.filter.createdBefore ?? Number.POSITIVE_INFINITY);
    const filter = { ...order.filter, createdBefore };
    const search: typeof FIND_BULK_MATCHES_RPC = {
      ...FIND_BULK_MATCHES_RPC,
      run: (engine, query) => findBulkMatches(engine, query, progress),
    };
    const all = await this.retrying(() => callAllPartitions(this.#engine, search, { filter, limit }));
    const newest = all
      .flat()
      .sort((a, b) => b.createdAt - a.createdAt || compareStrings(a.id, b.id))
      .slice(0, limit);
    const found = new Map(newest.reverse().map(({ id, status }) => [id, status]));
    progress.matched = found.size;
    this.#ahead = found.keys();
    return found;
  }

  /** Starts the preview of a restart that `preview` will be asked for, so that several replay checks run concurrently. */
  startPreview(id: string): void {
    const preview = this.preview(id);
    // An earlier error can end the planning before this result is read.
    preview.catch(() => {});
    this.#startedPreviews.set(id, preview);
  }

  /** Previews the matches in batches, so they must be requested in order. */
  async preview(id: string): Promise<BulkItemResult> {
    const started = this.#startedPreviews.get(id);
    this.#startedPreviews.delete(id);
    if (started !== undefined) return started;
    const request = { ...this.#job.order.request, dryRun: this.#job.order.dryRun };
    // A batch includes matches that the plan leaves out, and previewing a restart costs more than a request.
    if (request.action === "restart") return (await this.#runAtOwner([id], { request })).get(id) ?? {};
    if (!this.#previews.has(id)) {
      const ids = [id];
      for (let next = this.#ahead.next(); next.done !== true; next = this.#ahead.next())
        if (next.value !== id && ids.push(next.value) === PREVIEWS) break;
      const responses = groupByPartition(this.#engine, ids).map((own) => this.#runAtOwner(own, { request }));
      this.#previews = new Map((await Promise.all(responses)).flatMap((results) => [...results]));
    }
    return this.#previews.get(id) ?? {};
  }

  /** Performs a slice of the plan. If a partition fails, the results of the others are returned with the error. */
  async perform(ids: readonly string[]): Promise<BulkSliceResults> {
    const { order, audit: entry, progress } = this.#job;
    const { request, repeat } = order;
    const ignored = ignoredExclusions(order);
    const results = new Map<string, BulkItemResult>();
    const errors: unknown[] = [];
    const run = async (own: readonly string[]): Promise<void> => {
      try {
        for (const [id, result] of await this.#runAtOwner(own, { request, entry, repeat, ignored }))
          results.set(id, result);
      } catch (error) {
        errors.push(error);
      }
    };
    if (request.action !== "restart") await Promise.all(groupByPartition(this.#engine, ids).map(run));
    // Restarts follow the order of the plan, because a restarted caller attaches to the newest run of a workflow.
    else
      for (const batch of this.restartBatches(ids))
        if (errors.length === 0 && progress.stopped === undefined) await run(batch);
    return { results, errors };
  }

  /** Groups consecutive IDs of this partition. Other partitions get one at a time, because they do not notice a stop. */
  restartBatches(ids: readonly string[]): string[][] {
    const batches: string[][] = [[]];
    for (const id of ids)
      if (this.#engine.tables.partitions.remoteOwnerOf(id) === undefined) batches.at(-1)?.push(id);
      else batches.push([id], []);
    return batches.filter((batch) => batch.length > 0);
  }

  #runAtOwner(
    ids: readonly string[],
    steps: Omit<BulkSlice, "ids">,
  ): Promise<ReadonlyMap<string, BulkItemResult>> {
    const [first = ""] = ids;
    const replays = steps.request.action === "restart" && { replaysId: this.replays.id };
    return this.retrying(async () => {
      await rpcToOwner(this.#engine, first, PING_RPC, undefined, SHORT_RPC_TIMEOUT);
      return rpcToOwner(this.#engine, first, this.#steps, { ...steps, ...replays, ids }, LONG_RPC_TIMEOUT);
    });
  }

  /** Waits for partitions that are unavailable, unless the job is a dry run or has been stopped. */
  async retrying<Output>(ask: () => Promise<Output>): Promise<Output> {
    const { order, progress } = this.#job;
    for (;;) {
      try {
        return await ask();
      } catch (error) {
        if (!(error instanceof HoldfastError) || !isPartitionOutage(error)) throw error;
        if (order.dryRun || progress.stopped !== undefined)
          throw SHUTDOWN_ERROR_CODES.has(error.code)
            ? new HoldfastError("partition-unavailable", {}, { message: "A partition has stopped" })
            : error;
      }
      // This record is rejected if this partition has stopped. Its next leader then resumes the job.
      await this.#engine.propose({ kind: "keep-documents" }, []);
      await this.#engine.delay(RETRY_MS);
    }
  }
}
