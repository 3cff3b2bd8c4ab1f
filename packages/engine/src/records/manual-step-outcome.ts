/**
 * Stores an operator's statement of what a command of a completed invocation really did. The server checks the command's type,
 * because that requires reading the journal.
 */
import { encodeBase64 } from "@holdfast/protocol";

import type { ApplyOutcome } from "../effect.ts";
import type { OperatorRecords } from "../log-record.ts";
import type { Invocation, OperatorStepOutcome } from "../rows.ts";
import type { ApplyContext } from "../rules/core/apply-context.ts";
import { rejectNoSuchCall, rejectRecord, NO_OP_RESULT } from "../rules/core/rejections.ts";
import { putOperatorOutcome } from "../rules/restarts/operator-outcomes.ts";
import { findSuccessorRestartId, isAbortedRestart } from "../rules/restarts/restart-chain.ts";
import type { Tables } from "../tables/tables.ts";

type OutcomeRecord = OperatorRecords["record-outcome"];

export function storeManualStepOutcome(context: ApplyContext, record: OutcomeRecord): ApplyOutcome {
  const outcome = previewManualStepOutcome(context.tables, record);
  if (!outcome.ok || outcome.detail?.unchanged === true) return outcome;
  putOperatorOutcome(context.tables.invocations.edit(record.id), storedForm(record));
  return outcome;
}

export function previewManualStepOutcome(tables: Tables, record: OutcomeRecord): ApplyOutcome {
  const known = tables.invocations.get(record.id);
  if (known === undefined) return rejectNoSuchCall(record.id);
  const rejection = checkAcceptsManualOutcomes(tables, known);
  if (rejection !== undefined) return rejection;
  if (record.command === 0 || record.command >= known.commandCount)
    return notRecordable(`Command ${record.command} of ${known.id} is not a step`);
  const earlier = known.extras?.outcomes?.find(({ command }) => command === record.command);
  const isSame = earlier?.outcome === record.outcome && earlier.value === storedForm(record).value;
  return isSame ? NO_OP_RESULT : { ok: true };
}

/** Returns the rejection if the invocation accepts no outcome for any command. */
export function checkAcceptsManualOutcomes(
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
  const successor = findSuccessorRestartId(tables, known);
  if (successor !== undefined)
    return notRecordable(`${id} was already restarted: record the outcome on ${successor} instead`);
  if (known.journalLength > 0) return undefined;
  return rejectRecord("journal-gone", `The journal of ${id} has been removed`);
}

function storedForm({ command, outcome, result }: OutcomeRecord): OperatorStepOutcome {
  return outcome === "done" && result.kind === "value"
    ? { command, outcome, value: encodeBase64(result.value) }
    : { command, outcome };
}

function notRecordable(message: string): ApplyOutcome & { readonly ok: false } {
  return rejectRecord("outcome-not-recordable", message);
}
