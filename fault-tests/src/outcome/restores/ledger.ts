/** The applications' own database, which no restore changes. It has the outbox, and a ledger that only transactions write. */
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";

import { type Context, transaction } from "@holdfast/sdk/v1";
import { TemporaryDirectory } from "@holdfast/testkit";

import type { Finding } from "../applications/application.ts";
import type { Item } from "../provider.ts";
import type { Scenario } from "../scenario.ts";

/** From the time of a backup until its activation, in epoch milliseconds. */
export type LostPeriod = { readonly from: number; readonly until: number };

export class Ledger implements Disposable {
  readonly #directory = new TemporaryDirectory();
  readonly #path = join(this.#directory.path, "shop.db");
  readonly url: string = `sqlite:${this.#path}`;
  readonly #transactions = this.#connect();
  readonly #other = this.#connect();

  constructor() {
    this.#other.exec(
      "CREATE TABLE ledger (id integer PRIMARY KEY, step text, subject text, reversals int DEFAULT 0)",
    );
  }

  /** Returns the handlers' function that adds an entry in a transaction. The transaction's result is the ID of the entry. */
  bookings(
    scenario: Scenario,
  ): (ctx: Context, step: string, item: Item, options?: { hasUndo: true }) => Promise<number> {
    return (ctx, step, { subject }, options) => {
      const insert = (tx: DatabaseSync): number => {
        const row = tx.prepare("INSERT INTO ledger (step, subject) VALUES (?, ?)").run(step, subject);
        scenario.trace(`${step} ${subject} is entry ${row.lastInsertRowid}`);
        return Number(row.lastInsertRowid);
      };
      const undo = (tx: DatabaseSync, id: number): void => {
        tx.prepare("UPDATE ledger SET reversals = reversals + 1 WHERE id = ?").run(id);
        scenario.trace(`reverse entry ${id}`);
      };
      return transaction(ctx, this.#transactions, step, insert, options && { undo });
    };
  }

  insertOutboxRow(handler: string, item: Item): void {
    this.#other
      .prepare("INSERT INTO holdfast_outbox (handler, input) VALUES (?, ?)")
      .run(handler, JSON.stringify(item));
  }

  /** Returns the IDs of the entries that are in effect. */
  entries(step: string, subject: string): number[] {
    return this.#select(step, subject, "reversals = 0");
  }

  /**
   * A discarded restore can repeat an entry that the original had reversed, and a newer backup then never returns to that work. The
   * operator finds such entries among the remaining lost commits, and reverses them. Any other surplus entry stays, and is a finding.
   */
  reverseAbandonedRepetitions(scenario: Scenario, { from, until }: LostPeriod): void {
    if (
      this.#other.prepare("SELECT 1 FROM sqlite_master WHERE name = 'holdfast_history'").get() === undefined
    )
      return;
    const remaining = this.#other.prepare(
      "SELECT result FROM holdfast_history WHERE committed_ms >= ? AND committed_ms < ? AND state IN ('committed', 'dismissed')",
    );
    const reverse = this.#other.prepare(
      `UPDATE ledger SET reversals = 1 WHERE id = ? AND reversals = 0 AND EXISTS (SELECT 1 FROM ledger AS earlier
       WHERE earlier.step = ledger.step AND earlier.subject = ledger.subject AND earlier.id < ledger.id AND earlier.reversals > 0)`,
    );
    for (const { result } of remaining.all(from, until)) {
      const id = Number(atob(String(result)));
      if (reverse.run(id).changes > 0) scenario.trace(`operator: reverse entry ${id}`);
    }
  }

  *expect(step: string, subject: string, count: number): Iterable<Finding> {
    const { length } = this.entries(step, subject);
    if (length < count) yield { subject, problem: `"${step}" is missing` };
    if (length > count) yield { subject, problem: `"${step}" was booked too often` };
    if (this.#select(step, subject, "reversals > 1").length > 0)
      yield { subject, problem: `"${step}" was reversed more than once` };
  }

  [Symbol.dispose](): void {
    this.#transactions.close();
    this.#other.close();
    this.#directory[Symbol.dispose]();
  }

  #select(step: string, subject: string, condition: string): number[] {
    const query = this.#other.prepare(
      `SELECT id FROM ledger WHERE step = ? AND subject = ? AND ${condition}`,
    );
    return query.all(step, subject).map(({ id }) => Number(id));
  }

  #connect(): DatabaseSync {
    const db = new DatabaseSync(this.#path);
    db.exec("PRAGMA journal_mode = WAL; PRAGMA synchronous = OFF");
    return db;
  }
}
