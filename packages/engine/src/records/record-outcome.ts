/**
 * Stores an operator's statement of what a command of a completed invocation really did. The server checks the command's type,
 * because that requires reading the journal.
 */
import { encodeBase64 } from "@holdfast/protocol";

import type { Outcome } from "../effect.ts";
import type { ActionRecords } from "../record.ts";
import type { Invocation, RecordedOutcome } from "../rows.ts";
import { setExtras, type Fold } from "../rules/fold.ts";
import { isAbortedRestart, successorOf } from "../rules/identity.ts";
import { notFound } from "../rules/refusals.ts";
import type { Tables } from "../tables/tables.ts";

type OutcomeRecord = ActionRecords["record-outcome"];

export function storeOutcome(fold: Fold, record: OutcomeRecord): Outcome {
  const outcome = previewStoreOutcome(fold.tables, record);
  if (!outcome.ok || outcome.detail?.unchanged === true) return outcome;
  const row = fold.tables.invocations.edit(record.id);
  const { outcomes = [], outcomesVersion = 0 } = row.extras ?? {};
  setExtras(row, {
    outcomes: [...outcomes.filter(({ command }) => command !== record.command), storedForm(record)],
    outcomesVersion: outcomesVersion + 1,
  });
  return outcome;
}

export function previewStoreOutcome(tables: Tables, record: OutcomeRecord): Outcome {
  const known = tables.invocations.get(record.id);
  if (known === undefined) return notFound(record.id);
  const refusal = refuseOutcomes(tables, known);
  if (refusal !== undefined) return refusal;
  if (record.command === 0 || record.command >= known.commandCount)
    return notRecordable(`Command ${record.command} of ${known.id} is not a step`);
  const earlier = known.extras?.outcomes?.find(({ command }) => command === record.command);
  const isSame = earlier?.outcome === record.outcome && earlier.value === storedForm(record).value;
  return isSame ? { ok: true, detail: { unchanged: true } } : { ok: true };
}

/** Returns the rejection if the invocation accepts no outcome for any command. */
export function refuseOutcomes(
  tables: Tables,
  known: Readonly<Invocation>,
): (Outcome & { readonly ok: false }) | undefined {
  const { id, status, source } = known;
  if (status !== "completed") {
    const message = `The invocation ${id} is ${status}: outcomes can be recorded only after it has completed`;
    return { ok: false, code: "invocation-not-completed", message };
  }
  if (isAbortedRestart(known))
    return notRecordable(`The restart ${id} did not run: record the outcome on ${source.id} instead`);
  const successor = successorOf(tables, known);
  if (successor !== undefined)
    return notRecordable(`${id} was already restarted: record the outcome on ${successor} instead`);
  if (known.journalLength > 0) return undefined;
  return { ok: false, code: "journal-gone", message: `The journal of ${id} has been removed` };
}

function storedForm({ command, outcome, result }: OutcomeRecord): RecordedOutcome {
  return outcome === "done" && result.kind === "value"
    ? { command, outcome, value: encodeBase64(result.value) }
    : { command, outcome };
}

function notRecordable(message: string): Outcome & { readonly ok: false } {
  return { ok: false, code: "outcome-not-recordable", message };
}
