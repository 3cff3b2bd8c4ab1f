/**
 * Every statement that a transaction function sends through its handle passes through this gate. A closed gate never
 * reopens.
 *
 * The gate passes statements to the driver one at a time. A driver's own queue would send the next statement even if the
 * previous one had ended the transaction, as a deadlock does in MySQL. The database would then autocommit that next
 * statement.
 */
import { UsageError } from "../errors.ts";
import { DurablePromise } from "../replay/durable-operations.ts";
import { errorString } from "../replay/error-conversion.ts";
import { nextMacrotask } from "./event-loop.ts";

export type StatementOutcome = { readonly value: unknown } | { readonly error: unknown };

/** Returns false if the statement with this outcome has ended the transaction. A rejection counts as false. */
export type TransactionOpenCheck = (outcome: StatementOutcome) => boolean | Promise<boolean>;

/** Matches a command that begins or ends a transaction, after any leading comments. */
const TRANSACTION_CONTROL =
  /^(?:\s|--[^\n]*\n|\/\*(?:[^*]|\*(?!\/))*\*\/)*(begin(?!\s+not\s+atomic)|start\s+transaction|commit|end|abort|rollback(?!\s+(?:work\s+|transaction\s+)?to\b))\b/i;

const STREAM_FAILED = new Error("a streaming query failed");

export class SqlTxGuard {
  /** The transaction's name, quoted. */
  readonly #name: string;
  readonly #isOpenAfter: TransactionOpenCheck;
  /** One promise for each statement that is queued or in flight. None of them rejects. */
  readonly #pending = new Set<Promise<void>>();
  readonly #failed: { readonly error: unknown; readonly promise: DurablePromise<unknown> }[] = [];
  /** The last statement in the queue, while the queue is not empty. */
  #tail: Promise<void> | undefined = undefined;
  /** Completes the sentence "the statement was not sent, because …". */
  #closedBecause: string | undefined = undefined;
  #fatal: { readonly error: unknown } | undefined = undefined;
  #hasReturned = false;
  #isFinished = false;
  /** Set if a successful statement has ended the transaction, so part of the work may be committed. */
  #endedEarly: UsageError | undefined = undefined;
  /** The number of queued statements that have not been sent yet. */
  #waiting = 0;
  /** The number of in-flight statements that bypassed the queue. */
  #unqueued = 0;
  #hasStream = false;
  /**
   * True once a statement has been sent while another was still in flight, so that the gate could not confirm that the
   * transaction was still open.
   */
  #hasOverlap = false;
  readonly #cleanUps: ((hasFailed: boolean) => unknown)[] = [];

  constructor(name: string, isOpenAfter: TransactionOpenCheck) {
    this.#name = JSON.stringify(name);
    this.#isOpenAfter = isOpenAfter;
  }

  get isIdle(): boolean {
    return this.#tail === undefined && !this.#hasStream;
  }

  /** True once the function and its statements have finished. From then on, other code may be using the connection. */
  get isFinished(): boolean {
    return this.#isFinished;
  }

  /** True if a statement has ended the transaction without an error, as COMMIT does. */
  get hasEndedEarly(): boolean {
    return this.#endedEarly !== undefined;
  }

  /** The error of the most recent statement that failed, whether or not the function handled it. */
  get lastError(): unknown {
    return this.#failed.at(-1)?.error;
  }

  /** The reason why the transaction must not commit, if there is one. */
  get failure(): { readonly error: unknown } | undefined {
    return this.#fatal ?? this.#failed.find(({ promise }) => !promise.awaited);
  }

