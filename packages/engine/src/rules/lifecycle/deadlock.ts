/**
 * Detects deadlocks. A call or attach that would close a cycle fails with a message that lists the cycle, instead of
 * blocking every invocation in the cycle.
 */
import type { Failure } from "@holdfast/protocol";

import { must } from "../../assert.ts";
import type { DeadlockSearchRow, DeadlockCandidate } from "../../deferred-task-rows.ts";
import type { Invocation } from "../../rows.ts";
import { DEADLOCK_MESSAGE_NAMES_MAX, type ApplySettings } from "../../settings.ts";
import type { Tables } from "../../tables/tables.ts";
import {
  advanceWaitSearch,
  findWaitChain,
  isWaitChainIntact,
  needsLock,
  newWaitSearch,
  searchWaitsForward,
  usesHoldfastSdk,
  blockerIds,
} from "../calls/wait-chain-search.ts";
import { removeCallWaiter } from "../calls/waiters.ts";
import type { ApplyContext } from "../core/apply-context.ts";
import { isResultDeliveryTask } from "../core/deferred-tasks.ts";
import { failureOfCode } from "../core/rejections.ts";
import { oneWaySendText } from "../core/versioned-error-texts.ts";
import { scheduleWorkSlice, spendWorkBudget } from "../core/work-budget.ts";
import { deliverResult } from "../journal/result-delivery.ts";
import {
  isAnyWaitingForSlot,
  isBucketFull,
  heldSlotBuckets,
  waitsForHeldSlot,
} from "../limits/limit-buckets.ts";
import { isSlotAwaited } from "../limits/partition-permits.ts";
import { completeInvocation } from "./completion.ts";
import { breakCancelledWait } from "./detach-cancelled-call.ts";

/**
 * Returns a failure if waiting for `target` would make `caller` wait for itself, through any number of calls, attaches and
 * locks. A cycle that consists only of Restate SDK handlers is allowed, for two reasons. Restate itself lets such handlers
 * wait, and their code would mistake a failure with code 409 for a cancellation.
 *
 * A cycle through a cancelled call is not a deadlock. That call is released instead.
 *
 * A search that exceeds the record's budget returns no failure, and continues in `continueDeadlockSearches`.
 */
export function findDeadlock(
  context: ApplyContext,
  caller: Readonly<Invocation>,
  target: Readonly<Invocation>,
  wait: Omit<DeadlockCandidate, "caller" | "target">,
): Failure | undefined {
  const { tables } = context;
  context.watcher?.awaited?.(target);
  const query = { from: target, to: caller.id, mustPassOurs: !usesHoldfastSdk(caller) };
  let chain = findWaitChain(context, query);
  while (typeof chain !== "string" && breakCancelledWait(context, chain))
    chain = spendWorkBudget(context) ? findWaitChain(context, query) : "unfinished";
  if (chain === "none") return undefined;
  if (chain !== "unfinished") return deadlockFailure(tables.invocations, chain, wait.kind, tables.settings);
  if (!tables.deadlocks.hasSearches) scheduleWorkSlice(context, "deadlock", "");
  tables.deadlocks.enqueue({ ...wait, caller: caller.id, target: target.id });
  return undefined;
}

type Member = Pick<Invocation, "id" | "target" | "status">;
type Members = { get(id: string): Member | undefined };

/** `chain` leads from the target to the caller. `settings` select the wording. */
export function deadlockFailure(
  members: Members,
  chain: readonly string[],
  kind: DeadlockCandidate["kind"],
  settings: Pick<ApplySettings, "edition">,
): Failure {
  const target = must(members.get(chain[0] ?? ""), "deadlock target");
  const verb = kind === "call" ? "calls" : "attaches to";
  const message = `Deadlock: ${describeChain(members, chain, target, verb, oneWaySendText(settings))}`;
  return failureOfCode(409, "deadlock", message);
}

/**
 * Returns true if the invocation `id` is `caller`, or is waiting for `caller` directly or indirectly. The answer cannot be
 * deferred, so only `DEADLOCK_SEARCH_MAX` bounds a search that is large in both directions.
 */
export function isBlockedBy(context: ApplyContext, id: string, caller: string): boolean {
  const from = context.tables.invocations.get(id);
  if (from === undefined) return false;
  const query = { from, to: caller, mustPassOurs: false };
  const chain = findWaitChain(context, query);
  if (chain !== "unfinished") return chain !== "none";
  return searchWaitsForward(context.tables, query, { budget: Number.POSITIVE_INFINITY }) !== "none";
}

/** The number of invocations that searches may still visit. Each search decrements it. */
export type WaitSearchBudget = { invocations: number };

/**
 * Returns true if `row` holds a concurrency slot and is waiting, directly or indirectly, for an invocation that needs that
 * slot. This is not a deadlock, because suspending releases the slot. `budget` bounds the number of invocations visited,
 * because this check runs repeatedly and an invocation can wait for ten thousand others.
 */
