/**
 * A prepared statement stays bound to the database in which it was prepared, and mysql2 caches it by its text. So once a transaction
 * may have sent USE, a comment gives each database its own text.
 */

/** USE or EXECUTE where a statement can begin. A match causes a query before the next prepared statement. */
const MAY_SWITCH =
  /(?:^|;|\*\/|\/\*M?!\d*)[ \t\f\v]*(?:use\b(?!\s+(?:index|key)\s*(?:\(|for\b))|execute\b)/im;

/** A parameter at the start of the text can be any statement. */
const IS_PARAMETER = /^\s*\?/;
/** A string, or a comment or quoted name, in which a quotation mark does not begin a string. */
const QUOTED = /(\/\*[^]*?\*\/|(?:--(?=\s)|#).*|`[^`]*`)|'[^']*'|"[^"]*"/g;
const ONLY_USE = /^\s*use\b[^;]*(?:;\s*)?$/i;

let unnamedCount = 0;

/** Tagged templates also have a `text`, which is for PostgreSQL. */
function textOf(query: unknown): string {
  return String((Object(query) as { readonly sql?: unknown }).sql ?? query);
}

/** With a backslash, the end of a string depends on NO_BACKSLASH_ESCAPES, so such a text is kept whole. */
function withoutStrings(text: string): string {
  return text.includes("\\") ? text : text.replaceAll(QUOTED, "$1");
}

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
    const text = textOf(query);
    const maySwitch = MAY_SWITCH.test(text) && MAY_SWITCH.test(withoutStrings(text));
    if (maySwitch || IS_PARAMETER.test(text)) this.#comment = undefined;
  }

  /** Calls `send` with the first argument for the driver's method `name`. It does so synchronously if the database is known. */
  async send(name: string, query: unknown, send: (query: unknown) => unknown): Promise<unknown> {
    if (name !== "query") this.#comment ??= await this.#readComment();
    const result = await send(this.argumentFor(name, query));
    // A stream may follow, which cannot wait. After any other statement the query is deferred, because it resets ROW_COUNT().
    if (ONLY_USE.test(textOf(query))) this.#comment = await this.#readComment();
    return result;
  }

  async #readComment(): Promise<string> {
    return `/* ${await this.#readDatabase()} */ `;
  }

  /** Like `send`, for a stream, which cannot wait for the database's name. If that is unknown, it gets a unique text. */
  argumentFor(name: string, query: unknown): unknown {
    const comment = name === "query" ? "" : (this.#comment ?? `/* unnamed ${++unnamedCount} */ `);
    if (name !== "prepare") this.noteSending(query);
    if (comment === "") return query;
    const sql = comment + textOf(query);
    return typeof query === "string" ? sql : { ...(query as object), sql };
  }
}
