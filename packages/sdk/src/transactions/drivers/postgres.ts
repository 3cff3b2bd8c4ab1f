/** The driver for a `pg` `Pool`. */
import type { PgPool } from "../database.ts";
import type { SqlTxGuard, StatementOutcome } from "../statement-guard.ts";
import {
  deepCopy,
  type TxDriver,
  promiseToCallback,
  callMethodOf,
  noopConnectionRelease,
  type AnyFunction,
  pooledDbDriver,
  extractSqlText,
  promisifyCall,
  guardedDbHandle,
} from "./driver.ts";

type PgResult = { readonly command?: string; readonly rows: readonly unknown[] };

export type PgClient = {
  readonly connection: unknown;
  query(text: string): Promise<PgResult>;
  end(): unknown;
  release(isBroken: boolean): void;
  on(event: "error", listener: () => void): unknown;
  off(event: "error", listener: () => void): unknown;
};

/** A cursor, a stream or a COPY. */
type Submittable = {
  readonly submit: AnyFunction;
  /** pg-query-stream wraps a cursor. */
  readonly cursor?: Submittable;
  readonly state?: string;
  read?: AnyFunction;
  close?(): unknown;
  on?(event: "error", listener: () => void): unknown;
  handleError(error: unknown, connection: unknown): void;
};

/**
 * Command tags of statements that can end a transaction. ROLLBACK TO SAVEPOINT and PREPARE use the same tags without ending
 * it.
 */
const ENDING_TAGS: readonly unknown[] = ["COMMIT", "ROLLBACK", "PREPARE"];
/**
 * Returns a row only inside a transaction block. The two timestamps are equal in the first statement of a transaction, so
 * they are always equal in autocommit mode.
 */
const SELECT_IF_OPEN = "SELECT 1 WHERE transaction_timestamp() <> statement_timestamp()";

/** Ignores a connection error. Without a listener, such an error would crash the process. */
function ignoreError(): void {
  // The error surfaces when the next statement is sent.
}

export function postgresDriver(pool: PgPool<PgClient>): TxDriver<PgClient> {
  const adapter = pooledDbDriver<PgClient>({
    async take() {
      const client = await pool.connect();
      client.on("error", ignoreError);
      return client;
    },
    release(client, isBroken) {
      client.release(isBroken);
      if (!isBroken) client.off("error", ignoreError);
    },
    query: async (text, client = pool as unknown as PgClient) => (await client.query(text)).rows,
    begin: ({ isolationLevel, readOnly }) => [
      `BEGIN${isolationLevel === undefined ? "" : ` ISOLATION LEVEL ${isolationLevel}`}${readOnly ? " READ ONLY" : ""}`,
    ],
    async commit(client, { readOnly }) {
      if ((await client.query("COMMIT")).command === "ROLLBACK" && !readOnly)
        throw new Error("PostgreSQL responded to COMMIT with ROLLBACK, because a statement had failed");
    },
  });
  return { ...adapter, dialect: "postgres", confirmsCommit: true, guard, isOpenAfter };
}

function guard(client: PgClient, gate: SqlTxGuard): PgClient {
  const send = (...args: unknown[]): unknown => callMethodOf(client, "query", args);
  const query = (...input: unknown[]): unknown => {
    const [first] = input;
    const args = gate.isIdle || isSubmittable(first) ? input : input.map(deepCopy);
    const last = args.at(-1);
    const sql = extractSqlText(first);
    if (isSubmittable(first)) {
      // Later statements wait in the queue of `pg`. This is safe, because PostgreSQL rejects all of them after a failure.
      watch(first, client, gate);
      gate.run(() => void send(...args), sql).catch((error) => first.handleError(error, client.connection));
      return first;
    }
    if (typeof last !== "function") return gate.run(() => send(...args), sql);
    const statement = (): Promise<unknown> => promisifyCall((done) => send(...args.slice(0, -1), done));
    return promiseToCallback(last as AnyFunction, gate.run(statement, sql));
  };
  return guardedDbHandle(client, gate, { query, release: noopConnectionRelease });
}

/**
 * Tracks a cursor or COPY. Its pending reads count as part of the transaction function's work. The cursor or COPY is closed
 * when the function ends, because it would otherwise block the connection.
 */
function watch(query: Submittable, client: PgClient, gate: SqlTxGuard): void {
  const cursor = query.cursor ?? query;
  /**
   * For each pending read, a function that stops tracking it. These are needed because a cursor that was never submitted
   * never calls its read callbacks.
   */
  const reads = new Set<() => void>();
  gate.whenFunctionEnds((hasFailed) => {
    // A failed cursor is already closed, and its `close` would never resolve.
    if (!hasFailed) return cursor.state === "error" ? undefined : cursor.close?.();
    for (const end of reads) end();
    // Only closing the connection ends a COPY.
    query.on?.("error", ignoreError);
    return void client.end();
  });
  const { read } = cursor;
  // Do not wrap the `read` method of a COPY. A COPY is a stream, and a stream's `read` differs from a cursor's.
  if (read === undefined || cursor.close === undefined) return;
  cursor.read = (rows, callback) => {
    const { promise, resolve } = Promise.withResolvers<void>();
    reads.add(resolve);
    void gate.track(promise.then(() => reads.delete(resolve)));
    if (typeof callback === "function")
      return read.call(
        cursor,
        rows,
        (...results: unknown[]) => (resolve(), (callback as AnyFunction)(...results)),
      );
    return (read.call(cursor, rows) as Promise<unknown>).finally(resolve);
  };
}

function isSubmittable(query: unknown): query is Submittable {
  return typeof (query as Partial<Submittable> | undefined)?.submit === "function";
}

/**
 * Returns true if the transaction is still open. A failed statement leaves it open, although PostgreSQL then accepts only a
 * rollback, which may be to a savepoint.
 */
function isOpenAfter(outcome: StatementOutcome, client: PgClient): boolean | Promise<boolean> {
  if ("error" in outcome) return true;
  const results = [outcome.value].flat(2) as readonly (PgResult | undefined)[];
  if (!results.some((result) => ENDING_TAGS.includes(result?.command))) return true;
  return client.query(SELECT_IF_OPEN).then(({ rows }) => rows.length > 0);
}
