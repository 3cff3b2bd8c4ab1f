/** Bodies of the admin API for SQL. */

/** `POST /query`: one SELECT over the documented views. */
export type QueryRequest = {
  readonly query: string;
  /** Values for the question marks in the query. */
  readonly parameters?: ReadonlyArray<string | number | null>;
};

/** With `accept: application/vnd.holdfast.table+json`. */
export type QueryResponse = {
  readonly columns: readonly string[];
  readonly rows: ReadonlyArray<readonly QueryValue[]>;
};

/** Times and durations are texts in ISO 8601, bytes are hexadecimal. */
export type QueryValue = string | number | boolean | null | ReadonlyArray<string | number>;
