/**
 * Authorizes each table, column and function in a statement. Only the documented views and side-effect-free functions are
 * allowed. SQLite calls the authorizer during parsing, so no syntax can bypass it.
 */

import { constants, type DatabaseSync, type StatementSync } from "node:sqlite";

import { invalidQuery, QueryRefusal } from "./query-task.ts";
import { ALLOWED_SQL_FUNCTIONS } from "./sql-functions.ts";
import { sqlPrepareError } from "./statement-failure.ts";
import { SQL_TIME_FUNCTIONS } from "./time-comparisons.ts";
import { PUBLIC_VIEWS } from "./view-sql.ts";

/** Allowed table functions, which compute their rows from the arguments. */
const TABLE_FUNCTIONS: ReadonlySet<string> = new Set(["json_each", "json_tree"]);

const { SQLITE_OK, SQLITE_DENY, SQLITE_SELECT, SQLITE_READ, SQLITE_FUNCTION, SQLITE_RECURSIVE } = constants;

export class QueryAuthorizer {
  readonly #database: DatabaseSync;
  readonly #prefix: string;
  /**
   * The names of the store's tables and SQLite's own tables. A statement could refer to them without a schema, so they are
   * denied by name.
   */
  readonly #closedNames: ReadonlySet<string>;
  /** True while the server's own SQL is running. Every other statement comes from the user. */
  #isTrusted = false;
  #denied: string | undefined;
  /** The store tables that the views in the current statement read. */
  readonly #readInside = new Set<string>();

  constructor(database: DatabaseSync, prefix: string) {
    this.#database = database;
    this.#prefix = prefix;
    this.#closedNames = closedNames(database);
    database.setAuthorizer((action, first, second, schema, accessor) =>
      this.#isAllowed(action, first, second, { schema, accessor }) ? SQLITE_OK : SQLITE_DENY,
    );
  }

  /**
   * Runs the server's own SQL without checks. SQLite can re-prepare a statement whenever it runs, so this is needed for
   * running a statement as well as for preparing it. `work` must be synchronous and must not prepare or step a user's
   * statement.
   */
  trusted<Result>(work: () => Result): Result {
    const before = this.#isTrusted;
    this.#isTrusted = true;
    try {
      return work();
    } finally {
      this.#isTrusted = before;
    }
  }

  /** Prepares a user's statement. Throws a `QueryRefusal` with the reason if it is not allowed. */
  prepare(sql: string): StatementSync {
    this.#denied = undefined;
    this.#readInside.clear();
    try {
      return this.#database.prepare(sql);
    } catch (error) {
      if (error instanceof QueryRefusal) throw error;
      if (this.#denied !== undefined) throw invalidQuery(`it is not allowed to use ${this.#denied}`);
      throw sqlPrepareError(error, sql);
    }
  }

  #isAllowed(
    action: number,
    first: string | null,
    second: string | null,
    location: { readonly schema: string | null; readonly accessor: string | null },
  ): boolean {
    if (this.#isTrusted || action === SQLITE_SELECT || action === SQLITE_RECURSIVE) return true;
    // A view may access its underlying tables. Users cannot forge the name of such a view, because its prefix is secret.
    const isInside = location.accessor?.startsWith(this.#prefix) === true;
    if (action === SQLITE_READ) {
      const table = first ?? "";
      if (isInside) this.#readInside.add(table);
      // If a view uses only the row number of a table, SQLite reports the access a second time without naming the view.
      const isReported = second === "" && this.#readInside.has(table);
      return (
        isInside || isReported || this.#mayRead(table, location.schema) || this.#deny(`the table ${table}`)
      );
    }
    if (action === SQLITE_FUNCTION) {
      return (
        isInside ||
        ALLOWED_SQL_FUNCTIONS.has((second ?? "").toLowerCase()) ||
        SQL_TIME_FUNCTIONS.has(second ?? "") ||
        this.#deny(`the function ${second ?? "?"}`)
      );
    }
    return this.#deny("statements other than SELECT");
  }

  #mayRead(table: string, schema: string | null): boolean {
    if (table.startsWith(this.#prefix)) return true;
    const name = table.toLowerCase();
    if (schema === "temp") return PUBLIC_VIEWS.has(name);
    if (TABLE_FUNCTIONS.has(name)) return true;
    // SQLite reports no schema for a name that a WITH clause or subquery defines, or for an access that reads no column.
    return schema === null && !this.#closedNames.has(name) && !/^(?:sqlite|pragma)_/.test(name);
  }

  #deny(what: string): false {
    this.#denied ??= what;
    return false;
  }
}

function closedNames(database: DatabaseSync): ReadonlySet<string> {
  const names = database
    .prepare("SELECT name FROM main.sqlite_schema UNION ALL SELECT name FROM pragma_module_list")
    .all()
    .map((row) => String(row["name"]).toLowerCase());
  return new Set(names);
}
