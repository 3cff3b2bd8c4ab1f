/** Calls the function of a transaction with a guarded handle, and decides whether the transaction may commit. */
import type { StepContext } from "../context.ts";
import { isPauseError } from "../errors.ts";
import { messageOf } from "../replay/failure.ts";
import type { Session } from "../replay/session.ts";
import type { IsolationLevel } from "./database.ts";
import type { Driver } from "./drivers/driver.ts";
import { restoreDefaults, type Defaults } from "./session-settings.ts";
import { StatementGate } from "./statement-gate.ts";

export type TransactionPlan = {
  readonly session: Session;
  readonly db: Driver;
  readonly name: string;
  readonly isolationLevel: IsolationLevel | undefined;
  readonly work: (tx: unknown, step: StepContext) => unknown;
};

export type OpenTransaction = {
  readonly tx: unknown;
  readonly step: StepContext;
  readonly defaults: Defaults;
  /** Absent in a read-only transaction. */
  readonly ticket?: {
    /** False if the transaction that took the ticket has been rolled back. */
    isHeld(): Promise<boolean>;
    store(value: unknown): Promise<void>;
  };
};

/** When this settles, the handle is dead and none of its statements is pending. The caller commits only if this resolves. */
export async function callFunction(plan: TransactionPlan, open: OpenTransaction): Promise<unknown> {
  const { session, db, name } = plan;
  const { tx, step, defaults, ticket } = open;
  const gate = new StatementGate(name, (outcome) => db.isOpenAfter(outcome, tx) ?? ticket?.isHeld() ?? true);
  const abort = (): void => gate.close(`the step was stopped: ${messageOf(step.signal.reason)}`);
  const requireSuccess = (): void => {
    step.signal.throwIfAborted();
    if (gate.failure !== undefined) throw gate.failure.error;
  };
  step.signal.throwIfAborted();
  step.signal.addEventListener("abort", abort);
  try {
    const value = await plan.work(db.guard(tx, gate), step);
    await gate.drain((callback) => session.environment.turns.whenQuiet(callback));
    requireSuccess();
    const beforeCommit = await restoreDefaults(db, defaults, tx).catch((error: unknown) => {
      if (db.dialect !== "postgres" || gate.lastError === undefined) throw error;
      // A read-only transaction has nothing to lose, and its rollback restores the settings.
      if (ticket !== undefined) throw abortedBy(name, gate.lastError);
      return undefined;
    });
    await ticket?.store(value);
    if (beforeCommit !== undefined) await db.query(beforeCommit, tx);
    requireSuccess();
    return value;
  } catch (error) {
    gate.close("the transaction had failed");
    await gate.settled();
    // In MySQL a rollback does not restore the settings. If this fails too, the connection is broken.
    if (db.dialect === "mysql") await restoreDefaults(db, defaults, tx).catch(() => undefined);
    throw isPauseError(gate.failure?.error) ? gate.failure.error : error;
  } finally {
    step.signal.removeEventListener("abort", abort);
  }
}

function abortedBy(name: string, cause: unknown): Error {
  return new Error(
    `PostgreSQL aborted transaction ${JSON.stringify(name)}, because a statement failed: ${messageOf(cause)}. ` +
      "To continue after a failed statement, roll back to a savepoint.",
    { cause },
  );
}
