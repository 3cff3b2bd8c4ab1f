/** Ends one wait of a cycle that spans partitions. The server finds the cycle, and the partition of the wait's target applies this. */
import type { Outcome } from "../effect.ts";
import type { BreakDeadlockRecord } from "../record.ts";
import { failWait } from "../rules/deadlock-slices.ts";
import type { Fold } from "../rules/fold.ts";
import { releaseCall } from "../rules/release-call.ts";
import { waitsFor } from "../rules/wait-search.ts";
import { hasWaiter } from "../rules/waiters.ts";

/** A repeated or outdated record changes nothing, because the target has lost its waiter or its own wait. */
export function breakDeadlock(fold: Fold, { wait, next, failure }: BreakDeadlockRecord): Outcome {
  const { tables } = fold;
  const target = tables.invocations.get(wait.target);
  if (target === undefined || !hasWaiter(tables, wait) || !waitsFor(tables, target).includes(next))
    return { ok: true, detail: { unchanged: true } };
  if (failure === undefined)
    releaseCall(fold, { subject: target.id, source: wait.caller, number: wait.completionId });
  else failWait(fold, wait, failure);
  return { ok: true };
}
