/** Ends one wait of a cycle that spans partitions. The server finds the cycle, and the partition of the wait's target applies this. */
import type { ApplyOutcome } from "../effect.ts";
import type { BreakDeadlockRecord } from "../log-record.ts";
import { blockerIds } from "../rules/calls/wait-chain-search.ts";
import { isAwaitedHere } from "../rules/calls/waiters.ts";
import type { ApplyContext } from "../rules/core/apply-context.ts";
import { NO_OP_RESULT } from "../rules/core/rejections.ts";
import { failDeadlock } from "../rules/lifecycle/deadlock.ts";
import { detachCancelledCall } from "../rules/lifecycle/detach-cancelled-call.ts";

/** A repeated or outdated record changes nothing, because the target has lost its waiter or its own wait. */
export function breakDeadlock(
  context: ApplyContext,
  { wait, next, failure }: BreakDeadlockRecord,
): ApplyOutcome {
  const { tables } = context;
  const target = tables.invocations.get(wait.target);
  if (target === undefined || !isAwaitedHere(tables, wait) || !blockerIds(tables, target).includes(next))
    return NO_OP_RESULT;
  if (failure === undefined)
    detachCancelledCall(context, { subject: target.id, source: wait.caller, number: wait.completionId });
  else failDeadlock(context, wait, failure);
  return { ok: true };
}
