/**
 * Builds the records of a restart: the invocation's own record, preceded by the records of the callees that are restarted
 * with it.
 */
import { refuseUnseeded, type Inheritance, type Invocation, type RestartRecord } from "@holdfast/engine";
import { HoldfastError, MessageType, type InputChange, type Result } from "@holdfast/protocol";

import type { EngineAccess } from "../../engine/engine-access.ts";
import { failureOf, hasEffect, nameOf, newestOf, readHistory, UnsafeRestart, wasRefused } from "./history.ts";
import { DEPTH_MAX, inheritanceOf, unknownOutcomesOf } from "./inheritance.ts";
import type { InputEdit } from "./input-edit.ts";
import {
  diagnose,
  firstWithId,
  idsOf,
  repeatedFrom,
  restartPointOf,
  type Diagnosis,
} from "./restart-point.ts";
import { StateCheck } from "./state-check.ts";
import { transactionsIn } from "./transactions.ts";

export type Restart = {
  readonly record: RestartRecord;
  /** The records to propose first, in this order. */
  readonly callees: readonly RestartRecord[];
  /** An explanation of why this restart point was chosen. */
  readonly reason?: string;
  readonly changes?: readonly InputChange[];
};

export type How = { readonly deployment: string | undefined; readonly edit: InputEdit | undefined };

const ALL_FAILED =
  "If that work neither compensated for a failure nor reversed an earlier step, use --from all-failed";

type Engine = Pick<EngineAccess, "tables" | "invocationIdFor">;

function fromInput(engine: Engine, { id, target }: Readonly<Invocation>, deployment?: string): RestartRecord {
  const newId = engine.invocationIdFor({ ...target, isRun: false });
  return { kind: "restart", id, newId, fromCommand: 0, deployment };
}

/**
 * Builds a restart that keeps the journal up to a command that an operator chose, optionally with a different result for
 * that command.
 */
export function restartFrom(
  engine: Engine,
  row: Readonly<Invocation>,
  {
    deployment,
    fromCommand,
    result,
    edit,
  }: How & Pick<RestartRecord, "fromCommand"> & { readonly result?: Result },
): Restart {
  const { tables } = engine;
  const record = {
    ...fromInput(engine, row, deployment),
    fromCommand,
    ...(result === undefined ? {} : { result }),
  };
  // An invocation that is in flight or has no journal cannot be restarted. The state machine rejects the record and reports
  // the reason.
  if (row.status !== "completed" || row.journalLength === 0) return { record, callees: [] };
  const history = readHistory(tables, row);
  const kept = history.steps.slice(0, fromCommand + 1);
  const refusal = (reason: string): HoldfastError =>
    new HoldfastError("restart-point-invalid", {
      invocationId: row.id,
      from: `command ${fromCommand}`,
      reason,
    });
  const own = result === undefined ? undefined : firstWithId(kept, idsOf(row));
  if (own !== undefined)
    throw refusal(
      `command ${own.index} passes the invocation's own ID, and the new invocation has a different ID`,
    );
  const outdated = kept.find((step) => edit?.isPassedOnBy(step));
  if (outdated !== undefined)
    throw refusal(
      `command ${outdated.index} passes a value that the edit changes. Use --from ${outdated.index - 1} or lower`,
    );
  let inherited: Inheritance | undefined;
  try {
    const cut = { before: fromCommand + 1, newId: record.newId, depth: 0, budget: { used: 0 } };
    inherited = unknownOutcomesOf(tables, history, { ...cut, edit });
  } catch (error) {
    throw error instanceof UnsafeRestart ? refusal(error.message) : error;
  }
  if (inherited === undefined) return { record, callees: [] };
  return { record: { ...record, carryOver: { dropped: [], callees: [], inherited } }, callees: [] };
}

