/**
 * Manages the `holdfast_commits` table in the user's database. A row records that the transaction with a `deduplicate` key
 * was committed or undone. The row is written in that transaction, so it stays true when a restore removes the journal's
 * record. The ticket still rejects late executions, which makes it safe to delete an expired row.
 *
 * A row's ID contains no name from the code, so a renamed step still finds it. The row names the step that wrote it. Another step
 * pauses, because a rename cannot be distinguished from two transactions that share a key by mistake.
 */
import { decodeBase64, encodeBase64, toHex } from "@holdfast/protocol";

import { PauseError, UsageError } from "../errors.ts";
import type { ValuePlace } from "../replay/environment.ts";
import { decodeCommittedResult, encodeCommittedResult } from "../replay/omitted-results.ts";
import { firstRow } from "./database.ts";
import { ExpiringTable } from "./expiring-table.ts";
import type { TransactionSpec } from "./transaction-body.ts";

const TABLE = "holdfast_commits";
/** The `result` of an undone transaction. It is not valid base64. */
const UNDONE = "!";

export type TransactionDedupOptions = {
  readonly key: string;
  readonly retentionMs: number;
  readonly renamedFrom: readonly string[];
};

export type TxCommitState =
  | { readonly kind: "absent" | "undone" }
  | { readonly kind: "committed"; readonly value: unknown };

const commits = new ExpiringTable(TABLE, (dialect) => {
  const text = dialect === "mysql" ? "longtext" : "text";
  return `id varchar(64) PRIMARY KEY, expires_ms bigint NOT NULL, step text, result ${text}, UNIQUE (expires_ms, id)`;
});

export class CommitDedupRow {
  readonly #plan: TransactionSpec;
  readonly #table: string;
  readonly #id: string;
  readonly #options: TransactionDedupOptions;

  private constructor(plan: TransactionSpec, table: string, id: string, options: TransactionDedupOptions) {
    this.#plan = plan;
    this.#table = table;
    this.#id = id;
    this.#options = options;
  }

  /** Call this outside a transaction, because it may create the table. */
  static async open(plan: TransactionSpec, options: TransactionDedupOptions): Promise<CommitDedupRow> {
    const { db, session } = plan;
    const table = await commits.open(db, Date.now());
    // The list and its hash are a stored format.
    const { scope = "", key: objectKey } = session.start;
    const identity = new TextEncoder().encode(JSON.stringify([scope, objectKey, options.key]));
    const digest = new Uint8Array(await crypto.subtle.digest("SHA-256", identity));
    return new CommitDedupRow(plan, table, toHex(digest), options);
  }

  /** Waits for other transactions with this key, and blocks later ones until `tx` ends. A missing row is inserted as expired. */
  async lock(tx: unknown): Promise<TxCommitState> {
    const { db } = this.#plan;
    const upsert = this.#upsert(`expires_ms = ${TABLE}.expires_ms`);
    if (db.dialect !== "mysql")
      return this.#toState(await db.query(`${upsert} RETURNING step, ${currentResult()}`, tx));
    await db.query(upsert, tx);
    return this.#toState(await db.query(`${this.#select()} FOR UPDATE`, tx));
  }

  async read(): Promise<TxCommitState> {
    return this.#toState(await this.#plan.db.query(this.#select()));
  }

  /** Pauses the invocation if the commit in its journal has since been undone. */
  async requireNotUndone(): Promise<void> {
    if ((await this.read()).kind !== "undone") return;
    throw new PauseError(
      `the handler succeeded, but transaction ${JSON.stringify(this.#plan.name)} was undone before a restore or by another invocation. ` +
        `Cancel the invocation, or apply the change yourself and resume it after you run: DELETE FROM ${this.#table} WHERE id = '${this.#id}'`,
    );
  }

  /** Requires `lock`. */
  markCommitted(value: unknown, tx: unknown): Promise<void> {
    const { session, name } = this.#plan;
    return this.#write(encodeBase64(encodeCommittedResult(session, value, name, this.#location())), tx);
  }

  /** Requires `lock`. */
  markUndone(tx: unknown): Promise<void> {
    return this.#write(UNDONE, tx);
  }

  async #write(result: string, tx: unknown): Promise<void> {
    const expiresMs = Math.min(Date.now() + this.#options.retentionMs, Number.MAX_SAFE_INTEGER);
    const step = encodeBase64(new TextEncoder().encode(this.#stepPath()));
    await this.#plan.db.query(
      this.#upsert(`expires_ms = ${expiresMs}, step = '${step}', result = '${result}'`),
      tx,
    );
  }

  /** Unlike an UPDATE, an upsert never scans a small table, which would conflict with unrelated transactions. */
  #upsert(assignments: string): string {
    const onConflict =
      this.#plan.db.dialect === "mysql" ? "DUPLICATE KEY UPDATE" : "CONFLICT (id) DO UPDATE SET";
    return `INSERT INTO ${this.#table} (id, expires_ms) VALUES ('${this.#id}', 0) ON ${onConflict} ${assignments}`;
  }

  #select(): string {
    return `SELECT step, ${currentResult()} FROM ${this.#table} WHERE id = '${this.#id}'`;
  }

  #location(): ValuePlace {
    return { kind: "step", journal: this.#id, completionId: 0 };
  }

  #stepPath(): string {
    const { session, name } = this.#plan;
    return `${session.program.currentName ?? `${session.start.service}/${session.start.handler}`}/${name}`;
  }

  #requireSameStep(writer: string): void {
    if (writer === this.#stepPath() || this.#options.renamedFrom.includes(writer)) return;
    const quoted = JSON.stringify(writer);
    throw new PauseError(
      `the deduplicate key of transaction ${JSON.stringify(this.#stepPath())} was already committed by ${quoted}. ` +
        `If you renamed that transaction, add renamedFrom: ${quoted} to deduplicate. Otherwise, give this transaction its own key. Then resume the invocation.`,
    );
  }

  #toState(rows: readonly unknown[]): TxCommitState {
    const { result, step } = (firstRow(rows) ?? { result: null }) as {
      readonly result?: unknown;
      readonly step?: string | null;
    };
    if (result === null) return { kind: "absent" };
    if (result === UNDONE) return { kind: "undone" };
    const bytes = typeof result === "string" ? decodeBase64(result) : undefined;
    if (bytes === undefined)
      throw new UsageError(`A row in ${TABLE} has an invalid value in its "result" column.`);
    this.#requireSameStep(new TextDecoder().decode(decodeBase64(step ?? "")));
    return { kind: "committed", value: decodeCommittedResult(this.#plan.session, bytes, this.#location()) };
  }
}

/** An expired row counts as absent, so that results do not depend on when the sweep runs. */
function currentResult(): string {
  return `CASE WHEN expires_ms > ${Date.now()} THEN result END AS result`;
}
