/** Calls a transaction function with a guarded handle, and decides whether the transaction may commit. */
import type { StepContext } from "../context.ts";
import { isPauseError, isRetryableError, asTerminalError } from "../errors.ts";
import { errorString } from "../replay/error-conversion.ts";
import type { HandlerSession } from "../replay/session.ts";
import type { IsolationLevel } from "./database.ts";
import { readDbSettings, restoreDbSettings, type DbSessionDefaults } from "./db-session-settings.ts";
import type { TxDriver } from "./drivers/driver.ts";
import { SqlTxGuard } from "./statement-guard.ts";

export type TransactionSpec = {
  readonly session: HandlerSession;
  readonly db: TxDriver;
  readonly name: string;
  readonly isUndo?: true;
  readonly isolationLevel: IsolationLevel | undefined;
  readonly work: (tx: unknown, step: StepContext) => unknown;
};

export type OpenTransaction = {
  readonly tx: unknown;
  readonly step: StepContext;
  readonly defaults: DbSessionDefaults;
  /** Writes the function's result in the transaction. Absent if the transaction is read-only. */
  readonly store?: (value: unknown) => Promise<void>;
};

/** When this settles, the handle is closed and none of its statements is pending. The caller commits only if this resolves. */
export async function runTransactionBody(plan: TransactionSpec, open: OpenTransaction): Promise<unknown> {
  const { session, db, name } = plan;
  const { tx, step, defaults, store } = open;
  const gate = new SqlTxGuard(name, (outcome) => db.isOpenAfter(outcome, tx));
  const abort = (): void => gate.close(`the step was stopped: ${errorString(step.signal.reason)}`);
  const requireSuccess = (): void => {
    step.signal.throwIfAborted();
    if (gate.failure !== undefined) throw gate.failure.error;
  };
  const settings = { before: await readDbSettings(db, tx, store === undefined), defaults };
  step.signal.throwIfAborted();
  step.signal.addEventListener("abort", abort);
  try {
    const call = (): unknown => plan.work(db.guard(tx, gate), step);
    // An unawaited branch, as in `forEach(async …)`, reports its failure only as an unhandled rejection.
    const { contexts } = session.environment;
    const watched = (): unknown =>
      contexts === undefined ? call() : contexts.watchRejections((error) => gate.fail(error), call);
    // Intercept only the function, so that a replaced error cannot bypass the check of whether the transaction committed.
    const value = await (session.stepInterceptors?.wrap(name, watched, plan.isUndo) ?? watched)(step);
    await gate.drain();
    requireSuccess();
    const beforeCommit = await restoreDbSettings(db, tx, settings).catch((error: unknown) => {
      if (db.dialect !== "postgres" || gate.lastError === undefined) throw error;
      // A read-only transaction has no changes to lose, and its rollback restores the settings.
      if (store !== undefined) throw abortedError(name, gate.lastError);
      return undefined;
    });
    await store?.(value);
    if (beforeCommit !== undefined) await db.query(beforeCommit, tx);
    requireSuccess();
    return value;
  } catch (error) {
    const cause = await gate.abandon();
    // In MySQL a rollback does not restore the settings.
    if (db.dialect === "mysql") await restoreDbSettings(db, tx, settings).catch(() => db.discard?.(tx));
    // Unless the function threw deliberately, prefer the cause that the gate recorded. The function's error is probably only
    // a consequence, such as "current transaction is aborted".
    const isDeliberate =
      asTerminalError(error) !== undefined || isPauseError(error) || isRetryableError(error);
    throw isDeliberate && !isPauseError(cause) ? error : (cause ?? error);
  } finally {
    // Discard the connection, because the function had no chance to release session state that outlives the commit, such as
    // a role or LOCK TABLES locks.
    if (gate.hasEndedEarly) db.discard?.(tx);
    step.signal.removeEventListener("abort", abort);
  }
}

function abortedError(name: string, cause: unknown): Error {
  return new Error(
    `PostgreSQL aborted transaction ${JSON.stringify(name)}, because a statement failed: ${errorString(cause)}. ` +
      "To continue after a failed statement, roll back to a savepoint.",
    { cause },
  );
}
