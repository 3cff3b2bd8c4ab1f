/**
 * Implements `transaction`, a step whose result is committed together with the user's own changes. It takes two journal
 * steps. The first inserts a ticket (`commit-ticket-table.ts`), and the second uses it (`exactly-once-commit.ts`). See
 * docs/internals/decisions/transactions.md for the rationale.
 */
import {
  TICKET_PREFIX,
  UNDO_PREFIX,
  UNDO_TICKET_PREFIX,
  type Duration,
  type OptionNames,
} from "@holdfast/protocol";

import type { Context, RunOptions, StepContext, UndoContext } from "../context.ts";
import { requireContextSession } from "../context/handler-context.ts";
import { keepLegacyDurations } from "../context/legacy-durations.ts";
import { parseStepOptions } from "../context/validate-arguments.ts";
import { toMilliseconds } from "../definition/durations.ts";
import { STEP_OPTION_KEYS } from "../definition/option-names.ts";
import { stepRetryPolicy } from "../definition/retry-policy.ts";
import type { CheckDurable, CheckNotFunction, IfOmitted, OmittedResult } from "../durable-value.ts";
import { describeArg, UsageError } from "../errors.ts";
import { ignoreReads } from "../replay/development/read-warnings.ts";
import { watchPromise } from "../replay/development/unconsumed-handles.ts";
import { DurablePromise, type DurableOp } from "../replay/durable-operations.ts";
import { isPlaceholder } from "../replay/omitted-results.ts";
import { checkCtxOptions } from "../replay/option-checks.ts";
import type { HandlerSession } from "../replay/session.ts";
import { IDS_PER_UNDO, MULTI_STEP_UNDO_KEY, type UndoStepRunner, type StepUndo } from "../replay/undo.ts";
import { CommitDedupRow, type TransactionDedupOptions } from "./commit-deduplication.ts";
import { CommitHistoryEntry } from "./commit-history.ts";
import { ignoreDeleteError, requireValidTicket, CommitTicketTable } from "./commit-ticket-table.ts";
import {
  ISOLATION_LEVELS,
  type Database,
  type IsolationLevel,
  type TransactionOf,
  type DatabaseAdapter,
  type MysqlPool,
  type PgPool,
  type SqliteDatabase,
} from "./database.ts";
import { cachedDbDefaults } from "./db-session-settings.ts";
import { driverFromDbAdapter } from "./drivers/custom.ts";
import type { TxDriver } from "./drivers/driver.ts";
import { mysqlDriver, type MysqlConnection } from "./drivers/mysql.ts";
import { postgresDriver, type PgClient } from "./drivers/postgres.ts";
import { sqliteDriver } from "./drivers/sqlite.ts";
import {
  isTicketUsedError,
  decodeTransactionResult,
  commitWithTicket,
  partialCommitError,
  throwUnverified,
  type EarlierRecords,
  type TicketedTransaction,
} from "./exactly-once-commit.ts";
import { runTransactionBody, type TransactionSpec } from "./transaction-body.ts";

type Limits = Pick<RunOptions<unknown>, "retry" | "timeout" | "stopTimeout">;

/** Reverses a committed transaction, in a separate transaction. */
export type TransactionUndo<Tx, Output> = (tx: Tx, result: NoInfer<Output>, step: UndoContext) => unknown;

/** Options for `transaction`. `retry`, `timeout` and `stopTimeout` work as they do for a step. */
export interface TransactionOptions<Tx, Output> extends Limits {
  /** The isolation level. Default: the database's default. SQLite is always serializable. */
  readonly isolationLevel?: IsolationLevel;
  /**
   * If true, the database rejects changes, and the result is not stored in the database. The function may run again after a
   * crash.
   */
  readonly readOnly?: boolean;
  /**
   * Records the commit in your database for `retention`. During that time, this step returns the recorded result for the same
   * `key` instead of committing again, even after Holdfast is restored from a backup. Derive `key` from the input, and give
   * each transaction its own prefix. After a rename, set `renamedFrom` to the former `"service/handler/step"`.
   */
  readonly deduplicate?: {
    readonly key: string;
    readonly retention: Duration;
    readonly renamedFrom?: string | readonly string[];
  };
  /** Runs exactly once when the invocation fails or is cancelled, and only if the transaction was committed. */
  readonly undo?: TransactionUndo<Tx, Output> | (Limits & { readonly run: TransactionUndo<Tx, Output> });
}

