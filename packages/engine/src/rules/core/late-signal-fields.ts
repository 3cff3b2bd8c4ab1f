/** Records whether a failure keeps late signals, and how many it has. See `journal/late-signals.ts`. */
import type { InvocationExtras } from "../../invocation-extras.ts";
import type { Invocation } from "../../rows.ts";
import type { Tables } from "../../tables/tables.ts";
import { setExtras } from "./apply-context.ts";

/** Call when an invocation has failed. An aborted restart keeps nothing, because only its original can be restarted. */
export function acceptLateSignals(tables: Tables, row: Invocation): void {
  if (tables.hasBehavior("lateSignals") && row.extras?.partial === undefined)
    setExtras(row, { lateSignalsFrom: row.journalLength });
}

/** Call when the journal is removed. */
export function forgetLateSignals(row: Invocation): void {
  if (row.extras?.lateSignalsFrom !== undefined)
    setExtras(row, { lateSignalsFrom: undefined, lateSignals: undefined });
}

export function setLateSignals(row: Invocation, lateSignals: InvocationExtras["lateSignals"]): void {
  setExtras(row, { lateSignals });
}

/** Increases with every change of the late signals. Undefined if none has arrived. */
export function lateSignalsVersion({
  extras,
}: {
  readonly extras?: InvocationExtras | undefined;
}): number | undefined {
  const kept = extras?.lateSignals;
  return kept && kept.count + Number(kept.isIncomplete === true);
}