  /** Throws if the gate is closed. The transaction cannot commit afterwards, because part of its work is missing. */
  requireOpen(): void {
    if (this.#closedBecause === undefined) return;
    const message = `a statement of transaction ${this.#name} was not sent, because ${this.#closedBecause}`;
    const error = Object.assign(new Error(message), { code: "transaction-closed" });
    this.fail(this.#endedEarly ?? error);
    throw error;
  }

  /** Like `requireOpen`, and also throws for SQL that would begin or end a transaction. */
  requireAllowed(sql: unknown): void {
    this.requireOpen();
    const command = typeof sql === "string" ? TRANSACTION_CONTROL.exec(sql)?.[1] : undefined;
    if (command === undefined) return;
    const error = new UsageError(
      `the function of transaction ${this.#name} sent ${command.toUpperCase()}, so the transaction was rolled back. ` +
        "Holdfast begins and ends the transaction: remove this statement, or use a savepoint.",
    );
    this.close("the function tried to begin or end a transaction");
    this.#fatal = { error };
    throw error;
  }

  /** Calls `send` when all earlier statements have settled, unless the gate has closed by then. An idle gate calls it synchronously. */
  run<Result>(send: () => Result | PromiseLike<Result>, sql?: unknown): Promise<Result> {
    this.#waiting += 1;
    const start = async (): Promise<Result> => {
      if (this.#hasStream) await this.#check({ error: STREAM_FAILED });
      this.#waiting -= 1;
      this.requireAllowed(sql);
      this.#hasOverlap ||= this.#unqueued > 0;
      return await this.#checked(send);
    };
    const statement = this.#tail === undefined ? start() : this.#tail.then(start);
    const leave = (): void => {
      if (this.#tail === tail) this.#tail = undefined;
    };
    const tail = statement.then(leave, leave);
    this.#tail = tail;
    return this.#watched(statement);
  }

  /**
   * Counts an operation as pending without queuing it. Use this if the operation has already started, or if it may send
   * statements itself.
   */
  track<Result>(operation: Promise<Result>): Promise<Result> {
    return this.#watched(this.#checked(() => operation));
  }

  /** Like `track`, but for a statement that was sent without passing through the queue. */
  trackUnqueued<Result>(statement: Promise<Result>): Promise<Result> {
    this.recordBypass();
    this.#hasOverlap ||= this.#unqueued > 0 || !this.isIdle;
    this.#unqueued += 1;
    return this.track(statement.finally(() => (this.#unqueued -= 1)));
  }

  /** Call for a statement that cannot be queued. If it overtakes queued statements, the transaction must not commit. */
  recordBypass(): void {
    if (this.#waiting === 0) return;
    const message =
      `the function of transaction ${this.#name} started a stream, a nested transaction or another statement that cannot be queued ` +
      "while earlier statements were waiting, so the transaction was rolled back. Await the earlier statements first.";
    this.fail(new UsageError(message));
  }

  /** Call when a synchronous statement has failed. The check starts before this returns. */
  recordFailure(error: unknown): void {
    void this.track(this.#check({ error }));
  }

  /** Resolves when the currently queued statements have settled. */
  async whenSent(): Promise<void> {
    await this.#tail;
  }

  /**
   * Call when a stream starts. A stream can end the transaction long before its reader sees the error. After this call, the
   * gate therefore checks that the transaction is still open before each statement.
   */
  recordStream(): void {
    this.recordBypass();
    this.#hasStream = true;
  }

  /** Registers cleanup for a resource that would block the commit or the rollback, such as an open cursor. */
  whenFunctionEnds(cleanUp: (hasFailed: boolean) => unknown): void {
    this.#cleanUps.push(cleanUp);
  }

  /** Prevents the commit. */
  fail(error: unknown): void {
    this.#fatal ??= { error };
  }

  close(because: string): void {
    this.#closedBecause ??= because;
  }

  /** Closes the gate because the last statement has ended the transaction. */
  endedBy(outcome: StatementOutcome): void {
    if (this.#closedBecause !== undefined) return;
    if (!("error" in outcome)) {
      this.#endedEarly = new UsageError(
        `a statement ended transaction ${this.#name} early, so part of it may have been committed without its result. The function must not ` +
          "COMMIT or ROLLBACK, and in MySQL it must not change a table's definition. Check the data before you resume the invocation.",
      );
      return this.close("an earlier statement ended the transaction");
    }
    this.close(`the database rolled back the transaction: ${errorString(outcome.error)}`);
    this.#fatal = this.#hasOverlap ? { error: this.#mayHaveLeaked(outcome.error) } : outcome;
  }

  /**
   * Call when the function has returned. Waits for unawaited statements, including those that their continuations send, and
   * closes the gate.
   */
  async drain(): Promise<void> {
    this.#hasReturned = true;
    do {
      await Promise.all(this.#pending);
      await nextMacrotask();
    } while (this.#pending.size > 0);
    await this.#cleanUp(false);
    if (this.#hasStream) await this.#check({ error: STREAM_FAILED });
    this.close("the function had already returned. Await every statement");
    await Promise.all(this.#pending);
    this.#isFinished = true;
  }

  /**
   * Call when the transaction has failed. Closes the gate, waits for in-flight statements, and returns the cause that the
   * gate recorded, if any.
   */
  async abandon(): Promise<unknown> {
    const cause = this.#endedEarly ?? this.failure?.error;
    this.close("the transaction had failed");
    await this.#cleanUp(true);
    await Promise.all(this.#pending);
    this.#isFinished = true;
    return cause;
  }

  /** Runs the registered cleanup functions. Their errors are ignored, because the commit or the rollback reports the problem. */
  async #cleanUp(hasFailed: boolean): Promise<void> {
    for (const cleanUp of this.#cleanUps.splice(0))
      await Promise.allSettled([(async () => await cleanUp(hasFailed))()]);
  }

  async #checked<Result>(send: () => Result | PromiseLike<Result>): Promise<Result> {
    let outcome: { readonly value: Result } | { readonly error: unknown };
    try {
      outcome = { value: await send() };
    } catch (error) {
      outcome = { error };
    }
    await this.#check(outcome);
    if ("error" in outcome) throw outcome.error;
    return outcome.value;
  }

  async #check(outcome: StatementOutcome): Promise<void> {
    try {
      if (this.#closedBecause === undefined && !(await this.#isOpenAfter(outcome))) this.endedBy(outcome);
    } catch (error) {
      this.endedBy("error" in outcome ? outcome : { error });
    }
  }

  /**
   * Creates the error that pauses the invocation when statements may have been autocommitted. A retry could apply them
   * twice, so an operator has to decide.
   */
  #mayHaveLeaked(cause: unknown): UsageError {
    return new UsageError(
      `the database rolled transaction ${this.#name} back (${errorString(cause)}) while its library had several statements in flight, so ` +
        "some may have been committed individually. Check the data before you resume the invocation, and await each statement before the next.",
      { cause },
    );
  }

  /**
   * Tracks a statement until it settles. A failed statement prevents the commit unless the function could have handled the
   * error. That requires that the function awaited the statement, and had not yet returned when the statement failed.
   */
  #watched<Result>(statement: Promise<Result>): Promise<Result> {
    const promise = new DurablePromise<Result>((resolve) => resolve(statement));
    const pending: Promise<void> = Promise.prototype.then.call(
      promise,
      () => void this.#pending.delete(pending),
      (error: unknown) => {
        this.#pending.delete(pending);
        this.#failed.push({ error, promise });
        if (this.#hasReturned) this.fail(error);
      },
    ) as Promise<void>;
    this.#pending.add(pending);
    return promise;
  }
}