/**
 * The maximum number of tickets per transaction. A step needs a new ticket only after an operator restarts it, or after a
 * crash while it is failing. Reaching this limit therefore means that ticket rows are being lost.
 */
const TICKETS_MAX = 100;
/** Each ticket takes two of the completion ids that are reserved for an undo. */
const UNDO_TICKETS_MAX = IDS_PER_UNDO / 2;
/** How long a completing invocation waits for its rows to be deleted, in milliseconds. */
const CLEAN_UP_MS_MAX = 1_000;

/** For each attempt, a promise that resolves when all deletions started so far have finished. */
const removals = new WeakMap<HandlerSession["start"], Promise<void>>();

/**
 * Runs `work` in a transaction on your database and commits it exactly once, even if the process dies after the commit or an
 * earlier attempt is still running. `work` itself may be called again after a rollback. Its `tx` rejects statements once the
 * transaction has ended.
 *
 * @param db A `pg` or `mysql2/promise` pool, a `node:sqlite` `DatabaseSync`, or an adapter.
 * @param name The step name, which is shown to operators and compared on replay.
 * @throws TerminalError if `work` throws one, if `retry` is exhausted, or if the invocation is cancelled.
 * @example await transaction(ctx, pool, "debit", async (tx) => (await tx.query(DEBIT, [account, cents])).rowCount);
 */
export function transaction<Db extends Database, Output>(
  ctx: Context,
  db: Db,
  name: string,
  work: ((tx: TransactionOf<Db>, step: StepContext) => Output | Promise<Output>) & CheckDurable<Output>,
  options?: TransactionOptions<TransactionOf<Db>, Output>,
): Promise<Output>;
/** Like the first form, for a result that cannot be stored. The handler must ignore it. */
export function transaction<Db extends Database, Output>(
  ctx: Context,
  db: Db,
  name: string,
  work: ((tx: TransactionOf<Db>, step: StepContext) => Output | Promise<Output>) & CheckNotFunction<Output>,
  options?: IfOmitted<
    Output,
    TransactionOptions<TransactionOf<Db>, OmittedResult<Output>>,
    TransactionOptions<TransactionOf<Db>, Output>
  >,
): Promise<OmittedResult<Output>>;
export function transaction<Db extends Database, Output>(
  ctx: Context,
  db: Db,
  name: string,
  work: (tx: TransactionOf<Db>, step: StepContext) => unknown,
  options?: TransactionOptions<TransactionOf<Db>, Output>,
): Promise<Output> {
  const session = requireContextSession(ctx, "transaction");
  const driver = selectDriver(db);
  if (typeof name !== "string" || typeof work !== "function")
    throw new UsageError(
      'transaction requires ctx, a database, a name and a function: (ctx, pool, "debit", (tx) => …).',
    );
  checkCtxOptions(session, options, OPTIONS, "transaction");
  const { isolationLevel, readOnly, undo, deduplicate, ...limits } = parseOptions(
    keepLegacyDurations(session, options),
  );
  const plan = { session, db: driver, name: name.toWellFormed(), isolationLevel, work: work as Plan["work"] };
  session.environment.onStep?.(plan.name, work);
  // A stopped handler needs the rejected operation itself, which throttles a loop that ignores the error.
  if (readOnly === true || session.isStopped) {
    const result = session.run(
      plan.name,
      (step) => read(plan, step),
      { ...limits, role: "repeatable" },
      transaction,
    );
    return watchPromise(session, result as Promise<Output>, transaction, "transaction", plan.name);
  }
  const deduplication = deduplicate === undefined ? undefined : parseDeduplication(deduplicate);
  const openRecord = deduplication && (() => CommitDedupRow.open(plan, deduplication));
  const { received } = session;
  // Every transaction takes a number, so that a change of the window does not give one the fingerprint of another.
  const fingerprint = received?.nextTransactionFingerprint(plan.name) ?? "";
  // A key that outlives the restore window identifies the transaction better than a fingerprint does.
  const isRecorded = received !== undefined && (deduplication?.retentionMs ?? 0) < received.rules.windowMs;
  const history = isRecorded
    ? new CommitHistoryEntry(plan, received, fingerprint, toMilliseconds(limits.timeout, "timeout"))
    : undefined;
  return start(
    { ...plan, tickets: CommitTicketTable.of(driver), openRecord, history },
    limits,
    undo,
  ) as Promise<Output>;
}

