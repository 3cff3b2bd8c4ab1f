/** WORK-1: The work of a record depends on the record's own size, and not on the size of a backlog or a call tree. */

import { workBudgetPerRecord, type RecordBody } from "@holdfast/engine";

import type { DurableState, AppliedRecord } from "./durable-state.ts";
import type { Checker, Monitor } from "./monitor.ts";

const ID = "WORK-1";
/** The row accesses allowed for each unit of the budget and each item in the record. Repeated accesses to a row all count. */
const ACCESSES_PER_UNIT = 150;
/** A `receive` record may also remove this many acknowledged messages (docs/internals/decisions/bounded-work.md). */
const REMOVED_MESSAGES_MAX = 1_000;
/** A removal reads the message and deletes it. */
const ACCESSES_PER_REMOVAL = 2;

export class BoundedWorkMonitor implements Monitor {
  readonly ids: readonly string[] = [ID];
  readonly #checker: Checker;
  readonly #durable: DurableState;

  constructor(checker: Checker, durable: DurableState) {
    this.#checker = checker;
    this.#durable = durable;
  }

  follow({ record: { body }, rowAccesses, removedMessages }: AppliedRecord): void {
    if (removedMessages > REMOVED_MESSAGES_MAX)
      this.#checker.breaks(
        ID,
        `a record removed ${removedMessages} messages, and the limit is ${REMOVED_MESSAGES_MAX}`,
      );
    const units = workBudgetPerRecord(this.#durable.tables.settings) + itemsIn(body);
    const limit = ACCESSES_PER_UNIT * units + ACCESSES_PER_REMOVAL * removedMessages;
    this.#checker.holds(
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
    case "change-schedule":
      return "times" in body.change ? body.change.times.length : 1;
    case "schedules-due":
      return body.ticks.reduce((sum, { times }) => sum + 1 + times.length, 0);
    default:
      return 1;
  }
}
