/**
 * Finishes the deadlock searches that did not fit in the record of their call. The call waits normally in the meantime. A
 * cycle persists until it is broken, so a later search still finds it. Searches run one at a time to bound their memory.
 */
import type { Failure } from "@holdfast/protocol";

import type { Tables } from "../../tables/tables.ts";
import type { DeadlockSearchRow, NewWait } from "../../task-rows.ts";
import {
  advanceWaitSearch,
  isWaitChainIntact,
  newWaitSearch,
  usesHoldfastSdk,
  waitTargets,
} from "../calls/wait-chain-search.ts";
import { removeWaiter } from "../calls/waiters.ts";
import type { ApplyContext } from "../core/apply-context.ts";
import { isDeliveryTask } from "../core/deferred-tasks.ts";
import { scheduleSlice, spendBudget } from "../core/work-budget.ts";
import { deliverResult } from "../journal/result-delivery.ts";
import { completeInvocation } from "./completion.ts";
import { deadlockFailure } from "./deadlock.ts";
import { releaseFirstCancelled } from "./release-cancelled-call.ts";

export function continueDeadlockSearches(context: ApplyContext): void {
  const { deadlocks } = context.tables;
  while (deadlocks.hasSearches && context.budget > 0) {
    if (continueSearch(context, deadlocks.editFirst())) deadlocks.removeFirst();
    spendBudget(context);
  }
  if (deadlocks.hasSearches) scheduleSlice(context, "deadlock", "");
}

/** Returns true if the search has ended. */
function continueSearch(context: ApplyContext, row: DeadlockSearchRow): boolean {
  const { tables } = context;
  if (!isWaiting(tables, row)) return true;
  row.search ??= newWaitSearch(row.target, row.caller, !usesHoldfastSdk(tables.invocations.get(row.caller)));
  const chain = advanceWaitSearch(tables, row.search, context, (each) => waitTargets(tables, each));
  if (typeof chain === "string") return chain === "none";
  if (!isWaitChainIntact(tables, chain) || releaseFirstCancelled(context, chain)) {
    // A wait of the chain has ended. Start again, because there may be another chain.
    delete row.search;
    return false;
  }
  failWait(context, row, deadlockFailure(tables.invocations, chain, row.kind));
  return true;
}

/** Fails a wait whose target belongs to this partition. A queued target that the call has created fails too. */
export function failWait(context: ApplyContext, wait: NewWait, failure: Failure): void {
  const { kind, caller, completionId } = wait;
  const result = { kind: "failure", failure } as const;
  const target = context.tables.invocations.edit(wait.target);
  if (wait.isCreated && target.status === "queued") completeInvocation(context, target, result);
  else {
    removeWaiter(target.waiters, caller, completionId);
    deliverResult(context, { kind, subject: caller, source: target.id, number: completionId }, result);
  }
}

function isWaiting({ invocations, tasks }: Tables, { caller, completionId, kind, target }: NewWait): boolean {
  const operation = invocations.get(caller)?.open.get(completionId);
  if (operation?.kind !== kind || operation.detail !== target) return false;
  return !tasks.of(caller).some(({ task }) => isDeliveryTask(task) && task.number === completionId);
}
