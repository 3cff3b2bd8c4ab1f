/**
 * A connection to whichever database server is the primary. It is opened on demand and reopened after a failure. Every
 * request times out within a few seconds, because a frozen server never closes its connections.
 */

import { connectToAnyHost } from "@holdfast/storage/shared";

import type { MysqlServer } from "./address.ts";
import {
  isMysqlLoginRejected,
  isTemporaryMysqlError,
  LOCK_TIMEOUT,
  mysqlErrno,
  UnavailableError,
} from "./errors.ts";
import {
  MysqlPrimary,
  type MysqlResultRow,
  type MysqlSessionOptions,
  type MysqlValue,
} from "./primary-session.ts";
import { ReadOnlyError } from "./replication.ts";
import { TimeoutError, withTimeout } from "./timeout.ts";

const REQUEST_MS = 5_000;
/** The timeout of a request that transfers or deletes several megabytes. */
export const MYSQL_LARGE_TIMEOUT_MS = 15_000;

export class MysqlLogConnection {
  localAddress = "127.0.0.1";
  readonly #options: MysqlSessionOptions;
  readonly #servers: readonly MysqlServer[];
  /** The index of the server that is in use, or that the next session tries first. */
  #index = 0;
  #session: MysqlPrimary | undefined;
  /** Settles when the most recently queued request has finished. */
  #queue: Promise<unknown> = Promise.resolve();
  readonly #closed = new AbortController();

  constructor(options: MysqlSessionOptions, servers: readonly MysqlServer[]) {
    this.#options = options;
    this.#servers = servers;
  }

  /** Runs `request` after all earlier ones. All of its statements use one session, so they reach the same server. */
  run<Result>(request: (session: MysqlPrimary) => Promise<Result>, timeoutMs = REQUEST_MS): Promise<Result> {
    const result = this.#queue.then(() => this.#run(request, timeoutMs));
    this.#queue = result.catch(() => undefined);
    return result;
  }

  write(sql: string, values: readonly MysqlValue[], timeoutMs = REQUEST_MS): Promise<number> {
    return this.run((session) => session.write(sql, values), timeoutMs);
  }

  /** Returns the primary's current rows, which would survive a failover. */
  select(sql: string, values: readonly MysqlValue[] = []): Promise<readonly MysqlResultRow[]> {
    return this.run(async (session) => {
      const rows = await session.select(sql, values);
      await session.prove();
      return rows;
    });
  }

  /** Deletes rows in several transactions, because a large one would delay every commit after it. */
  async deleteAll(from: string, values: readonly MysqlValue[], rowsMax: number): Promise<void> {
    while (
      (await this.write(`DELETE FROM ${from} LIMIT ${rowsMax}`, values, MYSQL_LARGE_TIMEOUT_MS)) === rowsMax
    );
  }

  close(): void {
    this.#closed.abort(new UnavailableError("The connection to MySQL is closed"));
    this.#session?.close();
  }

  async #run<Result>(
    request: (session: MysqlPrimary) => Promise<Result>,
    timeoutMs: number,
  ): Promise<Result> {
    const session = this.#session?.isClosed === false ? this.#session : await this.#connect();
    try {
      return await withTimeout(timeoutMs, request(session));
    } catch (error) {
      const number = mysqlErrno(error);
      session.close();
      // A former primary that has lost contact with its replica still appears usable, but its commits wait.
      if (number === LOCK_TIMEOUT || error instanceof UnavailableError)
        this.#index = (this.#index + 1) % this.#servers.length;
      throw describeError(error);
    }
  }

  async #connect(): Promise<MysqlPrimary> {
    const [server, session] = await connectToAnyHost(
      [...this.#servers.slice(this.#index), ...this.#servers.slice(0, this.#index)],
      async (each, signal) => [each, await this.#connectTo(each, signal)] as const,
      this.#closed.signal,
    ).catch(({ errors }: AggregateError) => {
      throw describeError(errors.toSorted((a, b) => rankError(b) - rankError(a))[0]);
    });
    if (this.#closed.signal.aborted) session.close();
    this.#closed.signal.throwIfAborted();
    this.#session = session;
    this.#index = this.#servers.indexOf(server);
    this.localAddress = session.localAddress ?? this.localAddress;
    return session;
  }

  async #connectTo(server: MysqlServer, signal: AbortSignal): Promise<MysqlPrimary> {
    const session = new MysqlPrimary(this.#options, server);
    signal.addEventListener("abort", () => session.close());
    try {
      await session.begin(Math.max(server.login.timeoutMs, REQUEST_MS));
      return session;
    } catch (error) {
      session.close();
      // During a rotation, the password's source and the database briefly disagree.
      if (server.login.readPassword !== undefined && isMysqlLoginRejected(error))
        throw new UnavailableError((error as Error).message, { cause: error });
      throw error;
    }
  }
}

/** Ranks the errors of several servers. A replica's rejection explains the least, and a server that did not respond comes next. */
function rankError(error: unknown): number {
  if (error instanceof ReadOnlyError) return 0;
  const { fatal = false } = Object(error) as { readonly fatal?: boolean };
  return error instanceof TimeoutError || (fatal && mysqlErrno(error) === undefined) ? 1 : 2;
}

function describeError(error: unknown): unknown {
  if (!isTemporaryMysqlError(error)) return error;
  const message =
    mysqlErrno(error) === LOCK_TIMEOUT
      ? "MySQL writes are blocked: a commit is waiting for the replica or the disk, or another session has locked the log's tables"
      : (error as Error).message;
  return new UnavailableError(message, { cause: error });
}
