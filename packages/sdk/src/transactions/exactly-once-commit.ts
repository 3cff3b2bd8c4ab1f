/**
 * One execution of a transaction's step. Any number of executions may run with the same ticket, in any process, and at most
 * one of them commits.
 */
import { TICKET_USED_MESSAGE, TICKET_USED_CODE } from "@holdfast/protocol";

import type { StepContext } from "../context.ts";
import { asTerminalError, isPauseError, StepExhaustedError, TerminalError, UsageError } from "../errors.ts";
import type { ValuePlace } from "../replay/environment.ts";
import { errorString } from "../replay/error-conversion.ts";
import { decodeCommittedResult, encodeCommittedResult } from "../replay/omitted-results.ts";
import { ENDS_ATTEMPT_SYMBOL } from "../replay/step-runner.ts";
import type { CommitDedupRow, TxCommitState } from "./commit-deduplication.ts";
import type { CommitHistoryTable } from "./commit-history-table.ts";
import type { CommitHistoryEntry, EarlierCommit } from "./commit-history.ts";
import type { CommitTicketTable, CommitTicketState } from "./commit-ticket-table.ts";
import { cachedDbDefaults } from "./db-session-settings.ts";
import { withLockAdvice } from "./lock-advice.ts";
import { runTransactionBody, type OpenTransaction, type TransactionSpec } from "./transaction-body.ts";

// Distinguishes a commit that the database rejected permanently from one that can be retried.

/**
 * SQLSTATE classes whose cause is transient or can be fixed without changing the data: connection, transaction state,
 * authorization, serialization, privileges and missing objects, resources, locks, operator intervention, system and internal
 * errors. Triggers can raise any other class.
 */
const TEMPORARY_SQLSTATE = /^(?:08|25|28|40|42|5[3578]|XX)/;
const SQLITE_CONSTRAINT = 19;

/**
 * Converts a COMMIT error into a TerminalError if a deferred constraint or trigger rejected the data. The transaction
 * function cannot catch such an error, and a retry would write the same data.
 */
function commitFailure(name: string, error: unknown): unknown {
  const rejection = findRejection(error, 0);
  if (rejection === undefined) return error;
  const message = `the database rejected the commit of transaction ${JSON.stringify(name)}: ${errorString(rejection)}`;
  return new TerminalError(message, { code: "commit-rejected", status: 409, cause: error });
}

/**
 * Searches an error and its wrapped errors for a permanent rejection. Libraries wrap the driver's error in `cause`, or in
 * `meta.driverAdapterError` (Prisma).
 */
function findRejection(error: unknown, depth: number): unknown {
  if (typeof error !== "object" || error === null || depth > 4) return undefined;
  const { code, originalCode, severity, errcode, cause, meta } = error as Readonly<Record<string, unknown>>;
  // Only errors sent by PostgreSQL have a severity.
  const state = originalCode ?? (severity === undefined ? undefined : code);
  if (typeof state === "string" && state.length === 5 && !TEMPORARY_SQLSTATE.test(state))
    return error instanceof Error ? error : Reflect.get(error, "originalMessage");
  if (String(originalCode ?? code).startsWith("SQLITE_CONSTRAINT")) return error;
  if (typeof errcode === "number" && errcode % 256 === SQLITE_CONSTRAINT) return error;
  return findRejection(cause ?? Reflect.get(Object(meta) as object, "driverAdapterError"), depth + 1);
}

export type TicketedTransaction = TransactionSpec & {
  readonly tickets: CommitTicketTable;
  readonly ticket: string;
  /** The `attempts` of the step's `retry` policy. */
  readonly attempts: number;
  /** Set if the transaction has `deduplicate`. An undo has the record of the transaction that it reverses. */
  readonly openRecord: (() => Promise<CommitDedupRow>) | undefined;
  /** Set if the engine has a restore window. An undo has the entry of the transaction that it reverses. */
  readonly history: CommitHistoryEntry | undefined;
  /** Runs in the transaction before the function, and returns the function to call instead. */
  readonly prepare?: (tx: unknown, earlier: EarlierRecords) => Promise<TransactionSpec["work"]>;
};

export type EarlierRecords = {
  readonly commit: TxCommitState | undefined;
  readonly historyTable: CommitHistoryTable | undefined;
};

type OpenRecords = {
  readonly record: CommitDedupRow | undefined;
  readonly historyTable: CommitHistoryTable | undefined;
};

