/** Counts the rows of an outbox one page at a time, so that no statement scans a large table. */

import { FULL_ID_RANGE, type OutboxCounts, type OutboxTable } from "./outbox-table.ts";

const NONE: OutboxCounts = { waiting: 0, refused: 0, final: 0, unclaimed: 0, oldestMs: 0 };

export class OutboxRowCounter {
  /** The result of the last complete pass. */
  counts: OutboxCounts | undefined;
  /** Claims on waiting rows in the last complete pass, each with the number of consecutive passes that found it. */
  claims: ReadonlyMap<string, number> = new Map();
  readonly #table: OutboxTable;
  #found: readonly string[] = [];
  #rest = FULL_ID_RANGE;
  #sum = NONE;

  constructor(table: OutboxTable) {
    this.#table = table;
  }

  /** Counts the next page. Resolves with true if that completes a pass. */
  async step(): Promise<boolean> {
    const { until, end } = await this.#table.firstPage(this.#rest);
    const range = { after: this.#rest.after, until };
    const page = await this.#table.count(range);
    const found = [...this.#found, ...(page.waiting === 0 ? [] : await this.#table.waitingClaims(range))];
    const sum = {
      waiting: this.#sum.waiting + page.waiting,
      refused: this.#sum.refused + page.refused,
      final: this.#sum.final + page.final,
      unclaimed: this.#sum.unclaimed + page.unclaimed,
      oldestMs: Math.max(this.#sum.oldestMs, page.oldestMs),
    };
    const isLast = until === end;
    if (isLast) {
      this.counts = sum;
      this.claims = new Map(found.map((claim) => [claim, (this.claims.get(claim) ?? 0) + 1]));
    }
    this.#found = isLast ? [] : found;
    this.#sum = isLast ? NONE : sum;
    this.#rest = isLast ? FULL_ID_RANGE : { after: until, until: end };
    return isLast;
  }
}