export function isSlotDeadlocked(
  tables: Tables,
  row: Readonly<Invocation>,
  budget: WaitSearchBudget,
): boolean {
  // A chain of waits cannot be followed into other partitions, so any call may be the one that needs a shared slot.
  if (isSlotAwaited(tables, row.extras?.handlerBucket))
    for (const { kind } of row.open.values()) if (kind === "call" || kind === "attach") return true;
  if (budget.invocations <= 0 || !heldSlotBuckets(row).some((bucket) => isBucketFull(tables, bucket)))
    return false;
  const seen = new Set<string>([row.id]);
  const frontier = blockerIds(tables, row);
  for (let id = frontier.pop(); id !== undefined && budget.invocations > 0; id = frontier.pop()) {
    if (seen.has(id)) continue;
    seen.add(id);
    budget.invocations -= 1;
    const awaited = tables.invocations.get(id);
    if (awaited === undefined) continue;
    if (awaited.status === "ready" && waitsForHeldSlot(tables, awaited, row)) return true;
    for (const next of blockerIds(tables, awaited).slice(-budget.invocations - 1)) frontier.push(next);
  }
  return false;
}

function describeChain(
  members: Members,
  chain: readonly string[],
  target: Member,
  verb: string,
  send: string,
): string {
  const nameOf = (id: string): string => describe(must(members.get(id), "deadlock chain"));
  const [first = "", second = ""] = chain.slice(0, 2).map(nameOf);
  if (chain.length === 1) return `${first} ${verb} itself`;
  const isLock = needsLock(target);
  const requested = isLock ? `${target.target.service}/${target.target.key}` : first;
  if (isLock && chain.length === 2) {
    return `${second} ${verb} an exclusive handler of ${requested}, whose lock it holds itself. Use ${send}, a shared handler, or a plain function`;
  }
  const links = shorten(chain.slice(1), nameOf).join(", which waits for ");
  return `${requested} ${isLock ? "is held by" : "waits for"} ${links}, which now ${verb} ${requested}. Use ${send} for one of these calls`;
}

function describe(row: Member): string {
  const { service, key, handler } = row.target;
  return `${service}${key === "" ? "" : `/${key}`}/${handler} (${row.id})`;
}

/** Shortens a long chain to its two ends. */
function shorten(ids: readonly string[], nameOf: (id: string) => string): readonly string[] {
  if (ids.length <= DEADLOCK_MESSAGE_NAMES_MAX) return ids.map(nameOf);
  const half = Math.floor(DEADLOCK_MESSAGE_NAMES_MAX / 2);
  const left = ids.length - 2 * half;
  return [...ids.slice(0, half).map(nameOf), `${left} more`, ...ids.slice(-half).map(nameOf)];
}

// Finishes the deadlock searches that did not fit in the record of their call. The call waits normally in the meantime. A
// cycle persists until it is broken, so a later search still finds it. Searches run one at a time to bound their memory.

export function continueDeadlockSearches(context: ApplyContext): void {
  const { deadlocks } = context.tables;
  while (deadlocks.hasSearches && context.budget > 0) {
    if (continueSearch(context, deadlocks.editFirst())) deadlocks.removeFirst();
    spendWorkBudget(context);
  }
  if (deadlocks.hasSearches) scheduleWorkSlice(context, "deadlock", "");
}

/** Returns true if the search has ended. */
function continueSearch(context: ApplyContext, row: DeadlockSearchRow): boolean {
  const { tables } = context;
  if (!isWaiting(tables, row)) return true;
  row.search ??= newWaitSearch(row.target, row.caller, !usesHoldfastSdk(tables.invocations.get(row.caller)));
  const chain = advanceWaitSearch(tables, row.search, context, (each) => blockerIds(tables, each));
  if (typeof chain === "string") return chain === "none";
  if (!isWaitChainIntact(tables, chain) || breakCancelledWait(context, chain)) {
    // A wait of the chain has ended. Start again, because there may be another chain.
    delete row.search;
    return false;
  }
  failDeadlock(context, row, deadlockFailure(tables.invocations, chain, row.kind, tables.settings));
  return true;
}

/** Fails a wait whose target belongs to this partition. A queued target that the call has created fails too. */
export function failDeadlock(context: ApplyContext, wait: DeadlockCandidate, failure: Failure): void {
  const { kind, caller, completionId } = wait;
  const result = { kind: "failure", failure } as const;
  const target = context.tables.invocations.edit(wait.target);
  if (wait.isCreated && target.status === "queued") completeInvocation(context, target, result);
  else {
    removeCallWaiter(target.waiters, caller, completionId);
    deliverResult(context, { kind, subject: caller, source: target.id, number: completionId }, result);
  }
}

function isWaiting(
  { invocations, tasks }: Tables,
  { caller, completionId, kind, target }: DeadlockCandidate,
): boolean {
  const operation = invocations.get(caller)?.open.get(completionId);
  if (operation?.kind !== kind || operation.detail !== target) return false;
  return !tasks.of(caller).some(({ task }) => isResultDeliveryTask(task) && task.number === completionId);
}

/** Returns true if another invocation may be waiting for a concurrency slot that this invocation holds. */
export function isSlotNeeded(tables: Tables, row: Readonly<Invocation>): boolean {
  if (!row.hasSlot || !isAnyWaitingForSlot(tables)) return false;
  if (isSlotAwaited(tables, row.extras?.handlerBucket)) return true;
  return heldSlotBuckets(row).some((bucket) => isBucketFull(tables, bucket));
}
