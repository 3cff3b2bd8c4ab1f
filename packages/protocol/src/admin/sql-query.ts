/** Admin API bodies for SQL queries. */

/** `POST /query`: one SELECT over the documented views. */
export type QueryRequest = {
  readonly query: string;
  /** The values for the `?` placeholders in the query. */
  readonly parameters?: ReadonlyArray<string | number | null>;
};

/** The response to a request with `accept: application/vnd.holdfast.table+json`. */
export type QueryResponse = {
  readonly columns: readonly string[];
  readonly rows: ReadonlyArray<readonly SqlQueryValue[]>;
};

/** Times and durations are ISO 8601 strings, and bytes are hexadecimal strings. */
export type SqlQueryValue = string | number | boolean | null | ReadonlyArray<string | number>;
