/** Removes completed invocations or their journals: after their retention, to free space, or at an operator's request. */
import type { ApplyOutcome } from "../effect.ts";
import type { OperatorRecords, ExpireRecord } from "../log-record.ts";
import type { Invocation } from "../rows.ts";
import { removeJournal } from "../rules/calls/restate-kill.ts";
import type { ApplyContext } from "../rules/core/apply-context.ts";
import { rejectNoSuchCall, rejectRecord } from "../rules/core/rejections.ts";
import { recordTimePlus } from "../rules/core/timers.ts";
import { removeCompletedInvocation } from "../rules/lifecycle/completion.ts";
import { holdsIdempotencyKey, releaseFailureKey } from "../rules/restarts/failure-retention.ts";
import { inFlightContinuation } from "../rules/restarts/restart-chain.ts";
import { withFailureReceived } from "../rules/restarts/unhandled-failures.ts";
import { FORWARDING_CALL_RETENTION_MS } from "../settings.ts";
import type { Tables } from "../tables/tables.ts";

export function expireInvocations(context: ApplyContext, record: ExpireRecord): ApplyOutcome {
  // Finding out whether a restart still needs an invocation would require a search of its call tree.
  if (context.tables.restarts.ids.length > 0)
    return rejectRecord("overloaded", "Retention is postponed while a restart is in progress");
  let removed = 0;
  for (const id of record.ids) {
    const row = context.tables.invocations.getOutline(id);
    if (row === undefined || row.status !== "completed") continue;
    if (expire(context, row, record.budget)) removed += 1;
  }
  return { ok: true, detail: { removed } };
}

/**
 * Removes an invocation, or only its journal. An invocation with an idempotency key or a workflow key is never removed
 * before its retention period has passed. If a restart continues an invocation, the invocation is kept
 * while that restart is in flight. A failure that stays restartable only releases its key.
 */
function expire(context: ApplyContext, known: Readonly<Invocation>, budget: boolean): boolean {
  if (!budget && known.nextRemovalAt > context.at) return false;
  const hasSuccessor = inFlightContinuation(context.tables, known) !== undefined;
  const row = hasSuccessor && known.keptUntil <= context.at ? extendRetention(context, known.id) : known;
  const { restartableUntil = 0 } = row.extras ?? {};
  if (!budget && restartableUntil > context.at) {
    const failure = context.tables.invocations.edit(row.id);
    if (!hasSuccessor) releaseFailureKey(failure);
    failure.nextRemovalAt = hasSuccessor ? Math.min(row.keptUntil, restartableUntil) : restartableUntil;
    return false;
  }
  const isNamed = holdsIdempotencyKey(row) || row.target.kind === "run";
  const isNeeded = (isNamed || hasSuccessor) && row.keptUntil > context.at;
  if (!isNeeded && (budget || row.keptUntil <= context.at)) {
    removeCompletedInvocation(context, row);
    return true;
  }
  if (row.journalLength === 0) {
    // An operator has purged the journal. If the row stayed due, every sweep would find it again.
    if (row.nextRemovalAt <= context.at && context.tables.hasBehavior("deferExpiryAfterPurge"))
      context.tables.invocations.edit(row.id).nextRemovalAt = row.keptUntil;
    return false;
  }
  removeJournal(context, row.id);
  context.tables.invocations.edit(row.id).nextRemovalAt = row.keptUntil;
  return true;
}

function extendRetention(context: ApplyContext, id: string): Readonly<Invocation> {
  const row = context.tables.invocations.edit(id);
  row.keptUntil = recordTimePlus(context, FORWARDING_CALL_RETENTION_MS);
  row.nextRemovalAt = row.keptUntil;
  return row;
}

export function purgeInvocation(context: ApplyContext, record: OperatorRecords["purge"]): ApplyOutcome {
  const outcome = previewPurge(context.tables, record);
  const known = context.tables.invocations.getOutline(record.id);
  if (!outcome.ok || known === undefined) return outcome;
  // An operator knows of the failure, and an erasure must not move its key into an incident.
  const row =
    known.extras?.isUnreceivedFailure === true ? withFailureReceived(context.tables, record.id) : known;
  if (record.journalOnly) removeJournal(context, record.id);
  else removeCompletedInvocation(context, row);
  return outcome;
}

export function previewPurge(tables: Tables, { id }: OperatorRecords["purge"]): ApplyOutcome {
  const known = tables.invocations.getOutline(id);
  if (known === undefined) return rejectNoSuchCall(id);
  if (known.status !== "completed") {
    return rejectRecord("invocation-not-completed", `The invocation ${id} is ${known.status}`);
  }
  if (tables.restarts.isCopying(id)) {
    return rejectRecord(
      "invocation-not-completed",
      `The invocation ${id} is being restarted: retry when its journal has been copied`,
    );
  }
  return { ok: true };
}