async function read(plan: TransactionSpec, step: StepContext): Promise<unknown> {
  const { db, isolationLevel } = plan;
  const defaults = await cachedDbDefaults(db);
  const mode = { isolationLevel, readOnly: true, signal: step.signal };
  return await db.transaction((tx) => runTransactionBody(plan, { tx, step, defaults }), mode);
}

type Options = TransactionOptions<unknown, unknown>;

const OPTIONS: OptionNames<Options> = {
  retry: STEP_OPTION_KEYS.retry,
  timeout: true,
  stopTimeout: true,
  undo: STEP_OPTION_KEYS.undo,
  isolationLevel: true,
  readOnly: true,
  deduplicate: { key: true, retention: true, renamedFrom: true },
};

function parseOptions(input: object | undefined): Options {
  const options = parseStepOptions(input ?? {}) as Options;
  const { isolationLevel, readOnly, undo } = options;
  if (isolationLevel !== undefined && !ISOLATION_LEVELS.includes(isolationLevel))
    throw new UsageError(
      `isolationLevel must be one of ${ISOLATION_LEVELS.join(", ")}, but got ${describeArg(isolationLevel)}.`,
    );
  if (readOnly === true && undo !== undefined)
    throw new UsageError("A readOnly transaction cannot have an undo, because it makes no changes.");
  if (readOnly === true && options.deduplicate !== undefined)
    throw new UsageError("A readOnly transaction cannot have deduplicate, because it commits nothing.");
  return options;
}

function parseDeduplication({
  key,
  retention,
  renamedFrom = [],
}: NonNullable<Options["deduplicate"]>): TransactionDedupOptions {
  const retentionMs = toMilliseconds(retention, "retention of deduplicate") ?? 0;
  if (typeof key === "string" && key !== "" && retentionMs > 0)
    return { key, retentionMs, renamedFrom: [renamedFrom].flat() };
  throw new UsageError(
    'deduplicate requires a nonempty string key and a retention: { key: "debit:" + order.id, retention: "8d" }.',
  );
}

type Plan = Omit<TicketedTransaction, "ticket" | "attempts">;

/** A ticket and, once recorded, the result that the transaction committed with it. The undo needs both. */
type TicketAttempt = { readonly ticket: string; recorded?: { readonly value: unknown } };

/** Starts the steps of a transaction. Awaiting the returned promise counts as awaiting whichever step is in flight. */
function start(plan: Plan, limits: Limits, undo: Options["undo"]): Promise<unknown> {
  const { session, name } = plan;
  const { follows } = session;
  const { promise, resolve, reject } = Promise.withResolvers<unknown>();
  const combined = new DurablePromise((...settle) => void promise.then(...settle));
  const watched = session.unconsumed?.add(transaction, "transaction", name);
  watched?.follow(combined);
  let current: DurableOp | undefined;
  const runStep = (...[stepName, run, options]: Parameters<HandlerSession["run"]>): Promise<unknown> => {
    const step = session.run(stepName, run, options, transaction);
    // Only the failure of the last step is the failure of the transaction.
    if (current !== undefined) current.isExempt = true;
    current = step.operation;
    if (watched !== undefined) watched.operation = current;
    combined.onAwaited = () => void step.catch(ignoreError);
    if (combined.awaited) combined.onAwaited();
    return Promise.prototype.then.call(step);
  };
  const steps = withTicket(plan, limits, {
    hasUndo: undo !== undefined,
    issue: (run) => runStep(TICKET_PREFIX + name, run, { ...limits, role: "ticket" }),
    use: (run, one) =>
      runStep(name, run, {
        ...limits,
        role: "transaction",
        verifiesOutcome: true,
        // The undo reads the ticket, so it does nothing unless the transaction was committed.
        undoIfUnknown: true,
        follows,
        ...(undo && { undo: toStepUndo(plan, one, undo) }),
      }),
  });
  steps.then(resolve, reject);
  // Bypass the promise's own `then`, which would count as awaiting it.
  void Promise.prototype.then.call(combined, undefined, ignoreError);
  return combined;
}

