/** Stores operators' statements of what the commands of a completed invocation really did. */
import type { OperatorStepOutcome, Invocation } from "../../rows.ts";
import { setExtras } from "../core/apply-context.ts";

export function putOperatorOutcome(row: Invocation, outcome: OperatorStepOutcome): void {
  const { outcomes = [], outcomesVersion = 0 } = row.extras ?? {};
  setExtras(row, {
    outcomes: [...outcomes.filter(({ command }) => command !== outcome.command), outcome],
    outcomesVersion: outcomesVersion + 1,
  });
}

/** Call when the journal is removed. The version is kept. */
export function clearOperatorOutcomes(row: Invocation): void {
  if (row.extras !== undefined) setExtras(row, { outcomes: undefined });
}
