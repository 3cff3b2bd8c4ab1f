/** Counts the rows of an outbox one page at a time, so that no statement reads a large table. */

import { WHOLE_TABLE, type OutboxCounts, type OutboxTable } from "./outbox-table.ts";

const NONE: OutboxCounts = { waiting: 0, refused: 0, final: 0, unclaimed: 0, oldestMs: 0 };

export class RowCounter {
  /** The result of the last complete pass. */
  counts: OutboxCounts | undefined;
  readonly #table: OutboxTable;
  #rest = WHOLE_TABLE;
  #sum = NONE;

  constructor(table: OutboxTable) {
    this.#table = table;
  }

  /** Counts the next page. Resolves with true if that completes a pass. */
  async step(): Promise<boolean> {
    const { until, end } = await this.#table.firstPage(this.#rest);
    const page = await this.#table.count({ after: this.#rest.after, until });
    const sum = {
      waiting: this.#sum.waiting + page.waiting,
      refused: this.#sum.refused + page.refused,
      final: this.#sum.final + page.final,
      unclaimed: this.#sum.unclaimed + page.unclaimed,
      oldestMs: Math.max(this.#sum.oldestMs, page.oldestMs),
    };
    const isLast = until === end;
    if (isLast) this.counts = sum;
    this.#sum = isLast ? NONE : sum;
    this.#rest = isLast ? WHOLE_TABLE : { after: until, until: end };
    return isLast;
  }
}
