/**
 * Plans a bulk action before anything is changed, like a dry run. Otherwise the first changes could affect the rest. For
 * example, pausing one invocation can start another that was not meant to be paused.
 *
 * Some actions propagate between invocations. Cancelling or killing a caller also affects its callees, which must not
 * receive the action twice. A restarted caller calls its callees again, except for workflows. For a workflow, the caller
 * attaches to the newest run, so the workflow must be restarted before the caller.
 */

import {
  restartOf as restartOfRow,
  ROW_COST,
  usesRestateSdk,
  type Invocation,
  type Tables,
  type Work,
} from "@holdfast/engine";
import type { InvocationAction } from "@holdfast/protocol";

import type { EngineAccess } from "../../engine/engine-access.ts";
import { Sends, whyCalledOff } from "../restart/left-out.ts";
import { RemotePlanning } from "../restart/remote-callees.ts";
import type { Planner } from "../restart/restart-records.ts";

export type BulkPlan = {
  readonly alone: string[];
  /** The invocations to which the action propagates from a caller, each with the id of that caller (`top`). */
  readonly through: Array<{ readonly id: string; readonly top: string }>;
  readonly leftOut: Array<{ readonly id: string; readonly reason: string }>;
};

export type PlanOptions = {
  readonly engine: EngineAccess;
  readonly action: InvocationAction;
  /** For "restart": restarts an invocation even if that would repeat work. */
  readonly repeat: boolean;
  /** For "restart": also restarts cancelled or killed invocations. */
  readonly includeCancelled: boolean;
  /** For "restart": a restarted invocation does not repeat its earlier sends. */
  readonly keepsSends: boolean;
  /** Returns true if the action would be rejected, and records the reason. */
  readonly isRefused: (id: string) => Promise<boolean>;
  /** Called after each invocation, to let other work run. */
  readonly pause: () => Promise<void> | undefined;
};

/** `ids` must be ordered oldest first. */
export async function planBulk(ids: ReadonlySet<string>, options: PlanOptions): Promise<BulkPlan> {
  const { engine, action, isRefused, pause } = options;
  const { tables } = engine;
  const planning = new RemotePlanning(engine);
  const sends = options.keepsSends ? new Sends(planning.planner.tables) : undefined;
  const plan: BulkPlan = { alone: [], through: [], leftOut: [] };
  const joined: string[] = [];
  const reached = await reachedThrough(ids, options);
  for (const id of ids) {
    await pause();
    const top = reached.get(id);
    const reason =
      action === "restart"
        ? await planning.run((planner) => whyLeftOut(planner, options, ids, id, sends))
        : undefined;
    if (reason !== undefined) plan.leftOut.push({ id, reason });
    else if (await isRefused(id)) continue;
    else if (top !== undefined) plan.through.push({ id, top });
    else if (action === "restart" && isJoined(tables, ids, id)) joined.push(id);
    else plan.alone.push(id);
  }
  // Handle the newest invocations first. Otherwise each queued invocation would start as soon as its predecessor was
  // stopped.
  if (action === "cancel" || action === "kill" || action === "pause") plan.alone.reverse();
  // Restart the newest workflow first, because the others may call it.
  return { ...plan, alone: [...joined.toReversed(), ...plan.alone] };
}

// -- restarting ------------------------------------------------------------------------------------------------------

function* whyLeftOut(
  planner: Planner,
  { repeat, includeCancelled }: PlanOptions,
  ids: ReadonlySet<string>,
  id: string,
  sends: Sends | undefined,
): Work<string | undefined> {
  const calledOff = includeCancelled ? undefined : yield* whyCalledOff(planner.tables, id);
  if (calledOff !== undefined)
    return `${calledOff}: to restart it anyway, pass its id or --include-cancelled`;
  return repeat ? undefined : yield* whyRepeated(planner, ids, id, sends);
}

/** Returns the reason if restarting an invocation together with the others would repeat work, otherwise undefined. */
function* whyRepeated(
  { tables, isRemote }: Planner,
  ids: ReadonlySet<string>,
  id: string,
  sends: Sends | undefined,
): Work<string | undefined> {
  const restart = restartOf(tables, id);
  if (restart !== undefined) return `it was already restarted as ${restart}`;
  if (tables.invocations.get(id)?.target.kind === "run") return undefined;
  // `ids` has only this partition's invocations. A remote caller with the same kind of outcome may be selected too.
  const outcomeOf = (each: string): unknown => tables.invocations.get(each)?.result?.kind;
  const mayBeSelected = (each: string): boolean =>
    isRemote?.(each) === true && outcomeOf(each) === outcomeOf(id);
  const isDoneAgain = (each: string): boolean =>
    ids.has(each) || restartOf(tables, each) !== undefined || mayBeSelected(each);
  const caller = yield* findCaller(tables, id, sends, isDoneAgain);
  if (caller === undefined) return undefined;
  const callersRestart = restartOf(tables, caller);
  if (callersRestart === undefined && !ids.has(caller))
    return `a restart of its upstream caller ${caller} in another partition repeats this call: to restart it alone, pass its id`;
  const does =
    callersRestart === undefined
      ? "is also being restarted and will repeat this call"
      : `was already restarted as ${callersRestart}`;
  const reason = `its upstream caller ${caller} ${does}`;
  if (sends !== undefined || tables.invocations.get(id)?.idempotencyKey === undefined) return reason;
  return `${reason}. A call with the same idempotency key returns the old outcome until this invocation is purged`;
}

