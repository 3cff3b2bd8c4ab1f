/**
 * The SDK's end of one attempt: replays the journal, then continues live. It does no I/O and reads no clock or random numbers
 * itself: what it sends depends only on the messages it gets, on the handler, and on its environment.
 *
 * Why a replay has the same outcome as the first run: the handler gets its notifications one at a time, in the order of the
 * journal, each after all code that the one before has started has run (`inbox.ts`). So its commands are a function of the
 * notifications before them, whatever combination of promises it awaits.
 */
import {
  ABORT_TIMEOUT,
  CANCEL_SIGNAL,
  HANDED_OVER,
  KILLED,
  MessageType,
  type Command,
  type EngineEnd,
  type EngineMessage,
  type ErrorMessage,
  type InputCommand,
  type Notification,
  type SdkEnd,
  type SdkMessage,
  type StartMessage,
} from "@holdfast/protocol";

import type { RunOptions, StepContext } from "../context.ts";
import { retryAfterMs } from "../definition/retry.ts";
import { CancelledError, NestedOperationError, readable, terminalErrorOf, TimeoutError } from "../errors.ts";
import type { StandardSchema } from "../standard-schema.ts";
import { handlerError, protocolViolation } from "./attempt-error.ts";
import type { CallSites, Entry } from "./call-site.ts";
import { CommandStream, type CommandStreamHost, type IssuedCommand } from "./command-stream.ts";
import { DurablePromise } from "./durable-promise.ts";
import { EarlyEnd, handOver, type EarlyEndHost } from "./early-end.ts";
import type { Environment } from "./environment.ts";
import { logFailedAttempt, logFailedStep, logLateCall, logUnhandled, logWarning } from "./failure-log.ts";
import { FencingTokens } from "./fencing-tokens.ts";
import { finishHandler, type FinishHost, type Outcome, type Undoable } from "./finish.ts";
import { Inbox, isIncoming, type Incoming, type InboxReader } from "./inbox.ts";
import { LazyAbort } from "./lazy-abort.ts";
import { groupOf } from "./left-executions.ts";
import { queueMicrotask } from "./microtask.ts";
import { OperationTable } from "./operation-table.ts";
import { describeOperation, Operation, type Awaited, type OperationKind, type Reader } from "./operation.ts";
import type { RejectionListener } from "./rejection-guard.ts";
import { RunStep, type StepHost } from "./run-step.ts";
import { isNote, SchemaNotes } from "./schema-notes.ts";
import { Steps, valueFor } from "./steps.ts";
import { StoredValues } from "./stored-values.ts";

/** The handler that a session runs. */
export interface Program {
  readonly callSites: CallSites;
  readonly output: StandardSchema | undefined;
  /** True for exclusive handlers of an object: only one runs for each key. */
  readonly isExclusive: boolean;
  /** Calls the handler, and then `session.handlerStarted` at once. May throw, or return a promise. */
  invoke(session: Session, input: InputCommand): unknown;
}

