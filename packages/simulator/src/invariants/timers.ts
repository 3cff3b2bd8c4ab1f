/**
 * Checks the server's handling of time: record timestamps never decrease (TIM-1), timers fire (TIM-2), and they fire in
 * order (TIM-3).
 */

import { timerDueAt } from "@holdfast/engine";

import type { AppliedRecord } from "./durable-state.ts";
import type { Checker, Monitor, FinalState } from "./monitor.ts";

export class TimerMonitor implements Monitor {
  readonly ids = ["TIM-1", "TIM-2", "TIM-3"];
  readonly #checker: Checker;
  #lastAt = 0;

  constructor(checker: Checker) {
    this.#checker = checker;
  }

  follow({ record: { at, body }, position }: AppliedRecord): void {
    this.#checker.holds(
      "TIM-1",
      at >= this.#lastAt,
      () =>
        `a record at position ${position} has timestamp ${at}, but the previous record has ${this.#lastAt}`,
    );
    this.#lastAt = at;
    if (body.kind !== "timers-fired") return;
    this.#checker.holds(
      "TIM-3",
      body.keys.every((key, index) => key > (body.keys[index - 1] ?? "")),
      () => `position ${position} fires timers out of order: ${body.keys.join(", ")}`,
    );
  }

  atRest({ tables, now, timerSlackMs }: FinalState): void {
    const overdue = [...tables.timers.all()].find(([key]) => timerDueAt(key) + timerSlackMs < now);
    this.#checker.holds(
      "TIM-2",
      overdue === undefined,
      () => `the timer ${overdue?.[0]} is overdue and has not fired by ${now}`,
    );
  }
}