function ignoreError(): void {
  // The code that awaits the transaction receives the error.
}

type StepRunner = {
  readonly hasUndo?: boolean;
  issue(run: () => Promise<string>): Promise<unknown>;
  use(run: (step: StepContext) => Promise<unknown>, one: TicketAttempt): Promise<unknown>;
};

/**
 * Issues a ticket and uses it, retrying with a new ticket if the first is gone. This function runs as handler code. It
 * awaits only steps, so a replay takes the same path.
 */
async function withTicket(plan: Plan, { retry }: Limits, steps: StepRunner): Promise<unknown> {
  const { session, tickets, history } = plan;
  const issue = (): Promise<string> =>
    history?.mayBeLost === true && plan.isUndo !== true
      ? tickets.issue().catch(throwUnverified)
      : tickets.issue();
  const attempts = retry === undefined ? Infinity : stepRetryPolicy(retry).attempts;
  const ticketsMax = plan.isUndo === true ? UNDO_TICKETS_MAX : TICKETS_MAX;
  for (let count = 0; count < ticketsMax; count++) {
    const ticket = requireValidTicket(await steps.issue(issue));
    history?.addTicket(ticket);
    const one: TicketAttempt = { ticket };
    let isReplayed = true;
    const run = (step: StepContext): Promise<unknown> => {
      isReplayed = false;
      return commitWithTicket({ ...plan, ticket, attempts }, step);
    };
    try {
      const value = await steps.use(run, one);
      if (isReplayed && steps.hasUndo === true) verifyBeforeSuccess(plan, ticket);
      one.recorded = { value };
      cleanUp(session, () => tickets.forget(ticket));
      return value;
    } catch (error) {
      if (isTicketUsedError(error)) continue;
      // After a cancellation or a timeout, the transaction may have committed. In that case the row is kept for the undo or
      // for a restart.
      cleanUp(session, () => tickets.close(ticket).catch(ignoreDeleteError));
      throw error;
    }
  }
  throw new UsageError(
    `transaction ${JSON.stringify(plan.name)} inserted ${ticketsMax} rows into holdfast_transactions and could not read any of them back. All its statements must reach the same database.`,
  );
}

/** A restored journal can contain a commit and lack its undo. That is harmless only if the handler fails again. */
function verifyBeforeSuccess({ session, openRecord, history }: Plan, ticket: string): void {
  if ((openRecord === undefined && history?.mayBeLost !== true) || session.start.isTrial === true) return;
  const verify = async (): Promise<void> => {
    await (await openRecord?.())?.requireNotUndone();
    if (history?.mayBeLost === true) await history.requireNotUndone(ticket);
  };
  const { awaitedSchemas } = session.environment;
  (session.successChecks ??= []).push(() => {
    const check = ignoreReads(verify);
    // A test engine waits for the check before it advances its clock.
    awaitedSchemas?.add(check);
    return check.finally(() => awaitedSchemas?.delete(check));
  });
}

/**
 * Deletes a ticket row in the background while the handler continues. The invocation waits for the deletion before it
 * completes, so if the process dies first, the replay repeats the deletion. Does nothing in a replay check, because
 * `holdfast check` must not touch the database.
 */
function cleanUp(session: HandlerSession, remove: () => Promise<void>): void {
  if (session.start.isTrial === true) return;
  const all = Promise.all([removals.get(session.start), ignoreReads(remove)]);
  removals.set(
    session.start,
    all.then(() => undefined),
  );
  session.beforeOutput ??= async () => {
    const late = Promise.withResolvers<void>();
    const { timers, awaitedSchemas } = session.environment;
    const stop = timers.set(CLEAN_UP_MS_MAX, late.resolve);
    // A test engine waits for this cleanup before it advances its clock, as it does for an asynchronous schema.
    awaitedSchemas?.add(late);
    await Promise.race([removals.get(session.start), late.promise]);
    awaitedSchemas?.delete(late);
    stop();
  };
}

