/** PAR-6: Every program that a client submits has the outcome that `expected-outcome.ts` predicts without an engine. */

import { decodeValue, MessageType, type Result } from "@holdfast/protocol";

import { expectedOutcome, isExpected, type Outcome, withoutStepNotes } from "../programs/expected-outcome.ts";
import type { Program } from "../programs/program.ts";
import type { DurableState } from "./durable-state.ts";
import { messageOf } from "./entries.ts";
import type { Checker, Monitor } from "./monitor.ts";

export class PredictionMonitor implements Monitor {
  readonly ids = ["PAR-6"];
  readonly #checker: Checker;
  readonly #durable: DurableState;

  constructor(checker: Checker, durable: DurableState) {
    this.#checker = checker;
    this.#durable = durable;
  }

  atRest(): void {
    for (const { id, source, target, entries, outcome, isRemoved } of this.#durable.accounts()) {
      if (isRemoved) continue;
      const input = entries[0] === undefined ? undefined : messageOf(entries[0]);
      if (source.kind !== "ingress" || target.service === "cell" || input?.type !== MessageType.Input)
        continue;
      const program = decodeValue(input.value) as Program;
      const text = JSON.stringify(program);
      // The call of a `deadlock` node has no scope, so it reaches another object if its caller has one.
      if (text.includes('"deadlock"') && (target.scope !== undefined || text.includes('"scope"'))) continue;
      const expected = expectedOutcome(program);
      if (expected === undefined) continue;
      const actual = outcome === undefined ? undefined : outcomeOf(outcome.result);
      this.#checker.holds(
        "PAR-6",
        actual !== undefined && isExpected(expected, withoutStepNotes(program, actual)),
        () =>
          `${id} has the outcome ${JSON.stringify(actual)}, expected ${JSON.stringify(expected)} for ${text}`,
      );
    }
  }
}

function outcomeOf(result: Result): Outcome {
  if (result.kind === "failure") return { failure: result.failure.message };
  return { value: result.kind === "value" ? decodeValue(result.value) : undefined };
}
