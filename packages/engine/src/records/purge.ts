/** Removes a completed invocation, or only its journal, at an operator's request. */
import type { ApplyOutcome } from "../effect.ts";
import type { ActionRecords } from "../log-record.ts";
import { removeJournal } from "../rules/calls/restate-kill.ts";
import type { ApplyContext } from "../rules/core/apply-context.ts";
import { rejectNotFound, rejectRecord } from "../rules/core/rejections.ts";
import { removeCompleted } from "../rules/lifecycle/completion.ts";
import type { Tables } from "../tables/tables.ts";

export function purgeInvocation(context: ApplyContext, record: ActionRecords["purge"]): ApplyOutcome {
  const outcome = previewPurge(context.tables, record);
  const known = context.tables.invocations.get(record.id);
  if (!outcome.ok || known === undefined) return outcome;
  if (record.journalOnly) removeJournal(context, record.id);
  else removeCompleted(context, known);
  return outcome;
}

export function previewPurge(tables: Tables, { id }: ActionRecords["purge"]): ApplyOutcome {
  const known = tables.invocations.get(id);
  if (known === undefined) return rejectNotFound(id);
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
