/** Removes completed invocations when their retention has passed, or to free space. */
import type { Outcome } from "../effect.ts";
import { KEPT_FOR_HEIR_MS } from "../limits.ts";
import type { ExpireRecord } from "../record.ts";
import type { Invocation } from "../rows.ts";
import { forgetInvocation } from "../rules/completion.ts";
import { setExtras, type Fold } from "../rules/fold.ts";
import { heirOf } from "../rules/identity.ts";
import { removeJournal } from "../rules/restate-kill.ts";
import { timeAfter } from "../rules/timers.ts";

export function expireInvocations(fold: Fold, record: ExpireRecord): Outcome {
  // Finding out whether a restart still needs an invocation would require a search of its call tree.
  if (fold.tables.restarts.ids.length > 0)
    return {
      ok: false,
      code: "overloaded",
      message: "Retention is postponed while a restart is in progress",
    };
  let removed = 0;
  for (const id of record.ids) {
    const row = fold.tables.invocations.get(id);
    if (row === undefined || row.status !== "completed") continue;
    if (expire(fold, row, record.budget)) removed += 1;
  }
  return { ok: true, detail: { removed } };
}

/**
 * Removes an invocation, or only its journal. An invocation with an idempotency key or a workflow key is never removed
 * before its retention period has passed. If an invocation's awakeables are forwarded to its restart, the invocation is kept
 * while that restart is in flight. A failure that stays restartable only releases its key.
 */
function expire(fold: Fold, known: Readonly<Invocation>, budget: boolean): boolean {
  if (!budget && known.nextRemovalAt > fold.at) return false;
  const hasHeir = heirOf(fold.tables, known) !== undefined;
  const row = hasHeir && known.keptUntil <= fold.at ? keptLonger(fold, known.id) : known;
  const { restartableUntil = 0 } = row.extras ?? {};
  if (!budget && restartableUntil > fold.at) {
    const failure = fold.tables.invocations.edit(row.id);
    if (!hasHeir) setExtras(failure, { isKeyReleased: true });
    failure.nextRemovalAt = hasHeir ? Math.min(row.keptUntil, restartableUntil) : restartableUntil;
    return false;
  }
  const isNamed = row.idempotencyKey !== undefined || row.target.kind === "run";
  const isNeeded = (isNamed || hasHeir) && row.keptUntil > fold.at;
  if (!isNeeded && (budget || row.keptUntil <= fold.at)) {
    forgetInvocation(fold, row);
    return true;
  }
  if (row.journalLength === 0) {
    // An operator has purged the journal. If the row stayed due, every sweep would find it again.
    if (row.nextRemovalAt <= fold.at && fold.tables.hasBehavior("deferExpiryAfterPurge"))
      fold.tables.invocations.edit(row.id).nextRemovalAt = row.keptUntil;
    return false;
  }
  removeJournal(fold, row.id);
  fold.tables.invocations.edit(row.id).nextRemovalAt = row.keptUntil;
  return true;
}

function keptLonger(fold: Fold, id: string): Readonly<Invocation> {
  const row = fold.tables.invocations.edit(id);
  row.keptUntil = timeAfter(fold, KEPT_FOR_HEIR_MS);
  row.nextRemovalAt = row.keptUntil;
  return row;
}
