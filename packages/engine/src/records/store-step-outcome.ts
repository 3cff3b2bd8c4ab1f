/**
 * Stores an operator's statement of what a command of a completed invocation really did. The server checks the command's type,
 * because that requires reading the journal.
 */
import { encodeBase64 } from "@holdfast/protocol";

import type { ApplyOutcome } from "../effect.ts";
import type { ActionRecords } from "../log-record.ts";
import type { Invocation, OperatorOutcome } from "../rows.ts";
import { setExtras, type ApplyContext } from "../rules/core/apply-context.ts";
import { rejectNotFound, rejectRecord, UNCHANGED } from "../rules/core/rejections.ts";
import { isAbortedRestart, findSuccessorId } from "../rules/restarts/restart-identity.ts";
import type { Tables } from "../tables/tables.ts";

type OutcomeRecord = ActionRecords["record-outcome"];

export function storeStepOutcome(context: ApplyContext, record: OutcomeRecord): ApplyOutcome {
  const outcome = previewStepOutcome(context.tables, record);
  if (!outcome.ok || outcome.detail?.unchanged === true) return outcome;
  const row = context.tables.invocations.edit(record.id);
  const { outcomes = [], outcomesVersion = 0 } = row.extras ?? {};
  setExtras(row, {
    outcomes: [...outcomes.filter(({ command }) => command !== record.command), storedForm(record)],
    outcomesVersion: outcomesVersion + 1,
  });
  return outcome;
}

export function previewStepOutcome(tables: Tables, record: OutcomeRecord): ApplyOutcome {
  const known = tables.invocations.get(record.id);
  if (known === undefined) return rejectNotFound(record.id);
  const rejection = checkAcceptsOutcomes(tables, known);
  if (rejection !== undefined) return rejection;
  if (record.command === 0 || record.command >= known.commandCount)
    return notRecordable(`Command ${record.command} of ${known.id} is not a step`);
  const earlier = known.extras?.outcomes?.find(({ command }) => command === record.command);
  const isSame = earlier?.outcome === record.outcome && earlier.value === storedForm(record).value;
  return isSame ? UNCHANGED : { ok: true };
}

/** Returns the rejection if the invocation accepts no outcome for any command. */
export function checkAcceptsOutcomes(
  tables: Tables,
  known: Readonly<Invocation>,
): (ApplyOutcome & { readonly ok: false }) | undefined {
  const { id, status, source } = known;
  if (status !== "completed") {
    const message = `The invocation ${id} is ${status}: outcomes can be recorded only after it has completed`;
    return rejectRecord("invocation-not-completed", message);
  }
  if (isAbortedRestart(known))
    return notRecordable(`The restart ${id} did not run: record the outcome on ${source.id} instead`);
  const successor = findSuccessorId(tables, known);
  if (successor !== undefined)
    return notRecordable(`${id} was already restarted: record the outcome on ${successor} instead`);
  if (known.journalLength > 0) return undefined;
  return rejectRecord("journal-gone", `The journal of ${id} has been removed`);
}

function storedForm({ command, outcome, result }: OutcomeRecord): OperatorOutcome {
  return outcome === "done" && result.kind === "value"
    ? { command, outcome, value: encodeBase64(result.value) }
    : { command, outcome };
}

function notRecordable(message: string): ApplyOutcome & { readonly ok: false } {
  return rejectRecord("outcome-not-recordable", message);
}
