/**
 * Detects deadlocks. A call or attach that would close a cycle fails with a message that lists the cycle, instead of
 * blocking every invocation in the cycle. An invocation counts as waiting for every in-flight invocation that it has called
 * or attached to, because the engine cannot know whether the handler awaits the result.
 */
import type { Failure } from "@holdfast/protocol";

import { must } from "../assert.ts";
import { DEADLOCK_NAMES_MAX, DEADLOCK_SEARCH_MAX } from "../limits.ts";
import { type Invocation } from "../rows.ts";
import { objectKeyOf, type Tables } from "../tables/tables.ts";
import { waitsForSlotOf } from "./limit-buckets.ts";
import { usesRestateSdk } from "./restate.ts";

/**
 * Returns a failure if waiting for `target` would make `caller` wait for itself, through any number of calls, attaches and
 * locks. A cycle that consists only of Restate SDK handlers is allowed, for two reasons. Restate itself lets such handlers
 * wait, and their code would mistake a failure with code 409 for a cancellation.
 */
export function findDeadlock(
  tables: Tables,
  caller: Readonly<Invocation>,
  target: Readonly<Invocation>,
  verb: "calls" | "attaches to",
): Failure | undefined {
  const chain = findChain(tables, caller.id, target, !usesHoldfastSdk(caller));
  if (chain === undefined) return undefined;
  const message = `Deadlock: ${describeChain(tables, chain, target, verb)}`;
  return { code: 409, message, metadata: [["holdfast.code", "deadlock"]] };
}

/**
 * Returns true if the handler uses the Holdfast SDK. The SDK is unknown before the first attempt, but the handler cannot be
 * waiting for anything then, so false is safe.
 */
function usesHoldfastSdk(row: Readonly<Invocation>): boolean {
  return row.attempt > 0 && !usesRestateSdk(row);
}

/** Returns true if the invocation `id` is `caller`, or is waiting for `caller` directly or indirectly. */
export function isBlockedBy(tables: Tables, id: string, caller: string): boolean {
  const row = tables.invocations.get(id);
  return row !== undefined && findChain(tables, caller, row) !== undefined;
}

/** A search node. `isPastOurs` is true if the path to the node includes a Holdfast SDK invocation. */
type Step = { readonly id: string; readonly isPastOurs: boolean; readonly from: Step | undefined };

/**
 * Returns the chain of waits from the target to the caller, if there is one. With `mustPassOurs`, the chain must include a
 * Holdfast SDK invocation.
 */
function findChain(
  tables: Tables,
  caller: string,
  target: Readonly<Invocation>,
  mustPassOurs = false,
): string[] | undefined {
  // Each invocation is visited at most twice: once on a path that includes a Holdfast SDK invocation, and once on a path
  // that does not.
  const seen = { any: new Set<string>(), pastOurs: new Set<string>() };
  const frontier: Step[] = [];
  const reach = (id: string, from: Step | undefined): void => {
    const row = tables.invocations.get(id);
    const isPastOurs =
      from?.isPastOurs === true || !mustPassOurs || (row !== undefined && usesHoldfastSdk(row));
    const known = isPastOurs ? seen.pastOurs : seen.any;
    if (known.has(id)) return;
    known.add(id);
    frontier.push({ id, isPastOurs, from });
  };
  reach(target.id, undefined);
  for (let step = frontier.pop(); step !== undefined; step = frontier.pop()) {
    if (step.id === caller && step.isPastOurs) return chainTo(step);
    if (Math.max(seen.any.size, seen.pastOurs.size) > DEADLOCK_SEARCH_MAX) return undefined;
    const row = tables.invocations.get(step.id);
    if (row === undefined || step.id === caller) continue;
    for (const id of waitsFor(tables, row)) reach(id, step);
  }
  return undefined;
}

/** The number of invocations that searches may still visit. Each search decrements it. */
export type SearchBudget = { invocations: number };

/**
 * Returns true if `row` holds a concurrency slot and is waiting, directly or indirectly, for an invocation that needs that
 * slot. This is not a deadlock, because suspending releases the slot. `budget` bounds the number of invocations visited,
 * because this check runs repeatedly and an invocation can wait for ten thousand others.
 */
export function occupiesAwaitedSlot(
  tables: Tables,
  row: Readonly<Invocation>,
  budget: SearchBudget,
): boolean {
  const seen = new Set<string>([row.id]);
  const frontier = waitsFor(tables, row);
  for (let id = frontier.pop(); id !== undefined && budget.invocations > 0; id = frontier.pop()) {
    if (seen.has(id)) continue;
    seen.add(id);
    budget.invocations -= 1;
    const awaited = tables.invocations.get(id);
    if (awaited === undefined) continue;
    if (awaited.status === "ready" && waitsForSlotOf(tables, awaited, row)) return true;
    for (const next of waitsFor(tables, awaited)) frontier.push(next);
  }
  return false;
}

/**
 * Returns the invocations that `row` is waiting for: the holder of the lock that it needs, or the invocations that it called
 * or attached to.
 */
function waitsFor(tables: Tables, row: Readonly<Invocation>): string[] {
  if (needsLock(row)) {
    const holder = tables.objects.get(objectKeyOf(row.target))?.holder;
    return holder === undefined ? [] : [holder];
  }
  const targets: string[] = [];
  for (const operation of row.open.values()) {
    if (operation.kind === "call" || operation.kind === "attach") targets.push(operation.detail);
  }
  return targets;
}

/**
 * Returns true if the invocation needs its object's lock. This includes a scheduled invocation. If the lock holder is
 * waiting for a scheduled invocation, the lock will still be held when that invocation becomes due.
 */
function needsLock({ status, target }: Readonly<Invocation>): boolean {
  return target.kind === "exclusive" && (status === "queued" || status === "scheduled");
}

function chainTo(last: Step): string[] {
  const ids: string[] = [];
  for (let step: Step | undefined = last; step !== undefined; step = step.from) ids.push(step.id);
  return ids.reverse();
}

function describeChain(
  tables: Tables,
  chain: readonly string[],
  target: Readonly<Invocation>,
  verb: string,
): string {
  const names = chain.map((id) => describe(must(tables.invocations.get(id), "deadlock chain")));
  const [first = "", second = ""] = names;
  if (chain.length === 1) return `${first} ${verb} itself`;
  const isLock = needsLock(target);
  const wanted = isLock ? `${target.target.service}/${target.target.key}` : first;
  if (isLock && chain.length === 2) {
    return `${second} ${verb} an exclusive handler of ${wanted}, whose lock it holds itself. Use ctx.send, a shared handler, or a plain function`;
  }
  const links = shorten(names.slice(1)).join(", which waits for ");
  return `${wanted} ${isLock ? "is held by" : "waits for"} ${links}, which now ${verb} ${wanted}. Use ctx.send for one of these calls`;
}

function describe(row: Readonly<Invocation>): string {
  const { service, key, handler } = row.target;
  return `${service}${key === "" ? "" : `/${key}`}/${handler} (${row.id})`;
}

/** Shortens a long chain to its two ends. */
function shorten(names: readonly string[]): readonly string[] {
  if (names.length <= DEADLOCK_NAMES_MAX) return names;
  const half = Math.floor(DEADLOCK_NAMES_MAX / 2);
  const left = names.length - 2 * half;
  return [...names.slice(0, half), `${left} more`, ...names.slice(-half)];
}
