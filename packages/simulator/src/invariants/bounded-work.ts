/** WORK-1: The work of a record depends on the record's own size, and not on the size of a backlog or a call tree. */

import { budgetOf, type RecordBody } from "@holdfast/engine";

import type { DurableFold, Step } from "./durable-fold.ts";
import type { Judge, Monitor } from "./monitor.ts";

const ID = "WORK-1";
/** The row accesses allowed for each unit of the budget and each item in the record. Repeated accesses to a row all count. */
const ACCESSES_PER_UNIT = 150;

export class BoundedWorkMonitor implements Monitor {
  readonly ids: readonly string[] = [ID];
  readonly #judge: Judge;
  readonly #fold: DurableFold;

  constructor(judge: Judge, fold: DurableFold) {
    this.#judge = judge;
    this.#fold = fold;
  }

  follow({ record: { body }, rowAccesses }: Step): void {
    const limit = ACCESSES_PER_UNIT * (budgetOf(this.#fold.tables.settings) + itemsIn(body));
    this.#judge.holds(
      ID,
      rowAccesses <= limit,
      () => `a ${body.kind} record made ${rowAccesses} row accesses, and the limit is ${limit}`,
    );
  }
}

/** Returns the number of operations that the proposer has combined in the record. */
function itemsIn(body: RecordBody): number {
  switch (body.kind) {
    case "attempt-messages":
    case "receive":
      return body.messages.length;
    case "timers-fired":
      return body.keys.length;
    case "expire":
      return body.ids.length;
    case "schedules-due":
      return body.ticks.reduce((sum, { times }) => sum + 1 + times.length, 0);
    default:
      return 1;
  }
}
