/**
 * Proposes the slices of a large restart after its first one. `records/restart-slice.ts` in the engine describes the phases.
 * All progress is in the tables, so a new process resumes at the length of the new invocation's journal.
 *
 * Each slice plans its own callees, because their objects and their restarts can change while earlier slices run. A callee
 * that can no longer be restarted safely keeps its failure, and the new invocation receives that failure.
 */
import {
  buildRestartJournal,
  toObjectRowKey,
  ROW_READ_COST,
  replaceCalleeIds,
  newestSuccessor,
  type Invocation,
  type JournalEntry,
  type ApplyOutcome,
  type RecordBody,
  type RestartJournalPart,
  type Tables,
  type PausableWork,
} from "@holdfast/engine";
import { HoldfastError, type RestartChoices } from "@holdfast/protocol";

import type { EngineAccess } from "../../../runtime/index.ts";
import { UnsafeRestart } from "../journal/command-history.ts";
import { BYTES_PER_WORK_UNIT, readJournal, runYielding } from "../journal/cooperative-work.ts";
import { RestartDeployments } from "./choose-deployments.ts";
import type { KeptWork } from "./kept-work.ts";
import { RestartAnswers } from "./operator-choices.ts";
import { planWithRemoteCallees } from "./remote-callees.ts";
import type { RestartEngineAccess } from "./restart-records.ts";
import { RestartReplays } from "./restart-replays.ts";
import {
  ENTRIES_PER_WORK_UNIT,
  weightedJournalLength,
  type RestartTree,
  RestartTreePlanner,
  restartsWithPreconditions,
} from "./restart-tree.ts";

const RETRY_MS = 500;
const TRANSIENT: ReadonlySet<string> = new Set(["overloaded", "disk-full", "not-ready"]);
/** The error codes of a server that is shutting down or has lost leadership. The next leader resumes the work. */
export const SHUTDOWN_ERROR_CODES: ReadonlySet<string> = new Set(["shutting-down", "outcome-unknown"]);

/** The error codes of a plan that is waiting for another partition. */
const REMOTE_DELAYS: ReadonlySet<string> = new Set([
  ...TRANSIENT,
  "shutting-down",
  "partition-unavailable",
  "invocation-not-completed",
]);

/** The restarts that this process is working on, by engine and new invocation ID. */
const running = new WeakMap<Tables, Map<string, Promise<number>>>();

/** Identifies the invocations that one request has created. The time is less exact than the IDs, but survives a crash. */
type Created = { readonly ids: Set<string>; readonly after: number };

/** A kept command that has no result. `index` is its command index. */
type Wait = { readonly index: number; readonly completionId: number; readonly callee: string | undefined };

type Source = {
  readonly entries: readonly JournalEntry[];
  readonly waits: ReadonlyMap<JournalEntry, Wait>;
  /** The command indexes of the calls whose callees are restarted. */
  readonly calls: ReadonlySet<number>;
  readonly takesAll: boolean;
  readonly given: RestartChoices;
  readonly completedAt: number;
};

/** The callees that a slice restarts. `units` is the work of the whole slice. */
type Slice = {
  readonly trees: RestartTree[];
  readonly newIds: Map<string, string>;
  readonly locks: Set<string>;
  /** Includes the callees that were skipped, because a plan for another deployment may succeed. */
  readonly keptWork: KeptWork[];
  units: number;
  skipped: number;
};

type Planned = { readonly slice: Slice; readonly part: RestartJournalPart };

/** Resumes the restarts that an earlier process did not finish. */
export function resumeRestarts(engine: EngineAccess, onInternalError: (error: unknown) => void): void {
  engine.whenActive(() => {
    for (const id of engine.tables.restarts.ids)
      finishRestart(engine, id, new RestartReplays(engine)).catch((error: unknown) => {
        if (!isShutdown(error)) onInternalError(error);
      });
  });
}

export function isShutdown(error: unknown): boolean {
  return error instanceof HoldfastError && SHUTDOWN_ERROR_CODES.has(error.code);
}

/** Runs the remaining slices. Returns the number of callees that could not be restarted. */
export function finishRestart(
  engine: EngineAccess,
  id: string,
  replays: RestartReplays,
  created?: Created,
): Promise<number> {
  const { tables } = engine;
  const own = running.get(tables) ?? new Map<string, Promise<number>>();
  running.set(tables, own);
  const after = tables.invocations.get(id)?.createdAt ?? 0;
  const done =
    own.get(id) ??
    replays
      .whileOpen(() => new SlicedRestart(engine, id, replays, created ?? { ids: new Set(), after }).run())
      .finally(() => own.delete(id));
  own.set(id, done);
  return done;
}

