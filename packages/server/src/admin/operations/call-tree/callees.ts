/** Reads the callees of invocations from their journals, within a budget for one request. */

import { findCurrentFailure, type Invocation, type JournalEntry } from "@holdfast/engine";
import { MessageType, readCancelReason, tryDecodeJournalEntry } from "@holdfast/protocol";

import { rpcToOwners, type EngineAccess, type Rpc } from "../../../runtime/index.ts";

/** The limits for one request. A journal is read in chunks, so the last chunk can exceed them. */
export const CALLEE_READ_BUDGET: Readonly<CalleeReadBudget> = {
  entriesLeft: 20_000,
  bytesLeft: 32 * 1024 * 1024,
};
/** The share of the remaining budget that one journal may use. */
const JOURNAL_SHARE = 1 / 4;
/** A call needs the input, the command, and the completion with the callee's id. */
const CALLER_ENTRIES_MIN = 3;
const STEP_ENTRIES = 200;

/** A lower value is shown first if not all callees fit. */
export const CALLEE_DISPLAY_PRIORITY = { failed: 0, inFlight: 1, other: 2 } as const;

export type Callee = {
  readonly id: string;
  /** Sorts callees in call order: the id of a completion of the command, or infinity if that is unknown. */
  readonly order: number;
  readonly via?: "call" | "send";
  priority: number;
};

export type Callees = {
  readonly byId: Map<string, Callee>;
  /** The number of callees that are known to exist. It is at least the size of `byId`. */
  readonly count: number;
  /** True if the journal was read to its end. */
  readonly isComplete: boolean;
};

/** What remains of the limits of a request. */
export type CalleeReadBudget = { entriesLeft: number; bytesLeft: number };

type CalleeRequest = { readonly id: string; readonly openMax: number; readonly budget: CalleeReadBudget };

export const READ_CALLEES_RPC: Rpc<
  CalleeRequest,
  { readonly callees: Callees; readonly budget: CalleeReadBudget }
> = {
  name: "admin.callees",
  /** Returns the callees in the first part of the journal, and up to `openMax` calls that are still open. */
  async run(engine, { id, openMax, budget }) {
    const calls = new JournalCalls();
    const isComplete = await readJournal(engine, budget, id, calls);
    const { byId } = calls;
    const open = engine.tables.invocations.get(id)?.open ?? new Map<never, never>();
    let seen = 0;
    for (const [order, { kind, detail }] of open) {
      if (kind !== "call") continue;
      if (seen++ >= openMax) continue;
      const known = byId.get(detail);
      if (known === undefined)
        byId.set(detail, { id: detail, order, via: "call", priority: CALLEE_DISPLAY_PRIORITY.inFlight });
      else known.priority = CALLEE_DISPLAY_PRIORITY.inFlight;
    }
    const count = isComplete ? byId.size : Math.max(byId.size, seen);
    return { callees: { byId, count, isComplete }, budget };
  },
};

/** Returns true if it has reached the end of the journal. */
async function readJournal(
  engine: EngineAccess,
  budget: CalleeReadBudget,
  id: string,
  calls: JournalCalls,
): Promise<boolean> {
  const { tables } = engine;
  const entriesMin = Math.max(0, budget.entriesLeft * (1 - JOURNAL_SHARE));
  const bytesMin = Math.max(0, budget.bytesLeft * (1 - JOURNAL_SHARE));
  for (let index = 0; ;) {
    // Read the row for each chunk. During a pause, a checkpoint can move the entries, and retention can remove them.
    const row = tables.invocations.get(id);
    if (row === undefined || row.journalLength < CALLER_ENTRIES_MIN || index >= row.journalLength)
      return true;
    if (budget.entriesLeft <= entriesMin || budget.bytesLeft <= bytesMin) return false;
    const { first, entries } = tables.journalPart(row, index);
    for (const entry of entries.slice(index - first)) {
      calls.see(entry);
      budget.entriesLeft -= 1;
      budget.bytesLeft -= entry.body.length;
      if (++index % STEP_ENTRIES === 0) await engine.pause();
    }
    await engine.pause();
  }
}

/** Pairs each call with the completions that carry its callee's id and its result. */
class JournalCalls {
  readonly byId: Map<string, Callee> = new Map();
  /** The completion id of the result of each call, by the completion id of its callee's id. A send has no result. */
  readonly #resultIds = new Map<number, number>();
  readonly #byResultId = new Map<number, Callee>();

