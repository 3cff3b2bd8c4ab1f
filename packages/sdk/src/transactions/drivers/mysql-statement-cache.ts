/**
 * A prepared statement stays bound to the database in which it was prepared, and mysql2 caches it by its text. So once a transaction
 * may have sent USE, a comment gives each database its own text.
 */
import { sqlOf } from "./driver.ts";

/** USE or EXECUTE where a statement can begin. A false match costs one query before the next prepared statement. */
const MAY_SWITCH =
  /(?:^|;|\*\/|\/\*M?!\d*)[ \t\f\v]*(?:use\b(?!\s+(?:index|key)\s*(?:\(|for\b))|execute\b)/im;

let unnamedCount = 0;

/** Tracks the current database of one transaction. */
export class StatementCacheKeys {
  readonly #readDatabase: () => Promise<string>;
  /** Empty while the transaction is in its first database. Undefined while its database is unknown. */
  #comment: string | undefined = "";

  /** `readDatabase` resolves with the name of the current database in hexadecimal. */
  constructor(readDatabase: () => Promise<string>) {
    this.#readDatabase = readDatabase;
  }

  /** Call before a statement is sent: a text with several statements can switch the database and then fail. */
  noteSending(query: unknown): void {
    if (MAY_SWITCH.test(String(sqlOf(query)))) this.#comment = undefined;
  }

  /** Calls `send` with the first argument for the driver's method `name`. It does so synchronously if the database is known. */
  async send(name: string, query: unknown, send: (query: unknown) => unknown): Promise<unknown> {
    if (name !== "query") this.#comment ??= `/* ${await this.#readDatabase()} */ `;
    return await send(this.argumentFor(name, query));
  }

  /** Like `send`, for a stream, which cannot wait for the database's name. It gets a text that no other statement has. */
  argumentFor(name: string, query: unknown): unknown {
    const comment = name === "query" ? "" : (this.#comment ?? `/* unnamed ${++unnamedCount} */ `);
    if (name !== "prepare") this.noteSending(query);
    if (comment === "") return query;
    const sql = comment + String(sqlOf(query));
    return typeof query === "string" ? sql : { ...(query as object), sql };
  }
}