export async function commitWithTicket(use: TicketedTransaction, step: StepContext): Promise<unknown> {
  if (use.history?.mayBeLost === true && use.isUndo !== true) {
    const lost = await reuseLostCommit(use, use.history, step).catch(throwUnverified);
    if (lost !== undefined) return lost.value;
  }
  try {
    // The last attempt timed out, possibly during COMMIT. This execution only checks its outcome.
    if (step.attempt > use.attempts) throw timeoutError(use);
    return await commitOnce(use, step);
  } catch (error) {
    if (step.signal.aborted || isPauseError(error) || isTicketUsedError(error)) throw error;
    const state = await stateAfter(use, error, step);
    if (state?.kind === "committed") return decodeTransactionResult(use, state.result);
    const earlier = isLastError(use, error, step) ? await earlierCommit(use, error) : undefined;
    if (earlier?.kind === "committed") return earlier.value;
    throw error;
  }
}

/** The row is adopted together with the ticket's commit, so after a crash, the next attempt finds the result in either of them. */
async function reuseLostCommit(
  use: TicketedTransaction,
  history: CommitHistoryEntry,
  { signal }: StepContext,
): Promise<EarlierCommit | undefined> {
  const { db, tickets, ticket } = use;
  const table = await history.open();
  for (;;) {
    const own = await history.reuseOwn(table, ticket);
    if (own !== undefined) return own;
    const lost = await history.findLost(table, signal);
    if (lost === undefined) return undefined;
    const adopt = async (tx: unknown): Promise<void> => {
      const { state, mark } = await tickets.take(ticket, tx);
      if (state.kind === "gone") throw ticketUsedError();
      if (state.kind === "taken") throw partialCommitError(use.name);
      if (state.kind === "committed" || !(await history.adopt(table, lost.id, ticket, tx))) throw LOST_RACE;
      await tickets.store(ticket, mark, encodeTransactionResult(use, lost.value), tx);
    };
    await db
      .transaction(adopt, { isolationLevel: undefined, readOnly: false, signal })
      .catch((error: unknown) => {
        if (error !== LOST_RACE) throw error;
      });
    // The ticket may have been committed before the engine had a restore window.
    const state = await tickets.read(ticket);
    if (state.kind === "committed") return { id: lost.id, value: decodeTransactionResult(use, state.result) };
    signal.throwIfAborted();
  }
}

/** Rolls back an adoption that another execution or transaction has preceded. */
const LOST_RACE = new Error("the lost commit has already been reused");

/** A failure means "no effect", so the step must not fail while a lost commit of it cannot be ruled out. */
export function throwUnverified(error: unknown): never {
  if (isPauseError(error) || isTicketUsedError(error)) throw error;
  throw unverifiedError(error, error);
}

function ticketUsedError(): TerminalError {
  return new TerminalError(TICKET_USED_MESSAGE, { status: 410, code: TICKET_USED_CODE });
}

async function commitOnce(use: TicketedTransaction, step: StepContext): Promise<unknown> {
  const { db, tickets, name, ticket, isolationLevel } = use;
  const defaults = await cachedDbDefaults(db);
  const records = { record: await use.openRecord?.(), historyTable: await use.history?.open() };
  // Capture the result here, because an adapter might not return it.
  let finished: { readonly value: unknown } | undefined;
  const work = async (tx: unknown): Promise<unknown> => {
    finished = undefined;
    finished = { value: await workOnce(use, { tx, step, defaults }, records) };
    return finished.value;
  };
  try {
    await db.transaction(work, { isolationLevel, readOnly: false, signal: step.signal });
  } catch (error) {
    throw finished === undefined ? error : commitFailure(name, error);
  }
  if (finished === undefined || !(db.confirmsCommit || (await tickets.read(ticket)).kind === "committed"))
    throw new Error(
      `the adapter reported success, but transaction ${JSON.stringify(name)} was not committed`,
    );
  return finished.value;
}

