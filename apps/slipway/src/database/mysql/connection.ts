/**
 * Executes statements on a MySQL server that can become unavailable at any moment. Each transaction takes effect exactly
 * once, and callers experience an outage only as a delay.
 *
 * This process is the only writer (`ownership.ts`), and each transaction increments a counter in the owner row. After a
 * reconnect, the counter shows which transactions the server has committed:
 *
 * - An interrupted transaction is sent again.
 * - If the response to a commit was lost, the counter shows whether the commit succeeded.
 * - Transactions that a promoted replica never received are replayed.
 *
 * Replay is safe because the same statements on the same rows give the same results.
 */

import { randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";

import { errorSummary } from "../../model/error-messages.ts";
import { dbRejectedError, type DatabaseError } from "../database-error.ts";
import type { MysqlAddress } from "./address.ts";
import type { LeaderFence } from "./leader-fence.ts";
import {
  DB_OWNER_TABLE,
  lockMysqlOwnership,
  type DatabaseOwner,
  type DatabaseOwnerRow,
} from "./ownership.ts";
import { isDdlAlreadyApplied, toDatabaseError } from "./server-errors.ts";
import { awaitsPasswordRotation, MysqlSession, type MysqlResult } from "./session.ts";

const RETRY_MS = 50;
const RETRY_MS_MAX = 1_000;
/** The timeout for schema changes, which may copy a table. */
const SCHEMA_MS = 600_000;
/**
 * The maximum total size of the recent transactions that are kept in memory. They are replayed if the server has lost them,
 * as after a failover.
 */
const RETAINED_CHARACTERS_MAX = 4_000_000;

export interface SqlStatement {
  readonly text: string;
  readonly values: readonly unknown[];
  readonly kind: "read" | "write" | "schema";
}

export interface MysqlOptions {
  readonly address: MysqlAddress;
  readonly owner: DatabaseOwner;
  /** Set if this process is the leader of a replicated installation. */
  readonly fence?: LeaderFence;
  /**
   * Called on the first connection with the database's transaction count. The callback should throw if the data directory
   * does not match the database.
   */
  readonly onOpen?: (changes: number) => Promise<void> | void;
  /** Called with the transaction count after each commit, before the commit is acknowledged. */
  readonly onCommit?: (changes: number) => Promise<void> | void;
  /**
   * Called with the error after each failed attempt, and without an argument once an attempt succeeds. If omitted, the first
   * failure is thrown.
   */
  readonly onWait?: (problem?: DatabaseError) => void;
  readonly idleMs?: number;
}

export class ReconnectingMysqlClient {
  readonly #options: MysqlOptions;
  readonly #run = `slipway-run-${randomUUID()}`;
  #session: MysqlSession | undefined = undefined;
  /** The database's state at the first connection. Undefined until then. */
  #opened: DatabaseOwnerRow | undefined = undefined;
  /** The number of transactions known to be committed. */
  #changes = 0;
  /** The most recent committed transactions, oldest first. */
  readonly #retained: (readonly SqlStatement[])[] = [];
  #retainedCharacters = 0;
  /** The writes of the current transaction. Undefined between transactions. */
  #writes: SqlStatement[] | undefined = undefined;
  #isCommitting = false;
  #isWaiting = false;
  #isClosed = false;

  constructor(options: MysqlOptions) {
    this.#options = options;
  }

  /** The server version. Known after the first connection. */
  get version(): string {
    return this.#session?.version ?? "";
  }

  /**
   * Connects to the database or detects that it is unavailable. Also keeps the session alive, because the server closes idle
   * sessions.
   */
  check(): Promise<void> {
    return this.#withRetry((session) => session.requireWritable());
  }

  /** The transaction begins on the server with its first write. Earlier reads stay valid, because Slipway is the only writer. */
  begin(): void {
    this.#writes = [];
  }

  async execute(statement: SqlStatement): Promise<MysqlResult> {
    if (statement.kind === "read") return this.#withRetry((session) => send(session, statement));
    const writes = this.#writes;
    if (writes === undefined) return this.#executeSingle(statement);
    return this.#withRetry(async (session) => {
      if (writes.length === 0) await session.run("begin");
      try {
        const response = await send(session, statement);
        writes.push(statement);
        return response;
      } catch (error) {
        if (writes.length === 0 && toDatabaseError(error) === undefined) await session.run("rollback");
        throw error;
      }
    }, statement.kind === "schema");
  }

  async commit(): Promise<void> {
    const writes = this.#writes ?? [];
    if (writes.length > 0) {
      this.#isCommitting = true;
      await this.#withRetry(async (session) => {
        // If the link has just reconnected and found that the commit already succeeded, `#isCommitting` is false and there
        // is nothing to send.
        if (this.#isCommitting) await this.#count(session, this.#changes + 1).catch(asDatabaseError);
      }).finally(() => (this.#isCommitting = false));
      this.#changes += 1;
      this.#keep(writes);
      await this.#options.onCommit?.(this.#changes);
    }
    this.#writes = undefined;
  }

  async rollBack(): Promise<void> {
    const hasWritten = (this.#writes ?? []).length > 0;
    this.#writes = undefined;
    // Closing the session also rolls back.
    if (hasWritten) await this.#session?.run("rollback").catch(() => this.#drop());
  }

  /** Closes the link. Calls that are waiting for the database never settle, as if the process had crashed. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#session?.end();
  }

  async #executeSingle(statement: SqlStatement): Promise<MysqlResult> {
    this.begin();
    try {
      const response = await this.execute(statement);
      await this.commit();
      return response;
    } finally {
      await this.rollBack();
    }
  }

  /**
   * Retries `work` until a server responds. An error that needs operator action is thrown during startup. After startup,
   * such errors are retried too.
   */
  async #withRetry<Result>(
    work: (session: MysqlSession) => Promise<Result>,
    isStart = false,
  ): Promise<Result> {
    const { address, onWait } = this.#options;
    for (let waitMs = 0; !this.#isClosed; waitMs = Math.min(Math.max(2 * waitMs, RETRY_MS), RETRY_MS_MAX)) {
      try {
        const result = await work(this.#session ?? (await this.#connect().catch(asDatabaseError)));
        this.#endWait();
        return result;
      } catch (error) {
        const problem = toDatabaseError(error);
        if (problem === undefined) {
          this.#endWait();
          throw error;
        }
        this.#drop();
        if (this.#isClosed) break;
        const isFinal = problem.code === "database_refused" && (isStart || this.#opened === undefined);
        if (onWait === undefined || (isFinal && !awaitsPasswordRotation(address))) throw problem;
        this.#isWaiting = true;
        onWait(problem);
      }
      await sleep(waitMs);
    }
    return new Promise(() => undefined);
  }

  #endWait(): void {
    if (this.#isWaiting) this.#options.onWait?.();
    this.#isWaiting = false;
  }

  #drop(): void {
    this.#session?.drop();
    this.#session = undefined;
  }

  /** Opens a new session and restores the state that the previous session had. */
  async #connect(): Promise<MysqlSession> {
    const { address, owner, fence, idleMs, onOpen } = this.#options;
    const session = (this.#session = new MysqlSession(address, idleMs));
    await session.begin();
    const mayClaim = owner.mayClaim && this.#opened === undefined;
    const ownerRow = await (fence?.lock(session) ??
      lockMysqlOwnership(session, { ...owner, mayClaim }, this.#run));
    if (this.#opened === undefined) {
      await onOpen?.(ownerRow.changes);
      this.#opened = ownerRow;
      this.#changes = ownerRow.changes;
    }
    const isOurs = ownerRow.writer === this.#run;
    if (isOurs && this.#isCommitting && ownerRow.changes === this.#changes + 1) {
      this.#isCommitting = false;
      return session;
    }
    if (ownerRow.changes > this.#changes || !(isOurs || ownerRow.changes <= this.#opened.changes))
      throw dbRejectedError("Another Slipway server has modified the database.", "Stop this server.");
    await this.#catchUp(session, ownerRow.changes);
    if (this.#writes !== undefined && this.#writes.length > 0) await sendAgain(session, this.#writes);
    return session;
  }

  async #catchUp(session: MysqlSession, has: number): Promise<void> {
    const lacks = this.#changes - has;
    if (lacks > this.#retained.length) {
      throw dbRejectedError(
        `The database is missing the last ${lacks === 1 ? "transaction" : `${lacks} transactions`}.`,
        "Slipway resumes when it connects to an up-to-date database server.",
      );
    }
    for (const [index, writes] of this.#retained.slice(this.#retained.length - lacks).entries()) {
      await sendAgain(session, writes);
      await this.#count(session, has + index + 1);
    }
  }

  async #count(session: MysqlSession, changes: number): Promise<void> {
    const { owner, fence } = this.#options;
    const isLeader = fence === undefined ? "" : ` and epoch = ${fence.epoch}`;
    const { affected } = await session.run(
      `update ${DB_OWNER_TABLE} set changes = ?, writer = ?, place = ? where changes = ?${isLeader}`,
      [changes, this.#run, owner.place, changes - 1],
    );
    // A proxy may have silently moved the session to another server.
    if (affected !== 1) throw dbRejectedError("The database contents differ from what Slipway last wrote.");
    await session.run("commit");
  }

  #keep(writes: readonly SqlStatement[]): void {
    this.#retained.push(writes);
    this.#retainedCharacters += countCharacters(writes);
    while (this.#retainedCharacters > RETAINED_CHARACTERS_MAX)
      this.#retainedCharacters -= countCharacters(this.#retained.shift() ?? []);
  }
}

/**
 * Sends a statement. The server commits each schema change implicitly, so an interrupted migration leaves some changes
 * applied. The migration then starts over, and this function ignores the "already done" errors.
 */
async function send(session: MysqlSession, { text, values, kind }: SqlStatement): Promise<MysqlResult> {
  if (kind !== "schema") return session.run(text, values);
  try {
    return await session.run(text, values, SCHEMA_MS);
  } catch (error) {
    if (isDdlAlreadyApplied(error)) return { rows: [] };
    throw error;
  }
}

async function sendAgain(session: MysqlSession, writes: readonly SqlStatement[]): Promise<void> {
  await session.run("begin");
  for (const statement of writes) await send(session, statement);
}

/**
 * Rethrows an error as a `DatabaseError`. Used for session setup and commit, where the caller's statement is never the cause
 * of a failure.
 */
function asDatabaseError(error: unknown): never {
  throw toDatabaseError(error) ?? dbRejectedError("The database returned an error.", errorSummary(error));
}

function countCharacters(writes: readonly SqlStatement[]): number {
  return writes
    .flatMap(({ text, values }) => [text, ...values])
    .reduce((sum: number, part) => sum + String(part).length, 0);
}
