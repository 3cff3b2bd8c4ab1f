/** Messages between the engine and the query process. */

/** The result format: "json" for Restate's clients, "table" for Holdfast's clients, or a stream of Arrow record batches. */
export type QueryFormat = "json" | "table" | "arrow";

export const ARROW_STREAM_TYPE = "application/vnd.apache.arrow.stream";

export type SqlBindValue = string | number | null;

export type QueryLimits = {
  /** The timeout, measured from when the store is up to date. The process is killed when it expires. */
  readonly timeMs: number;
  readonly rowsMax: number;
  /** The size limit for both the response and the rows that it is built from. */
  readonly resultBytesMax: number;
  /** The memory limit of the whole process. */
  readonly memoryBytesMax: number;
};

export type MultiPartitionSql = {
  readonly count: number;
  /** The time for `now()` and `ago()`. A condition must select the same rows in a partition as it does after the copy. */
  readonly now: number;
  /** The chunks that the other partitions have exported. Without them, the task exports this partition's rows. */
  readonly rows?: readonly Uint8Array[];
};

export type QueryTask = {
  readonly path: string;
  readonly sql: string;
  readonly parameters: readonly SqlBindValue[];
  readonly format: QueryFormat;
  /** If true, payload columns are NULL, including in conditions. */
  readonly hidesPayloads: boolean;
  readonly limits: QueryLimits;
  /** Set if there are several partitions. */
  readonly partitions?: MultiPartitionSql;
};

/**
 * The reason that a query did not succeed: the statement is invalid ("invalid"), it exceeded the limit in the setting `name`
 * ("limit"), it needs too many rows from one partition ("export"), or a server or store error occurred ("failed").
 */
export type QueryFailure =
  | { readonly kind: "invalid"; readonly reason: string; readonly hint?: string }
  | {
      readonly kind: "limit";
      readonly what: string;
      readonly name: QueryLimitName;
      readonly limit: number;
    }
  | { readonly kind: "export"; readonly view: string; readonly limit: number }
  | { readonly kind: "failed"; readonly message: string };

export type QueryLimitName =
  | "query.timeLimit"
  | "query.rowsMax"
  | "query.resultBytesMax"
  | "query.memoryBytesMax";

/** A response consists of any number of chunks, followed by "done" or "refused". */
export type QueryProcessReply =
  /** Sent once, when the worker thread has started. */
  | { readonly kind: "ready" }
  | { readonly kind: "chunk"; readonly bytes: Uint8Array }
  | { readonly kind: "done"; readonly rows: number }
  | { readonly kind: "refused"; readonly failure: QueryFailure };

/** The error for a query that was rejected or failed. */
export class QueryRefusal extends Error {
  override readonly name = "QueryRefusal";
  readonly failure: QueryFailure;

  constructor(failure: QueryFailure) {
    super(failure.kind === "invalid" ? failure.reason : failure.kind);
    this.failure = failure;
  }
}

export function invalidQuery(reason: string, hint?: string): QueryRefusal {
  return new QueryRefusal({ kind: "invalid", reason, ...(hint === undefined ? {} : { hint }) });
}
