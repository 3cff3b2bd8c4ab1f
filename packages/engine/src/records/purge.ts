/** Removes a completed invocation, or only its journal, at an operator's request. */
import type { Outcome } from "../effect.ts";
import type { ActionRecords } from "../record.ts";
import { forgetInvocation } from "../rules/completion.ts";
import type { Fold } from "../rules/fold.ts";
import { notFound } from "../rules/refusals.ts";
import { removeJournal } from "../rules/restate-kill.ts";
import type { Tables } from "../tables/tables.ts";

export function purgeInvocation(fold: Fold, record: ActionRecords["purge"]): Outcome {
  const outcome = previewPurge(fold.tables, record);
  const known = fold.tables.invocations.get(record.id);
  if (!outcome.ok || known === undefined) return outcome;
  if (record.journalOnly) removeJournal(fold, record.id);
  else forgetInvocation(fold, known);
  return outcome;
}

export function previewPurge(tables: Tables, { id }: ActionRecords["purge"]): Outcome {
  const known = tables.invocations.get(id);
  if (known === undefined) return notFound(id);
  if (known.status !== "completed") {
    return {
      ok: false,
      code: "invocation-not-completed",
      message: `The invocation ${id} is ${known.status}`,
    };
  }
  if (tables.restarts.isCopying(id)) {
    return {
      ok: false,
      code: "invocation-not-completed",
      message: `The invocation ${id} is being restarted: retry when its journal has been copied`,
    };
  }
  return { ok: true };
}