export class Session
  implements SdkEnd, StepHost, InboxReader, FinishHost, CommandStreamHost, EarlyEndHost, RejectionListener
{
  readonly start: StartMessage;
  readonly environment: Environment;
  readonly group: string;
  readonly values: StoredValues = new StoredValues(this);
  /** Steps with an undo function, in the order in which they started. */
  readonly undoables: Undoable[] = [];
  isDraining = false;
  readonly notes: SchemaNotes;
  readonly #engine: EngineEnd;
  readonly #program: Program;
  readonly #commands: CommandStream;
  readonly #operations = new OperationTable();
  readonly #inbox: Inbox;
  readonly #steps = new Steps(() => this.notes.holdsSteps);
  readonly #earlyEnd = new EarlyEnd(this);
  readonly #fencingTokens: FencingTokens;
  #entriesMissing: number;
  #input: InputCommand | undefined = undefined;
  #isOver = false;
  /** The handler has returned, and its result is being recorded. Abandoned branches of the handler can issue nothing any more. */
  #isFinishing = false;
  /** The handler has ended for good, and no later call of `ctx` has been reported yet. */
  #reportsLateCall = false;
  /** What the handler threw, while steps that it left behind are still running. */
  #failure: ErrorMessage | undefined = undefined;
  /** A command or the result of a step was sent. */
  #hasAddedEntries = false;
  #isCancelPending = false;
  #guardDepth = 0;
  #lastCompletionId = 0;
  readonly #abort = new LazyAbort();

  constructor(start: StartMessage, engine: EngineEnd, environment: Environment, program: Program) {
    this.start = start;
    this.environment = environment;
    this.group = groupOf(start, program.isExclusive);
    this.#program = program;
    this.#inbox = new Inbox(environment.turns, this);
    this.#commands = new CommandStream(this);
    this.notes = new SchemaNotes(this, engine, this.#commands, this.#inbox);
    this.#engine = this.notes;
    this.#entriesMissing = start.knownEntries;
    this.#fencingTokens = new FencingTokens(start);
    environment.left.attemptBegins(this);
    if (start.knownEntries < 1) this.#refuse("a journal has at least one entry, the input");
  }

  // -- the engine's side -----------------------------------------------------------------------------------------------

  receive(message: EngineMessage): void {
    if (this.#isOver) return;
    if (message.type === MessageType.SuspendRequest) {
      this.isDraining ||= message.drains === true;
      this.#earlyEnd.request();
    } else if (message.type === MessageType.AwaitingRequest) {
      this.environment.turns.whenQuiet(() => this.#tellAwaited());
    } else if (message.type === MessageType.Start) {
      this.#refuse("a second Start");
    } else if (this.#entriesMissing > 0) {
      this.#load(message);
    } else if (isIncoming(message)) {
      if (!this.notes.acknowledge(message)) this.#inbox.push(message);
    } else {
      this.#refuse("a command that is not part of the journal");
    }
  }

  #tellAwaited(): void {
    this.send({ type: MessageType.Awaiting, ...this.#operations.awaitingSet(this.#operations.awaited()) });
  }

  abort(reason: string): void {
    if (this.#isOver) return;
    if (reason === HANDED_OVER) this.#steps.leave();
    const message = `the attempt was aborted: ${reason}`;
    this.#close(reason === ABORT_TIMEOUT ? new TimeoutError(message) : new Error(message), reason !== KILLED);
  }

  #load(message: EngineMessage): void {
    this.#entriesMissing -= 1;
    if (isNote(message)) this.notes.load(message);
    else if (isIncoming(message)) this.#inbox.load(message);
    else if (message.type === MessageType.Input) this.#input = message;
    else this.#commands.load(message as Command);
    if (this.#entriesMissing === 0) queueMicrotask(() => this.#begin());
  }

  #begin(): void {
    if (this.#isOver) return;
    const input = this.#input;
    if (input === undefined) {
      this.#end(protocolViolation("a journal without an input"));
      return;
    }
    if (this.#inbox.known === 0 && this.#commands.remaining === 0) this.#steps.release();
    const { contexts } = this.environment;
    const invoke = (): unknown => this.#program.invoke(this, input);
    let result: unknown;
    try {
      result = contexts === undefined ? invoke() : contexts.runHandler(this, invoke);
    } catch (error) {
      this.finish({ kind: "threw", error });
      return;
    }
    Promise.resolve(result).then(
      (value) => this.finish({ kind: "returned", value }),
      (error: unknown) => this.finish({ kind: "threw", error }),
    );
  }

  handlerStarted(): void {
    this.#inbox.open();
    if (!this.#steps.mayStart && this.#inbox.known === 0) {
      this.environment.turns.whenQuiet(() => this.knownDelivered());
    }
  }

  get hasWanted(): boolean {
    return this.#operations.named.hasWanted;
  }

  deliverWanted(): void {
    this.#operations.beginRound();
    this.#operations.named.deliverWanted();
    this.#earlyEnd.lookAgain();
  }

  deliver(message: Incoming): void {
    this.#operations.beginRound();
    this.#commands.delivers("completionId" in message ? message.completionId : 0);
    if (message.type === MessageType.RunAck) this.#acknowledge(message.completionId);
    else if (message.type === MessageType.Signal && message.index === CANCEL_SIGNAL) this.#cancel();
    else this.#settle(message);
    this.#earlyEnd.lookAgain();
  }

  #settle(notification: Notification): void {
    if (notification.type === MessageType.Signal) {
      this.#operations.deliverSignal(notification);
      return;
    }
    const operation = this.#operations.complete(notification.completionId, notification.result);
    if (operation === undefined) return;
    if (operation.step !== undefined) this.#steps.settled(operation.step as RunStep);
    if (operation.call !== undefined) this.#learnCallee(operation.call, notification);
  }

  #acknowledge(completionId: number): void {
    const step = this.#operations.byCompletion(completionId)?.step as RunStep | undefined;
    if (step?.proposal === undefined) {
      this.#refuse(`an acknowledgement of step ${completionId}, for which nothing was proposed`);
      return;
    }
    this.#fencingTokens.acknowledged(completionId);
    this.#steps.settled(step);
    this.#operations.complete(completionId, step.proposal);
  }

  /**
   * Every known notification has been delivered. If the code has also issued all recorded commands, steps without a result start
   * now.
   */
  knownDelivered(): void {
    if (this.#isOver || this.#inbox.isHeld || !this.#commands.checkComplete()) return;
    this.notes.flush();
    this.#steps.release();
    this.#earlyEnd.lookAgain();
  }

  resumed(): void {
    // At once: a suspension in between would wait for a step that no attempt is executing.
    if (this.#steps.mayStart) this.#steps.release();
    if (this.#inbox.known === 0) this.environment.turns.whenQuiet(() => this.knownDelivered());
  }

  describeAwaited(): string {
    return this.#operations.awaited().map(describeOperation).join(", ");
  }

  // -- the handler's side ----------------------------------------------------------------------------------------------

  get callSites(): CallSites {
    return this.#program.callSites;
  }

  /** True while the handler only repeats what earlier attempts did. */
  get isReplaying(): boolean {
    return this.#commands.remaining > 0 || this.#inbox.known > 0;
  }

  get invocationId(): string {
    return this.start.invocationId;
  }

  /** Aborts when the attempt ends before the handler returns. */
  get abortSignal(): AbortSignal {
    return this.#abort.signal;
  }

  /** Throws a NestedOperationError if `ctx` is used inside a step. Reports the first use after the end of the handler. */
  assertOutsideStep(what: string): void {
    if (this.#guardDepth > 0 || this.environment.contexts?.step() === this)
      throw new NestedOperationError(
        `${what} was used inside the function of a ctx.run. A step is recorded as a whole, so nothing in it can be durable by ` +
          "itself: call it before or after the step, and pass the result in.",
      );
    if (!this.#reportsLateCall) return;
    this.#reportsLateCall = false;
    logLateCall(this, what);
  }

  /** The next recorded command, for operations whose form depends on it. */
  peekRecorded(): Command | undefined {
    return this.#commands.peek();
  }

  /** A completion id for a command that has two. This one comes first. */
  nextCompletionId(entry: Entry): number {
    return this.#ignores(entry) ? 0 : this.#takeCompletionId();
  }

  #takeCompletionId(): number {
    this.#lastCompletionId += 1;
    return this.#lastCompletionId;
  }

  #ignores(entry: Entry | undefined): boolean {
    return this.#isOver || (this.#isFinishing && entry !== undefined);
  }

  /**
   * Adds a command to the journal. Returns the recorded command on a replay, the given one if it is new, and `undefined` after
   * the attempt has ended.
   *
   * @param entry The SDK's function that the user called; undefined for commands that the SDK issues by itself.
   */
  issue(command: IssuedCommand, entry?: Entry): Command | undefined {
    if (this.#ignores(entry)) return undefined;
    const wasReplay = this.#commands.remaining > 0;
    this.#hasAddedEntries ||= !wasReplay;
    const issued = this.#commands.issue(command, entry);
    if (wasReplay && this.#commands.remaining === 0 && this.#inbox.known === 0) {
      this.environment.turns.whenQuiet(() => this.knownDelivered());
    }
    return issued;
  }

  /**
   * Starts an operation with a command of its own. It is rejected at once if a cancel has been waiting for the handler's next
   * wait, and never settles if the attempt has ended.
   */
  request<Value>(
    kind: OperationKind,
    name: string,
    build: (completionId: number) => IssuedCommand,
    read: Reader<Value>,
    entry: Entry,
  ): Operation<Value> {
    const completionId = this.nextCompletionId(entry);
    const operation = new Operation(kind, name, { kind: "completion", id: completionId }, read);
    if (this.#rejectIfCancelled(operation as Operation)) return operation;
    const issued = this.issue(build(completionId), entry);
    if (issued === undefined) return operation;
    if (issued.type === MessageType.Sleep) {
      const { now, elapsed } = this.environment;
      operation.endsAt = elapsed() + issued.wakeUpAt - now();
      this.#earlyEnd.noteWait(operation.endsAt);
    }
    this.#operations.add(operation as Operation);
    return operation;
  }

  /** Starts an operation without a command: another party settles it. */
  expect<Value>(kind: OperationKind, name: string, awaits: Awaited, read: Reader<Value>): Operation<Value> {
    const operation = new Operation(kind, name, awaits, read);
    if (!this.#isOver && !this.#rejectIfCancelled(operation as Operation)) {
      this.#operations.add(operation as Operation);
      if (awaits.kind === "named signal") this.#inbox.lookAgain();
    }
    return operation;
  }

  /** Runs a step, or takes its recorded result. */
  run(
    name: string,
    run: (step: StepContext) => unknown,
    options?: RunOptions<unknown>,
    entry?: Entry,
    undoes?: RunStep,
  ): DurablePromise<unknown> {
    const completionId = this.#ignores(entry) ? 0 : this.#takeCompletionId();
    const place = this.values.step(completionId);
    const read = this.values.reader(place);
    const operation = new Operation("run", name, { kind: "completion", id: completionId }, read);
    if (this.#rejectIfCancelled(operation)) return operation.promise;
    const mayStartLater = options !== undefined || !this.#steps.mayStart || this.notes.holdsSteps;
    const step = new RunStep(this, operation, {
      run,
      options,
      place,
      completionId,
      keptKey: this.#commands.keyOfStep(name, completionId),
      commandIndex: this.#commands.nextIndex,
      failures: valueFor(this.start.stepFailures, completionId),
      // Where results arrive within the attempt, few attempts begin before the back-off is over. There the step is executed at once.
      delayMs: this.environment.acknowledges ? 0 : valueFor(this.start.stepDelays ?? [], completionId),
      context: undoes?.context ?? (mayStartLater ? this.environment.contexts?.capture() : undefined),
      undoes,
    });
    if (this.issue({ type: MessageType.Run, completionId, name }, entry) === undefined)
      return operation.promise;
    operation.step = step;
    this.#operations.add(operation);
    if (options?.undo !== undefined) this.undoables.push({ step, undo: options.undo });
    if (operation.isSettled) return operation.promise;
    this.#steps.add(step);
    if (this.notes.holdsSteps) this.#earlyEnd.lookAgain();
    return operation.promise;
  }

  send(message: SdkMessage): void {
    if (!this.#isOver) this.#engine.receive(message);
  }

  callStep(run: (step: StepContext) => unknown, step: StepContext): unknown {
    const { contexts } = this.environment;
    this.#guardDepth += 1;
    try {
      return contexts === undefined ? run(step) : contexts.runStep(this, run, step);
    } finally {
      this.#guardDepth -= 1;
    }
  }

  nextFencingToken(): number {
    return this.#fencingTokens.next();
  }

  warn(message: string): void {
    logWarning(this, message);
  }

  stepChanged(step: RunStep): void {
    if (step.state === "backing off") {
      this.#earlyEnd.noteWait(step.retryAt);
      logFailedStep(this, step);
    }
    if (step.state === "proposed") {
      this.#hasAddedEntries = true;
      this.#fencingTokens.proposed(step.completionId);
    }
    if (this.#failure !== undefined) {
      this.fail(this.#failure);
      return;
    }
    if (step.state === "failed") this.#earlyEnd.noteReason();
    else this.#earlyEnd.lookAgain();
  }

  // -- cancelling ------------------------------------------------------------------------------------------------------

  #cancel(): void {
    if (this.#isFinishing) return; // Undo functions and the like are not interrupted.
    this.#isCancelPending = this.#operations.awaited().length === 0;
    const error = new CancelledError();
    for (const operation of this.#operations.unsettled()) {
      operation.isCancelled = true;
      operation.reject(error);
    }
    this.#steps.drop(error);
  }

  #rejectIfCancelled(operation: Operation): boolean {
    if (!this.#isCancelPending) return false;
    this.#isCancelPending = false;
    operation.isCancelled = true;
    operation.reject(new CancelledError());
    return true;
  }

  /**
   * Cancels a called invocation whose id arrives after the cancel. The engine cancels the calls that it knows, but this one was
   * still on its way to it.
   */
  #learnCallee(call: Operation, { result }: Notification): void {
    if (result.kind === "invocation-id" && call.isCancelled) this.cancelInvocation(result.id);
  }

  cancelInvocation(target: string, entry?: Entry): void {
    this.issue(
      { type: MessageType.SendSignal, target, index: CANCEL_SIGNAL, result: { kind: "void" } },
      entry,
    );
  }

  unhandledRejection(reason: unknown): void {
    logUnhandled(this, reason);
  }

  // -- the end ---------------------------------------------------------------------------------------------------------

  finish(result: Outcome): void {
    if (this.#isOver) return;
    this.#isFinishing = true;
    if (result.kind === "returned") this.#isCancelPending = false;
    const outcome = result.kind === "threw" ? { ...result, error: readable(result.error) } : result;
    const terminal = outcome.kind === "threw" ? terminalErrorOf(outcome.error) : undefined;
    this.#reportsLateCall = outcome.kind === "returned" || terminal !== undefined;
    if (terminal !== undefined) this.#steps.drop(terminal);
    // finishHandler reports its own errors.
    void finishHandler(
      this,
      terminal === undefined ? outcome : { kind: "failed", error: terminal },
      this.#program.output,
    );
  }

  whenQuiet(): Promise<void> {
    return new Promise((resolve) => this.environment.turns.whenQuiet(resolve));
  }

  /** In the order of creation. */
  unsettledOperations(): readonly Operation[] {
    return this.#operations.unsettled();
  }

  forgetWaits(): void {
    for (const operation of this.#operations.unsettled()) operation.withdraw();
  }

  /** Ends the attempt, and the invocation with its recorded output. */
  complete(): void {
    if (this.#isOver) return;
    this.#engine.receive({ type: MessageType.End });
    this.#close(undefined);
    if (!this.#program.isExclusive) this.environment.left.forget(this.group);
  }

  /** Ends the attempt with an error that is not the outcome of the invocation. */
  failWith(thrown: unknown): void {
    const error = readable(thrown);
    this.fail(
      handlerError(
        error,
        retryAfterMs(error, this.environment.now(), (problem) => this.warn(problem)),
      ),
    );
  }

  fail(error: ErrorMessage): void {
    if (this.#isOver) return;
    if (error.code === USER_ERROR && this.#mustWaitForSteps()) {
      this.#failure = error;
      return;
    }
    const explained = this.notes.explain(error);
    this.#end(explained);
    logFailedAttempt(this, explained);
  }

  /** The process may stop soon, so no running step is left to the next attempt. */
  #mustWaitForSteps(): boolean {
    const isRunning = ({ state }: RunStep): boolean => state === "running" || state === "waiting";
    return (this.isDraining || !this.environment.acknowledges) && this.#steps.active.some(isRunning);
  }

  #end(error: ErrorMessage): void {
    // The next attempt takes the results of running functions, unless it runs other code. They are handed over before the engine
    // learns of the end, because it then asks which invocations still have functions here.
    if (error.code === USER_ERROR) this.#steps.leave();
    this.#engine.receive(error);
    this.#close(new Error(error.message));
  }

  /**
   * Fails the attempt because the engine broke the protocol. Deferred, because the engine is the caller and must not be called
   * back from here.
   */
  #refuse(what: string): void {
    queueMicrotask(() => this.fail(protocolViolation(what)));
  }

  get isInMotion(): boolean {
    return this.#inbox.isInMotion;
  }

  get isUpToDate(): boolean {
    return this.#steps.mayStart && this.#inbox.isEmpty && !this.notes.isBusy;
  }

  awaited(): readonly Operation[] {
    return this.#steps.withHeld(this.#operations.awaited());
  }

  get round(): number {
    return this.#operations.round;
  }

  activeSteps(): readonly RunStep[] {
    return this.#steps.active;
  }

  endEarly(decision: Parameters<EarlyEndHost["endEarly"]>[0], awaited: readonly Operation[]): void {
    if (decision.kind !== "end") {
      const awaiting = this.#operations.awaitingSet(awaited);
      if (decision.kind === "suspend") this.#engine.receive({ type: MessageType.Suspension, ...awaiting });
      else handOver(this.#engine, this.#hasAddedEntries, this.#lastCompletionId + 1);
      this.#close(SUSPENDED);
      return;
    }
    const { error, others, isNews } = decision;
    const awaiting = others.length === 0 ? {} : { awaiting: this.#operations.awaitingSet(others) };
    this.#end({ ...error, ...awaiting });
    if (isNews) logFailedAttempt(this, error);
  }

  /**
   * Ends the session: nothing more is sent, and what the handler still awaits never settles. If `blocks` is true, the next
   * attempt waits until the functions of this one have ended.
   */
  #close(abortReason: Error | undefined, blocks = abortReason !== undefined): void {
    this.#isOver = true;
    this.environment.left.attemptEnds(this);
    this.#inbox.close();
    this.#commands.close();
    this.notes.close();
    this.#earlyEnd.close();
    this.#steps.close(abortReason ?? RETURNED, blocks);
    if (abortReason !== undefined) this.#abort.abort(abortReason);
  }
}

const USER_ERROR = 500;

// Created once, because recording a stack would cost more than the rest of an attempt.
const SUSPENDED = new Error("the attempt was suspended");
const RETURNED = new Error("the handler has returned");