  see(entry: JournalEntry): void {
    if (!CALL_TYPES.has(entry.type)) return;
    const message = tryDecodeJournalEntry(entry);
    if (message?.type === MessageType.Call) {
      this.#resultIds.set(message.invocationIdCompletionId, message.completionId);
    } else if (message?.type === MessageType.CallCompletion) {
      const callee = this.#byResultId.get(message.completionId);
      // A callee that ended with its caller must not displace the one that caused the failure.
      if (
        callee !== undefined &&
        message.result.kind === "failure" &&
        readCancelReason(message.result.failure) !== "caller"
      )
        callee.priority = CALLEE_DISPLAY_PRIORITY.failed;
    } else if (message?.type === MessageType.CallInvocationIdCompletion) {
      const { result, completionId: order } = message;
      if (result.kind !== "invocation-id" || this.byId.has(result.id)) return;
      const resultId = this.#resultIds.get(order);
      const callee: Callee = {
        id: result.id,
        order,
        via: resultId === undefined ? "send" : "call",
        priority: CALLEE_DISPLAY_PRIORITY.other,
      };
      this.byId.set(callee.id, callee);
      if (resultId !== undefined) this.#byResultId.set(resultId, callee);
    }
  }
}

const CALL_TYPES: ReadonlySet<number> = new Set([
  MessageType.Call,
  MessageType.CallCompletion,
  MessageType.CallInvocationIdCompletion,
]);

// Reads the few fields of an invocation that determine its place in a call tree, from any partition.

export type CallTreeRow = Pick<Invocation, "id" | "createdAt" | "modifiedAt" | "journalLength"> & {
  readonly service: string;
  readonly handler: string;
  readonly caller: string | undefined;
  readonly priority: number;
};

export const READ_CALL_TREE_ROWS_RPC: Rpc<
  { readonly ids: readonly string[] },
  ReadonlyMap<string, CallTreeRow | undefined>
> = {
  name: "admin.tree-rows",
  async run(engine, { ids }) {
    const rows = new Map<string, CallTreeRow | undefined>();
    for (const id of ids) rows.set(id, await readRow(engine, id));
    return rows;
  },
};

export class CallTreeReader {
  readonly #engine: EngineAccess;
  readonly #remote = new Map<string, CallTreeRow | undefined>();

  constructor(engine: EngineAccess) {
    this.#engine = engine;
  }

  async get(id: string): Promise<CallTreeRow | undefined> {
    if (!this.#isRemote(id)) return readRow(this.#engine, id);
    await this.prefetch([id]);
    return this.#remote.get(id);
  }

  /** Reads the rows of other partitions with one request for each partition. */
  async prefetch(ids: Iterable<string>): Promise<void> {
    const missing = [...ids].filter((id) => this.#isRemote(id) && !this.#remote.has(id));
    for (const [id, row] of await rpcToOwners(this.#engine, missing, READ_CALL_TREE_ROWS_RPC, {}))
      this.#remote.set(id, row);
  }

  #isRemote(id: string): boolean {
    return this.#engine.tables.partitions.remoteOwnerOf(id) !== undefined;
  }
}

async function readRow(engine: EngineAccess, id: string): Promise<CallTreeRow | undefined> {
  await engine.pause();
  const row = engine.tables.invocations.get(id);
  if (row === undefined) return undefined;
  const { createdAt, modifiedAt, journalLength, source } = row;
  const { service, handler } = row.target;
  const caller = source.kind === "invocation" ? source.id : undefined;
  return { id, createdAt, modifiedAt, journalLength, service, handler, caller, priority: priorityOf(row) };
}

/** Returns the message of the invocation's failure, or undefined if it is not failing. */
export function callFailureMessage(row: Readonly<Invocation>): string | undefined {
  // The journal only tells where an invocation failed, which the tree does not show.
  return findCurrentFailure(row, () => [])?.message;
}

function priorityOf(row: Readonly<Invocation>): number {
  if (row.status === "paused" || callFailureMessage(row) !== undefined) return CALLEE_DISPLAY_PRIORITY.failed;
  return row.status === "completed" ? CALLEE_DISPLAY_PRIORITY.other : CALLEE_DISPLAY_PRIORITY.inFlight;
}
