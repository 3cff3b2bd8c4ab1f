/**
 * Finishes the deadlock searches that did not fit in the record of their call. The call waits normally in the meantime. A
 * cycle persists until it is broken, so a later search still finds it. Searches run one at a time to bound their memory.
 */
import type { Failure } from "@holdfast/protocol";

import type { Tables } from "../tables/tables.ts";
import type { DeadlockSearchRow, NewWait } from "../task-rows.ts";
import { completeInvocation } from "./completion.ts";
import { deadlockFailure } from "./deadlock.ts";
import { deliverResult } from "./deliveries.ts";
import type { Fold } from "./fold.ts";
import { releaseFirstCancelled } from "./release-call.ts";
import { continueLater, spend } from "./slices.ts";
import { isDelivery } from "./tasks.ts";
import { advance, isIntact, newSearch, usesHoldfastSdk, waitsFor } from "./wait-search.ts";
import { removeWaiter } from "./waiters.ts";

export function continueDeadlockSearches(fold: Fold): void {
  const { deadlocks } = fold.tables;
  while (deadlocks.hasSearches && fold.budget > 0) {
    if (continueSearch(fold, deadlocks.editFirst())) deadlocks.removeFirst();
    spend(fold);
  }
  if (deadlocks.hasSearches) continueLater(fold, "deadlock", "");
}

/** Returns true if the search has ended. */
function continueSearch(fold: Fold, row: DeadlockSearchRow): boolean {
  const { tables } = fold;
  if (!isWaiting(tables, row)) return true;
  row.search ??= newSearch(row.target, row.caller, !usesHoldfastSdk(tables.invocations.get(row.caller)));
  const chain = advance(tables, row.search, fold, (each) => waitsFor(tables, each));
  if (typeof chain === "string") return chain === "none";
  if (!isIntact(tables, chain) || releaseFirstCancelled(fold, chain)) {
    // A wait of the chain has ended. Start again, because there may be another chain.
    delete row.search;
    return false;
  }
  failWait(fold, row, deadlockFailure(tables.invocations, chain, row.kind));
  return true;
}

/** Fails a wait whose target belongs to this partition. A queued target that the call has created fails too. */
export function failWait(fold: Fold, wait: NewWait, failure: Failure): void {
  const { kind, caller, completionId } = wait;
  const result = { kind: "failure", failure } as const;
  const target = fold.tables.invocations.edit(wait.target);
  if (wait.isCreated && target.status === "queued") completeInvocation(fold, target, result);
  else {
    removeWaiter(target.waiters, caller, completionId);
    deliverResult(fold, { kind, subject: caller, source: target.id, number: completionId }, result);
  }
}

function isWaiting({ invocations, tasks }: Tables, { caller, completionId, kind, target }: NewWait): boolean {
  const operation = invocations.get(caller)?.open.get(completionId);
  if (operation?.kind !== kind || operation.detail !== target) return false;
  return !tasks.of(caller).some(({ task }) => isDelivery(task) && task.number === completionId);
}
