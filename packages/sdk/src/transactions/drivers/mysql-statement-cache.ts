/**
 * Keeps mysql2's cache of prepared statements separate for each database. A prepared statement stays bound to the database
 * in which it was prepared, but mysql2 caches it by its SQL text alone. Once a transaction may have sent USE, a comment is
 * prepended to each prepared statement to make its text unique per database.
 */

/**
 * Matches USE or EXECUTE at the start of a statement. After a match, the current database is looked up before the next
 * prepared statement.
 */
const MAY_SWITCH =
  /(?:^|;|\*\/|\/\*M?!\d*)[ \t\f\v]*(?:use\b(?!\s+(?:index|key)\s*(?:\(|for\b))|execute\b)/im;

/** A parameter at the start of the SQL can expand to any statement. */
const IS_PARAMETER = /^\s*\?/;
/**
 * Matches a string literal. Also matches comments and quoted names, because a quotation mark inside them does not start a
 * string.
 */
const QUOTED = /(\/\*[^]*?\*\/|(?:--(?=\s)|#).*|`[^`]*`)|'[^']*'|"[^"]*"/g;
const ONLY_USE = /^\s*use\b[^;]*(?:;\s*)?$/i;

/** The nesting of a bulk insert: the sources of parameters, the parameters, the rows and the columns. */
const PARAMETER_DEPTH_MAX = 4;

let unnamedCount = 0;

/** Returns the SQL of a query. Uses `sql` rather than `text`, which in a tagged template holds the PostgreSQL form. */
function queryText(query: unknown): string {
  return String((Object(query) as { readonly sql?: unknown }).sql ?? query);
}

/**
 * Removes string literals. SQL that contains a backslash is returned unchanged, because the end of a string then depends on
 * NO_BACKSLASH_ESCAPES.
 */
function withoutStrings(text: string): string {
  return text.includes("\\") ? text : text.replaceAll(QUOTED, "$1");
}

/** Returns the SQL of the `mysql.raw` values among the parameters of a query. */
function rawFragments(value: unknown, depth = 0): string[] {
  if (typeof value !== "object" || value === null || ArrayBuffer.isView(value)) return [];
  const { toSqlString } = value as { readonly toSqlString?: unknown };
  if (typeof toSqlString === "function") return [String(toSqlString.call(value))];
  return depth === PARAMETER_DEPTH_MAX
    ? []
    : Object.values(value).flatMap((each) => rawFragments(each, depth + 1));
}

/** Tracks the current database of one transaction. */
export class MysqlCurrentDbTracker {
  readonly #readDatabase: () => Promise<string>;
  /**
   * The comment to prepend to prepared statements. It is empty while the transaction is in its initial database, and
   * undefined while the database is unknown.
   */
  #comment: string | undefined = "";

  /** `readDatabase` resolves with the name of the current database in hexadecimal. */
  constructor(readDatabase: () => Promise<string>) {
    this.#readDatabase = readDatabase;
  }

  /** Call before a statement is sent, because multi-statement SQL can switch the database and then fail. */
  recordSend(query: unknown): void {
    const text = queryText(query);
    const maySwitch = MAY_SWITCH.test(text) && MAY_SWITCH.test(withoutStrings(text));
    if (maySwitch || IS_PARAMETER.test(text)) this.#comment = undefined;
  }

  /** mysql2 inserts a raw parameter into the SQL unchanged. */
  #trackParameters(query: unknown, values: unknown): void {
    const own = (Object(query) as { readonly values?: unknown }).values;
    for (const fragment of rawFragments([own, values])) this.recordSend(fragment);
  }

  /**
   * Calls `send` with the query to pass to the driver's method `name`. The call is synchronous if the current database is
   * known.
   */
  async send(
    name: string,
    query: unknown,
    send: (query: unknown) => unknown,
    values?: unknown,
  ): Promise<unknown> {
    if (name !== "query") this.#comment ??= await this.#readComment();
    const result = await send(this.argumentFor(name, query, values));
    // Look up the database right after a plain USE, because a stream may follow and cannot wait for the lookup. After any
    // other statement, defer the lookup, because the lookup query resets ROW_COUNT().
    if (ONLY_USE.test(queryText(query))) this.#comment = await this.#readComment();
    return result;
  }

  async #readComment(): Promise<string> {
    return `/* ${await this.#readDatabase()} */ `;
  }

  /**
   * Like `send`, but for a stream, which cannot wait for the database name. If the name is unknown, the statement gets a
   * unique comment.
   */
  argumentFor(name: string, query: unknown, values?: unknown): unknown {
    const comment = name === "query" ? "" : (this.#comment ?? `/* unnamed ${++unnamedCount} */ `);
    if (name !== "prepare") this.recordSend(query);
    if (name === "query") this.#trackParameters(query, values);
    if (comment === "") return query;
    const sql = comment + queryText(query);
    return typeof query === "string" ? sql : { ...(query as object), sql };
  }
}