/** Finds the nearest upstream caller that matches. With `sends`, the search ends at a one-way send. */
function* findCaller(
  tables: Tables,
  id: string,
  sends: Sends | undefined,
  isFound: (id: string) => boolean,
): Work<string | undefined> {
  const seen = new Set([id]);
  for (const each of seen) {
    yield ROW_COST;
    const row = tables.invocations.get(each);
    const [caller] = row === undefined ? [] : callerOf(tables, row);
    if (caller === undefined || (sends !== undefined && (yield* sends.has(caller, each)))) break;
    if (caller !== id && isFound(caller)) return caller;
    seen.add(caller);
  }
  return undefined;
}

/** Returns true for a workflow that another invocation in the set has called. */
function isJoined(tables: Tables, ids: ReadonlySet<string>, id: string): boolean {
  if (tables.invocations.get(id)?.target.kind !== "run") return false;
  return (
    search(
      tables,
      id,
      (row) => callerOf(tables, row),
      (each) => ids.has(each),
    ) !== undefined
  );
}

/** Returns the newest invocation that replaced this one in a restart. */
export function restartOf(tables: Tables, id: string): string | undefined {
  const row = tables.invocations.get(id);
  return row === undefined ? undefined : restartOfRow(row);
}

/** Returns the invocation that called or sent this one. For a restart, this is the caller of the original invocation. */
function callerOf(tables: Tables, row: Readonly<Invocation>): readonly string[] {
  let first: Readonly<Invocation> | undefined = row;
  while (first?.source.kind === "restart") first = tables.invocations.get(first.source.id);
  return first?.source.kind === "invocation" ? [first.source.id] : [];
}

// -- cancelling and killing ------------------------------------------------------------------------------------------

/** Returns the callers from which a cancellation or kill propagates to an invocation. */
type Above = (row: Readonly<Invocation>) => readonly string[];

/**
 * Finds the invocations to which the action propagates from other invocations in the set, and maps each one to its topmost
 * caller in the set. In a cycle of calls, one invocation is treated as the topmost.
 */
async function reachedThrough(
  ids: ReadonlySet<string>,
  { engine: { tables }, action, pause }: PlanOptions,
): Promise<ReadonlyMap<string, string>> {
  const reached = new Map<string, string>();
  if (action !== "cancel" && action !== "kill") return reached;
  // A kill also reaches invocations that a handler using Restate's SDK started with a send.
  const above: Above =
    action === "cancel" ? callers : (row) => [...callers(row), ...sendersOfRestate(tables, row)];
  const below: string[] = [];
  const tops = new Set<string>();
  for (const id of ids) {
    await pause();
    if (search(tables, id, above, (each) => ids.has(each)) === undefined) tops.add(id);
    else below.push(id);
  }
  for (const id of below) {
    await pause();
    const found = search(tables, id, above, (each) => tops.has(each) || reached.has(each));
    if (found === undefined) tops.add(id);
    else reached.set(id, reached.get(found) ?? found);
  }
  return reached;
}

function callers({ waiters }: Readonly<Invocation>): readonly string[] {
  return waiters.filter(({ kind }) => kind === "call").map(({ id }) => id);
}

function sendersOfRestate(tables: Tables, { source }: Readonly<Invocation>): readonly string[] {
  const sender = source.kind === "invocation" ? tables.invocations.get(source.id) : undefined;
  return sender === undefined || sender.status === "completed" || !usesRestateSdk(sender) ? [] : [sender.id];
}

/** Finds the nearest caller that matches. */
function search(
  tables: Tables,
  id: string,
  above: Above,
  isFound: (id: string) => boolean,
): string | undefined {
  const seen = new Set([id]);
  for (const each of seen) {
    const row = tables.invocations.get(each);
    for (const next of row === undefined ? [] : above(row)) {
      if (next !== id && isFound(next)) return next;
      seen.add(next);
    }
  }
  return undefined;
}