/** Builds a restart that performs the remaining work. `row` must have failed, and must still have its journal. */
export function restartFromFailure(
  engine: Engine,
  row: Readonly<Invocation>,
  { deployment, edit }: How,
  takesAll: boolean,
): Restart {
  const restarted = new Map<string, RestartRecord>();
  try {
    const { record, reason } = continuationOf(engine, row, { restarted, takesAll, edit }, 0);
    return { record: { ...record, deployment }, callees: [...restarted.values()], reason };
  } catch (error) {
    if (!(error instanceof UnsafeRestart)) throw error;
    const reason = error.isForPerson ? `${error.message}. ${ALL_FAILED}` : error.message;
    throw new HoldfastError("restart-unsafe", { invocationId: row.id, reason });
  }
}

/**
 * Builds the record that restarts `row` from its failed step. Adds the records of restarted callees to `plan.restarted`,
 * keyed by id, innermost first.
 */
function continuationOf(
  engine: Engine,
  row: Readonly<Invocation>,
  plan: { readonly restarted: Map<string, RestartRecord>; readonly takesAll: boolean } & Pick<How, "edit">,
  depth: number,
): { readonly record: RestartRecord; readonly reason: string } {
  const { tables } = engine;
  const { restarted, takesAll, edit } = plan;
  const record = fromInput(engine, row);
  if (row.attempt === 0 && row.inherited === undefined && row.commandCount === 1)
    return { record, reason: "the invocation had not started" };
  if (refuseUnseeded(row.id, row.restateVersion) !== undefined)
    return {
      record,
      reason: "the SDK generates different random numbers for a new invocation, so no steps can be kept",
    };
  const diagnosis = diagnose(readHistory(tables, row), takesAll);
  const { before, dropped, calls, reason } = restartPointOf(tables, diagnosis, edit);
  if (hasLeftNothing(diagnosis)) {
    new StateCheck(tables, diagnosis.history).requireRepeatable(repeatedFrom(diagnosis, 0));
    return { record, reason };
  }
  const callees = new Map<string, string>();
  for (const step of calls) {
    const { callee = "" } = step;
    const called = tables.invocations.get(callee);
    if (called === undefined) continue;
    const newest = newestOf(tables, called);
    if (failureOf(newest) !== undefined && !restarted.has(newest.id)) {
      if (depth >= DEPTH_MAX)
        throw new UnsafeRestart(`its failed calls are nested more than ${DEPTH_MAX} levels deep`);
      try {
        restarted.set(newest.id, continuationOf(engine, newest, plan, depth + 1).record);
      } catch (error) {
        if (!(error instanceof UnsafeRestart) || depth > 0) throw error;
        throw new UnsafeRestart(`in ${nameOf(step)} (${newest.id}), ${error.message}`, error.isForPerson);
      }
    }
    callees.set(callee, restarted.get(newest.id)?.newId ?? newest.id);
  }
  const inherited = inheritanceOf(tables, diagnosis, {
    before,
    newId: record.newId,
    depth,
    budget: { used: 0 },
    edit,
  });
  return {
    record: { ...record, fromCommand: before - 1, carryOver: { dropped, callees: [...callees], inherited } },
    reason: callees.size === 0 ? reason : `${reason}; the invocations that it called also resume`,
  };
}

/**
 * Returns true if every step of the invocation either failed without effect or was undone. The restart then starts from
 * scratch with new random numbers, so any key that the handler derives from them is also new.
 */
function hasLeftNothing({ history, cause, work, takenBack }: Diagnosis): boolean {
  const [, first] = work;
  // The input was rejected, or the handler threw before issuing any command.
  if (first === undefined && cause.kind === "threw") return history.row.inherited === undefined;
  if (first?.command.type !== MessageType.Run || !hasEffect(first)) return false;
  if (
    history.row.settledSignals.size + history.signals.length > 0 ||
    history.row.inherited !== undefined ||
    cause.kind === "stopped"
  )
    return false;
  const failed = new Set(cause.failed);
  // Ignore tickets, because only the transaction changes the user's data. Count every transaction, because `hasEffect`
  // mistakes one that is named "now" for a read of the clock.
  const transactions = transactionsIn(work);
  const tickets = new Set(transactions.values());
  return work
    .filter((step) => transactions.has(step) || (hasEffect(step) && !tickets.has(step)))
    .every((step) => takenBack.has(step) || (failed.has(step) && wasRefused(step)));
}
