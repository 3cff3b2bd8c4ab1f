/** Finds the calls to objects and workflows that a restart would run again. */

import { findCurrentFailure, newestSuccessor, type PausableWork, type Tables } from "@holdfast/engine";
import { type FailureKind, MessageType, type RestartRow, type RestartTable } from "@holdfast/protocol";

import { failureKindOf } from "../../../base/index.ts";
import { type EngineAccess, type Rpc, rpcToOwner } from "../../../runtime/index.ts";
import { analyzeJournal, callFailureOf } from "../journal/command-history.ts";
import { runYielding } from "../journal/cooperative-work.ts";
import { isStepDone, keepOrRerunStepName } from "../journal/journal-step.ts";

export type RepeatedCall = {
  readonly id: string;
  /** What the caller's journal has recorded. It stands in for a callee that is no longer retained. */
  readonly command?: {
    readonly service: string;
    readonly handler: string;
    readonly key: string;
    readonly scope?: string;
    readonly at: number;
  };
};

type CalleeQuery = {
  readonly id: string;
  /** True if the invocation is in the `rerun` of its caller, so the plan has no rows for it. */
  readonly isRerun: boolean;
  /** The rows of the plan that run again. */
  readonly repeated: readonly string[];
  /** All rows, if the table is truncated. A call without a row may then run again too. */
  readonly listed: readonly string[] | undefined;
};

type Callees = {
  /** The failure of the invocation itself. */
  readonly failure?: FailureKind | undefined;
  /** The callees that have a key. */
  readonly keyed: readonly RepeatedCall[];
  /** The callees that did not succeed, whose own callees may run again too. */
  readonly failed: readonly string[];
  /** The callees that run again from the beginning, and thus repeat all of their calls. */
  readonly rerun: readonly string[];
};

function rowIdentity(handler: string | undefined, name: string | undefined, isDone: boolean): string {
  return JSON.stringify([handler, name, isDone]);
}

function* repeatedCallees(tables: Tables, query: CalleeQuery): PausableWork<Callees> {
  const { id, isRerun, repeated, listed } = query;
  const [keyed, failed, rerun]: [RepeatedCall[], string[], string[]] = [[], [], []];
  const known = tables.invocations.get(id);
  const row = known && newestSuccessor(tables, known);
  if (row === undefined || (isRerun ? row.journalLength === 0 : callFailureOf(row) === undefined))
    return { keyed, failed, rerun };
  const caller = `${row.target.service}/${row.target.handler}`;
  for (const step of (yield* analyzeJournal(tables, row)).work) {
    const { command, callee } = step;
    const isCall = command.type === MessageType.Call || command.type === MessageType.OneWayCall;
    if (!isCall || callee === undefined) continue;
    const isDone = isStepDone(step) && step.outcome !== "undone";
    const identity = rowIdentity(caller, keepOrRerunStepName(step), isDone);
    if (!isRerun && !repeated.includes(identity) && (listed?.includes(identity) ?? true)) continue;
    const { service, handler, key, scope } = command;
    if (key !== "")
      keyed.push({
        id: callee,
        command: { service, handler, key, at: row.createdAt, ...(scope !== undefined && { scope }) },
      });
    if (!isRerun && !isDone) failed.push(callee);
    // The search does not follow successful sends, because a chain of them can be endless.
    if (command.type === MessageType.Call && (isRerun || isStepDone(step))) rerun.push(callee);
  }
  const current = isRerun ? undefined : findCurrentFailure(row, () => tables.journalFromEnd(row));
  return { keyed, failed, rerun, failure: current && failureKindOf(row, current) };
}

export const READ_REPEATED_CALLEES_RPC: Rpc<CalleeQuery, Callees> = {
  name: "admin.repair-callees",
  run: async (engine, query) => runYielding(engine, () => repeatedCallees(engine.tables, query)),
};

/** Returns the callees that have a key, and the failures of all callees, at any depth. `table` is the plan of the restart. */
export async function findRepeatedCallees(
  engine: EngineAccess,
  rootId: string,
  { rows, isTruncated }: RestartTable,
): Promise<{ readonly calls: readonly RepeatedCall[]; readonly failures: readonly FailureKind[] }> {
  const identityOf = ({ handler, name, outcome }: RestartRow): string =>
    rowIdentity(handler, name, outcome === "done");
  const repeated = rows
    .filter(({ actions }) => (actions.repeat ?? actions.retry ?? actions.resume) !== undefined)
    .map(identityOf);
  const plan = { repeated, listed: isTruncated ? rows.map(identityOf) : undefined };
  const calls: RepeatedCall[] = [];
  const failures = new Map<string, FailureKind>();
  const callers = new Map([[rootId, false]]);
  for (const [id, isRerun] of callers) {
    const query = { id, isRerun, ...plan };
    const { keyed, failed, rerun, failure } = await rpcToOwner(engine, id, READ_REPEATED_CALLEES_RPC, query);
    if (failure !== undefined && id !== rootId) failures.set(JSON.stringify(failure), failure);
    for (const call of keyed) calls.push(call);
    for (const callee of failed) callers.set(callee, false);
    for (const callee of rerun) callers.set(callee, true);
  }
  return { calls, failures: [...failures.values()] };
}