async function workOnce(
  use: TicketedTransaction,
  open: OpenTransaction,
  { record, historyTable }: OpenRecords,
): Promise<unknown> {
  const { tickets, name, ticket } = use;
  const { tx } = open;
  const { state, mark } = await tickets.take(ticket, tx).catch((error: unknown) => {
    throw withLockAdvice(name, error);
  });
  if (state.kind === "committed") return decodeTransactionResult(use, state.result);
  // The ticket no longer exists. If this attempt has been superseded, the error never reaches the journal. If this is the
  // newest attempt, it records the error and issues a new ticket.
  if (state.kind === "gone") throw ticketUsedError();
  if (state.kind === "taken") throw partialCommitError(name);
  const earlier = await record?.lock(tx);
  // Store the result before the commit, so that the transaction is rolled back if the codec fails.
  const storeInTicket = async (value: unknown): Promise<void> => {
    const bytes = encodeTransactionResult(use, value);
    if (!(await tickets.store(ticket, mark, bytes, tx))) throw rolledBackError(name);
    if (historyTable !== undefined && use.isUndo !== true)
      await use.history?.record(historyTable, ticket, value, tx);
  };
  if (earlier?.kind === "committed" && use.isUndo !== true) {
    await storeInTicket(earlier.value);
    return earlier.value;
  }
  const store = async (value: unknown): Promise<void> => {
    await storeInTicket(value);
    await (use.isUndo === true ? record?.markUndone(tx) : record?.markCommitted(value, tx));
  };
  const work = (await use.prepare?.(tx, { commit: earlier, historyTable })) ?? use.work;
  return await runTransactionBody({ ...use, work }, { ...open, store });
}

/**
 * Returns the ticket's state after an error. An error does not prove that nothing was committed, because the response to
 * COMMIT may have been lost or another execution may have committed first. The ticket is therefore closed before a failure
 * becomes the step's outcome. Until that succeeds, the step has no outcome.
 */
async function stateAfter(
  use: TicketedTransaction,
  error: unknown,
  step: StepContext,
): Promise<CommitTicketState | undefined> {
  const { tickets, ticket } = use;
  if (!isLastError(use, error, step)) return await tickets.read(ticket).catch(() => undefined);
  let state: CommitTicketState;
  try {
    await tickets.close(ticket);
    state = await tickets.read(ticket);
  } catch (cause) {
    throw unverifiedError(error, cause);
  }
  if (state.kind === "taken") throw partialCommitError(use.name);
  return state;
}

/** A failure means "no effect", which is untrue if the transaction was committed with another ticket before a restore. */
async function earlierCommit(use: TicketedTransaction, error: unknown): Promise<TxCommitState | undefined> {
  try {
    return use.isUndo === true ? undefined : await (await use.openRecord?.())?.read();
  } catch (cause) {
    throw isPauseError(cause) ? cause : unverifiedError(error, cause);
  }
}

function isLastError(use: TicketedTransaction, error: unknown, step: StepContext): boolean {
  return asTerminalError(error) !== undefined || step.attempt >= use.attempts;
}

function unverifiedError(error: unknown, cause: unknown): Error {
  const message = `${errorString(error)}; could not query the database to check whether the transaction was committed`;
  return Object.assign(new Error(message, { cause }), { [ENDS_ATTEMPT_SYMBOL]: true });
}

function encodeTransactionResult({ session, name, ticket }: TicketedTransaction, value: unknown): Uint8Array {
  try {
    return encodeCommittedResult(session, value, name, resultLocation(ticket));
  } catch (error) {
    if (isPauseError(error))
      error.message +=
        " The transaction was rolled back, so you can fix the cause and resume the invocation.";
    throw error;
  }
}

export function decodeTransactionResult(
  { session, ticket }: Pick<TicketedTransaction, "session" | "ticket">,
  bytes: Uint8Array,
): unknown {
  return decodeCommittedResult(session, bytes, resultLocation(ticket));
}

/**
 * Returns a location that lets a codec bind the stored result to the ticket. It cannot collide with the location of a
 * journal step.
 */
function resultLocation(ticket: string): ValuePlace {
  return { kind: "step", journal: ticket, completionId: 0 };
}

export function isTicketUsedError(error: unknown): boolean {
  return asTerminalError(error)?.code === TICKET_USED_CODE;
}

function timeoutError({ name, attempts }: TicketedTransaction): StepExhaustedError {
  const times = attempts === 1 ? "once" : `${attempts} times`;
  return new StepExhaustedError(
    `step ${JSON.stringify(name)} failed ${times}; its last attempt exceeded the timeout`,
  );
}

export function partialCommitError(name: string): UsageError {
  return new UsageError(
    `part of transaction ${JSON.stringify(name)} was committed without its result. Its function must not COMMIT, and in MySQL ` +
      "it must not change a table's definition. Check the data, then set the step's result with `holdfast invocations complete-step`.",
  );
}

function rolledBackError(name: string): UsageError {
  return new UsageError(
    `transaction ${JSON.stringify(name)} was rolled back before its function returned, so later statements may have been committed ` +
      "individually. The function must not ROLLBACK. Check the data before you resume the invocation.",
  );
}
