/**
 * Suppresses repeated log lines. The first few lines of each group are written. The rest are counted, and once a minute the
 * latest one is written with the count. A thousand failures with the same cause thus produce only a handful of lines, and
 * memory use is bounded.
 */

import type { LogLine } from "./log-line.ts";

export const LOG_REPEAT_PERIOD_MS = 60_000;
/**
 * The number of lines per group and period that are written immediately. If more than this many were suppressed in the
 * previous period, no lines are written immediately.
 */
const PASSED_MAX = 5;
/** Beyond this number of groups, new groups are merged into one group per kind of line. */
const GROUPS_MAX = 100;

type Group = {
  /** The number of lines that may still be written in this period. */
  left: number;
  counted: number;
  newest: LogLine | undefined;
};

export class LogRepeatFilter {
  readonly #pass: (line: LogLine) => void;
  readonly #groups = new Map<string, Group>();
  #timer: NodeJS.Timeout | undefined;

  constructor(pass: (line: LogLine) => void) {
    this.#pass = pass;
  }

  take(line: LogLine, name: string): void {
    const group = this.#groups.get(name) ?? this.#begin(line, name);
    if (group.left > 0) {
      group.left -= 1;
      this.#pass(line);
      return;
    }
    group.counted += 1;
    group.newest = line;
  }

  #begin(line: LogLine, name: string): Group {
    const isCrowded = this.#groups.size >= GROUPS_MAX;
    const own = isCrowded ? `other ${line.kind}` : name;
    const known = this.#groups.get(own);
    if (known !== undefined) return known;
    const group: Group = { left: PASSED_MAX, counted: 0, newest: undefined };
    this.#groups.set(own, group);
    // The timer runs only while there are groups.
    this.#timer ??= setInterval(() => this.flush(), LOG_REPEAT_PERIOD_MS).unref();
    return group;
  }

  /** Ends a period: writes the counts of suppressed lines and removes idle groups. */
  flush(): void {
    for (const [name, group] of this.#groups) {
      const { counted, newest, left } = group;
      if (newest !== undefined) this.#pass(counted === 1 ? newest : withCount(newest, counted));
      else if (left === PASSED_MAX) this.#groups.delete(name);
      group.left = counted > PASSED_MAX ? 0 : PASSED_MAX;
      group.counted = 0;
      group.newest = undefined;
    }
    if (this.#groups.size > 0) return;
    clearInterval(this.#timer);
    this.#timer = undefined;
  }

  /** Writes the pending counts and stops the timer. */
  close(): void {
    this.flush();
    this.#groups.clear();
    clearInterval(this.#timer);
    this.#timer = undefined;
  }
}

function withCount(line: LogLine, count: number): LogLine {
  const message = `${line.message} (latest of ${count} similar lines in the last minute)`;
  return { ...line, time: Date.now(), message, fields: { ...line.fields, count } };
}
