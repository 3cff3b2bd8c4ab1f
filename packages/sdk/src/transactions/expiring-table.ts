/** Creates and sweeps a table in the user's database whose rows have the columns `id` and `expires_ms`. */
import { deleteByIdsSql, ignoreDeleteError } from "./commit-ticket-table.ts";
import type { DatabaseAdapter } from "./database.ts";
import { cachedDbDefaults, quoteSqlName } from "./db-session-settings.ts";

/** A sweep deletes more rows than the transactions between two sweeps can insert, which is one for each of their links. */
const [USES_PER_SWEEP, ROWS_PER_SWEEP] = [40, 500];

type Db = DatabaseAdapter<unknown>;

export class ExpiringTable {
  readonly #name: string;
  readonly #columns: (dialect: Db["dialect"]) => string;
  readonly #useCounts = new WeakMap<Db, number>();

  constructor(name: string, columns: (dialect: Db["dialect"]) => string) {
    this.#name = name;
    this.#columns = columns;
  }

  /** Returns the qualified name, and may delete rows that have expired by `now`. Call this outside a transaction. */
  async open(db: Db, now: number): Promise<string> {
    const { home } = await cachedDbDefaults(db);
    const table = home === null ? this.#name : `${quoteSqlName(db, home)}.${this.#name}`;
    if (!this.#useCounts.has(db)) await this.#ensure(db, table);
    const uses = this.#useCounts.get(db) ?? 0;
    if (uses % USES_PER_SWEEP === 0) deleteExpired(db, table, now).catch(ignoreDeleteError);
    this.#useCounts.set(db, uses + 1);
    return table;
  }

  /** Creates the table only if it cannot be read, because the database user may lack the privilege to create tables. */
  async #ensure(db: Db, table: string): Promise<void> {
    const exists = (): Promise<boolean> =>
      db.query(`SELECT id FROM ${table} WHERE 1 = 0`).then(
        () => true,
        () => false,
      );
    if (await exists()) return;
    const engine = db.dialect === "mysql" ? " ENGINE=InnoDB" : "";
    try {
      await db.query(`CREATE TABLE IF NOT EXISTS ${table} (${this.#columns(db.dialect)})${engine}`);
    } catch (error) {
      // In PostgreSQL, only one of several concurrent statements succeeds.
      if (await exists()) return;
      // Only the message changes, because callers may depend on the class and code of the driver's error.
      if (error instanceof Error)
        Reflect.set(
          error,
          "message",
          `The table ${table} can be neither read nor created: ${error.message}. If the database user lacks privileges, create the table with a migration, and grant SELECT, INSERT, UPDATE and DELETE on it (docs/reference/transactions.md)`,
        );
      throw error;
    }
  }
}

/** Deletes by primary key, because MySQL would lock the range into which other transactions insert. */
async function deleteExpired(db: Db, table: string, now: number): Promise<void> {
  const isExpired = `expires_ms <= ${now}`;
  const rows = await db.query(`SELECT id FROM ${table} WHERE ${isExpired} LIMIT ${ROWS_PER_SWEEP}`);
  const ids = rows.map((row) => (row as { readonly id: string }).id).filter((id) => /^[0-9a-f-]+$/.test(id));
  if (ids.length > 0) await db.query(`${deleteByIdsSql(db, table, ids)} AND ${isExpired}`);
}