class SlicedRestart {
  readonly #engine: EngineAccess;
  readonly #id: string;
  readonly #created: Created;
  readonly #replays: RestartReplays;
  readonly #deployments: RestartDeployments;
  #skipped = 0;

  constructor(engine: EngineAccess, id: string, replays: RestartReplays, created: Created) {
    this.#engine = engine;
    this.#id = id;
    this.#replays = replays;
    this.#deployments = new RestartDeployments(engine, replays, false);
    this.#created = created;
  }

  async run(): Promise<number> {
    if (!this.#engine.tables.restarts.ids.includes(this.#id)) return 0;
    try {
      await this.#proposeSlices(await runYielding(this.#engine, () => this.#readSource()));
    } catch (error) {
      // An unfinished restart would hold its lock and postpone retention until the next process starts.
      if (!isShutdown(error)) await this.#proposeSlices(undefined);
      throw error;
    }
    return this.#skipped;
  }

  /** Without a source, kills the new invocation and discards its buffered notifications. */
  async #proposeSlices(source: Source | undefined): Promise<void> {
    const { tables } = this.#engine;
    const id = this.#id;
    for (let units = tables.settings.sliceSize; tables.restarts.ids.includes(id);) {
      await this.#engine.pause("urgent");
      const row = tables.invocations.get(id);
      const position = row?.journalLength ?? 0;
      if (
        row === undefined ||
        row.status === "completed" ||
        position >= (source?.entries.length ?? Infinity)
      ) {
        const part = { id, position, entries: [], calls: [], waits: [] };
        await this.#propose({ kind: "restart-slice", restarts: [], part });
      } else if (source === undefined) await this.#propose({ kind: "kill", id });
      // After a conflict, use a smaller slice. It is planned without a pause, so a busy object cannot starve it.
      else if (await this.#copy(source, position, units))
        units = Math.min(2 * units, tables.settings.sliceSize);
      else units = Math.ceil(units / 4);
    }
  }

  /** Returns undefined if the original journal is gone. Removing the newest run of a workflow also removes the earlier runs. */
  *#readSource(): PausableWork<Source | undefined> {
    const { tables } = this.#engine;
    const { record, sliced } = tables.restarts.plan(this.#id);
    const original = tables.invocations.get(record.id);
    if (original === undefined || original.journalLength === 0 || sliced === undefined) return undefined;
    const kept = yield* buildRestartJournal(yield* readJournal(tables, original), record);
    if ("ok" in kept) return undefined;
    const waits = new Map<JournalEntry, Wait>();
    for (const { entry, index, completionId, callee } of kept.unanswered.values()) {
      waits.set(entry, { index, completionId, callee });
      yield 1;
    }
    const { completedAt } = original;
    const { takesAll, choices: given = {} } = sliced;
    return { entries: kept.entries, waits, calls: new Set(sliced.calls), takesAll, given, completedAt };
  }

  /** Proposes the next part of the journal. Returns false if the part must be planned again. */
  async #copy(source: Source, position: number, units: number): Promise<boolean> {
    const planned = await this.#plan(source, position, units);
    if (planned === undefined) return false;
    const { slice, part } = planned;
    const trees = slice.trees.map((tree) => restartsWithPreconditions(this.#engine.tables, tree, source));
    if (!trees.every((tree) => tree !== undefined)) return false;
    const restarts = trees.flat();
    if ((await this.#propose({ kind: "restart-slice", restarts, part }))?.ok !== true) return false;
    this.#skipped += slice.skipped;
    for (const { record, sliced } of restarts) {
      this.#created.ids.add(record.newId);
      if (sliced !== undefined)
        this.#skipped += await finishRestart(this.#engine, record.newId, this.#replays, this.#created);
    }
    return true;
  }

  /** Returns undefined, after a delay, if the partition of a callee is unavailable. */
  async #plan(source: Source, position: number, units: number): Promise<Planned | undefined> {
    try {
      for (;;) {
        const planned = await planWithRemoteCallees(this.#engine, (planner) =>
          this.#planSlice(planner, source, position, units),
        );
        // A slice cannot ask, so it ignores a doubt that has arisen since the request.
        const choices = new RestartAnswers(source.given, source.takesAll);
        if (!(await this.#deployments.check(choices, planned.slice.keptWork))) return planned;
      }
    } catch (error) {
      if (!(error instanceof HoldfastError && REMOTE_DELAYS.has(error.code))) throw error;
      // The proposal fails if this server is stopping, which ends the retries.
      await this.#propose({ kind: "keep-documents" });
      await this.#engine.delay(RETRY_MS);
      return undefined;
    }
  }

  *#planSlice(
    planner: RestartEngineAccess,
    source: Source,
    position: number,
    units: number,
  ): PausableWork<Planned> {
    const slice: Slice = {
      trees: [],
      newIds: new Map(),
      locks: new Set(),
      keptWork: [],
      units: 0,
      skipped: 0,
    };
    const entries: JournalEntry[] = [];
    const calls: Array<readonly [number, string]> = [];
    const waits: number[] = [];
    while (slice.units < units) {
      let entry = source.entries[position + entries.length];
      if (entry === undefined) break;
      const wait = source.waits.get(entry);
      slice.units +=
        (1 + entry.body.length / BYTES_PER_WORK_UNIT) / ENTRIES_PER_WORK_UNIT + (wait === undefined ? 0 : 1);
      if (wait?.callee !== undefined) {
        const callee = yield* this.#calleeFor(planner, source, slice, wait);
        calls.push([wait.completionId, callee]);
        if (callee !== "") entry = replaceCalleeIds(entry, new Map([[wait.callee, callee]]));
      } else if (wait !== undefined) waits.push(entries.length);
      entries.push(entry);
    }
    return { slice, part: { id: this.#id, position, entries, calls, waits } };
  }

  /** Returns the invocation that a kept call waits for, or "" if there is none. Adds its restart to the slice if it needs one. */
  *#calleeFor(
    engine: RestartEngineAccess,
    source: Source,
    slice: Slice,
    { index, callee = "" }: Wait,
  ): PausableWork<string> {
    yield ROW_READ_COST;
    const { tables } = engine;
    const called = tables.invocations.get(callee);
    // After a purge, an unrelated call with the same idempotency key gets the same ID.
    // The times of another partition are not comparable, because a call can arrive there after its caller has completed.
    if (
      called === undefined ||
      (called.createdAt > source.completedAt && engine.isRemote?.(callee) !== true)
    ) {
      slice.skipped += 1;
      return "";
    }
    if (!source.calls.has(index)) return callee;
    const newest = newestSuccessor(tables, called);
    const { ids, after } = this.#created;
    const isNew = ({ id, createdAt }: Readonly<Invocation>): boolean => ids.has(id) || createdAt > after;
    const choices = new RestartAnswers(source.given, source.takesAll);
    const planner = new RestartTreePlanner(engine, choices, this.#deployments, { ...slice, isNew });
    try {
      return planner.successorOf(newest) ?? addTree(slice, yield* planner.plan(newest, {}));
    } catch (error) {
      if (!(error instanceof UnsafeRestart || error instanceof HoldfastError)) throw error;
      slice.skipped += 1;
      return newest.id;
    } finally {
      for (const work of choices.keptWork) slice.keptWork.push(work);
    }
  }

  /** Returns undefined, after a delay, if the engine is temporarily rejecting proposals. */
  async #propose(body: RecordBody): Promise<ApplyOutcome | undefined> {
    try {
      return await this.#engine.propose(body);
    } catch (error) {
      if (!(error instanceof HoldfastError && TRANSIENT.has(error.code))) throw error;
      await this.#engine.delay(RETRY_MS);
      return undefined;
    }
  }
}

/** Returns the new ID of the tree's root. */
function addTree(slice: Slice, tree: RestartTree): string {
  slice.trees.push(tree);
  // A large callee ends the slice, and is completed before the next one. This limits the number of unfinished restarts.
  slice.units += tree.isLarge ? Infinity : tree.callees.length;
  for (const { row, record } of [...tree.callees, tree.root]) {
    slice.newIds.set(row.id, record.newId);
    if (row.target.kind === "exclusive") slice.locks.add(toObjectRowKey(row.target));
    slice.units += weightedJournalLength(row) / ENTRIES_PER_WORK_UNIT;
  }
  return tree.root.record.newId;
}