function toStepUndo(plan: Plan, one: TicketAttempt, input: NonNullable<Options["undo"]>): StepUndo {
  const { run: undo, ...limits } = typeof input === "function" ? { run: input } : input;
  const { session, tickets, name } = plan;
  const { ticket } = one;
  const prepare = async (
    tx: unknown,
    { commit: earlier, historyTable }: EarlierRecords,
  ): Promise<Plan["work"]> => {
    const state = await tickets.revoke(ticket, tx);
    const recorded = historyTable && (await plan.history?.recordUndo(historyTable, ticket, tx));
    // A partial commit has no result to undo, and skipping it would report its changes as undone.
    if (state.kind === "taken" && one.recorded === undefined && (earlier?.kind ?? "absent") === "absent")
      throw partialCommitError(name);
    return async (handle, execution) => {
      const step = execution as UndoContext;
      if (earlier?.kind === "undone" || recorded?.kind === "undone") return;
      // An operator supplies an omitted result only to the journal.
      const prefersJournal =
        earlier?.kind === "committed" && isPlaceholder(earlier.value) && one.recorded !== undefined;
      if (earlier?.kind === "committed" && !prefersJournal) await undo(handle, earlier.value, step);
      else if (one.recorded !== undefined) await undo(handle, one.recorded.value, step);
      else if (state.kind === "committed")
        await undo(handle, decodeTransactionResult({ session, ticket }, state.result), step);
      else if (recorded?.kind === "committed") await undo(handle, recorded.value, step);
    };
  };
  const steps = async (runStep: UndoStepRunner): Promise<void> => {
    await withTicket({ ...plan, name: UNDO_PREFIX + name, isUndo: true, prepare }, limits, {
      issue: (run) => runStep(UNDO_TICKET_PREFIX + name, run, { ...limits, role: "undo-ticket" }),
      use: (run) => runStep(UNDO_PREFIX + name, run, { ...limits, role: "undo", verifiesOutcome: true }),
    });
  };
  return { [MULTI_STEP_UNDO_KEY]: steps };
}

const DIALECTS: readonly unknown[] = ["postgres", "mysql", "sqlite"];

/** One driver per pool or file, because the SQLite driver queues its transactions. */
const drivers = new WeakMap<object, TxDriver>();

function selectDriver(db: unknown): TxDriver {
  if (typeof db !== "object" || db === null) throw notADatabase(`got ${describeArg(db)}`);
  let driver = drivers.get(db);
  if (driver === undefined) drivers.set(db, (driver = recognize(db)));
  return driver;
}

function recognize(db: object): TxDriver {
  const has = (...names: readonly string[]): boolean =>
    names.every((name) => typeof Reflect.get(db, name) === "function");
  if (has("transaction", "query") && DIALECTS.includes(Reflect.get(db, "dialect")))
    return driverFromDbAdapter(db as DatabaseAdapter<unknown>);
  if (has("getConnection", "promise"))
    throw notADatabase("got a callback-based pool. Pass `pool.promise()` instead");
  if (has("getConnection")) return mysqlDriver(db as MysqlPool<MysqlConnection>);
  if (has("connect") && "totalCount" in db) return postgresDriver(db as PgPool<PgClient>);
  if (has("connect", "query"))
    throw notADatabase(
      "got a single connection, which cannot keep the transactions of concurrent invocations separate",
    );
  if (has("exec", "prepare") && "isTransaction" in db) return sqliteDriver(db as SqliteDatabase);
  if (has("exec", "prepare", "createSession"))
    throw notADatabase("got a DatabaseSync of an old Node version. Use Node 22.16 or later");
  throw notADatabase("got an unsupported object. See docs/guides/transactions.md for query builder adapters");
}

function notADatabase(instead: string): UsageError {
  return new UsageError(
    `transaction requires a pg or mysql2/promise pool, a node:sqlite DatabaseSync, or an adapter, but ${instead}.`,
  );
}
