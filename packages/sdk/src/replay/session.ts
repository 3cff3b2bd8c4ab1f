/**
 * The SDK side of one attempt. A session replays the journal and then continues live. It performs no I/O and reads no clock
 * or random numbers itself, so its output depends only on the messages it receives, the handler, and its environment.
 *
 * A replay has the same outcome as the first run because the handler receives its notifications one at a time, in journal
 * order. Each is delivered only after all code triggered by the previous one has run. Notifications from the stored journal
 * ("known") and live notifications pass through the same queue under the same rule. The handler's commands are therefore a
 * function of the preceding notifications, whatever combination of promises it awaits.
 *
 * The sections follow the lifecycle of an attempt, and each starts with its own state:
 *
 * 1. Engine messages arrive: the journal is loaded, and the handler is called.
 * 2. Notifications are delivered.
 * 3. The handler issues commands, which are compared with the journal or sent.
 * 4. A cancellation rejects the pending operations, and makes a failure outside a step final (`handler-lifecycle.ts`).
 * 5. The handler finishes (`invocation-finalizer.ts`).
 * 6. The attempt ends early, because the handler is only waiting.
 * 7. The attempt fails, and the session is closed.
 */
import {
  ABORT_REASON_CONNECTION_LOST,
  ABORT_REASON_TIMEOUT,
  type AwaitedIds,
  CANCEL_SIGNAL_INDEX,
  type Command,
  type CommitHistoryRules,
  type EngineSessionPort,
  type EngineMessage,
  type ErrorMessage,
  ABORT_REASON_SHUTDOWN,
  type InputCommand,
  ABORT_REASON_KILLED,
  MessageType,
  type Notification,
  type OmittedResult,
  SCHEMA_SIGNAL_INDEX,
  type SdkSessionPort,
  type SdkMessage,
  type StartMessage,
  type SuspensionFlags,
  type Tags,
} from "@holdfast/protocol";

import type { StepContext } from "../context.ts";
import { retryErrorDelayMs } from "../definition/retry-policy.ts";
import {
  asTerminalError,
  CancelledError,
  NestedOperationError,
  toSafelyReadableError,
  TimeoutError,
} from "../errors.ts";
import { rejectedCommandName, rejectedWaitName } from "./abandoned-steps.ts";
import { safeAbortController } from "./abort-listeners.ts";
import type { CapturedAsyncContext } from "./async-contexts.ts";
import { AttemptEndConditions } from "./attempt-end-conditions.ts";
import { CallPositions } from "./call-positions.ts";
import { sessionForCleanup } from "./cleanup-session.ts";
import {
  CommandTracker,
  newRunCommand,
  type CallSites,
  type StackCutoffFn,
  type IssuedCommand,
} from "./command-tracker.ts";
import { hasDevelopmentWarnings, takeRetryHint, warnOfLostRaceWait } from "./development-warnings.ts";
import { stopWatchingReads, watchReads } from "./development/read-warnings.ts";
import { UnconsumedHandleTracker } from "./development/unconsumed-handles.ts";
import {
  describeOperation,
  DurableOp,
  type AwaitedNotification,
  type DurablePromise,
  type DurableOpKind,
  type ResultDecoder,
} from "./durable-operations.ts";
import { backoffTime, type Environment } from "./environment.ts";
import {
  errorString,
  handlerAttemptError,
  isFromThrownError,
  logFailedAttempt,
  logError,
  logCallAfterReturn,
  logUnhandledRejection,
  logWarning,
  protocolViolationError,
} from "./error-conversion.ts";
import { type Admission, HandlerLifecycle } from "./handler-lifecycle.ts";
import {
  isCancelNotification,
  isNotificationOrAck,
  mayTriggerSyncSend,
  type NotificationOrRunAck,
} from "./incoming-messages.ts";
import type { StepInterceptors } from "./interceptors/step-interceptors.ts";
import {
  InvocationFinalizer,
  HANDLER_RETURNED_ERROR,
  type FinalizerOptions,
} from "./invocation-finalizer.ts";
import { type DeclaredRules, InvocationRules } from "./invocation-rules.ts";
import { queueMicrotask } from "./microtask-drain.ts";
import type { NamedSignalDispatcher } from "./named-signals.ts";
import { NativeRaces } from "./native-races.ts";
import { type PauseNotes, readOmittedResult } from "./omitted-results.ts";
import { DurableOperationTable } from "./operation-table.ts";
import { PendingSteps } from "./pending-steps.ts";
import { PointsOfNoReturn, type Point } from "./points-of-no-return.ts";
import { ReceivedValues } from "./received-values.ts";
import { isSchemaSignal, ValidationNoteTracker } from "./schema-notes.ts";
import { SessionCodec } from "./session-codec.ts";
import { StateFetches } from "./state-fetches.ts";
import { ABORT_REASON_SUPERSEDED, stepExecutionGroupKey } from "./step-executions.ts";
import { StepRunner, type ParsedStepOptions } from "./step-runner.ts";
import { StrictCancellation } from "./strict-cancellation.ts";
import { decideSdkAttemptEnd, PAUSE_DELAY_MS, type SuspendDecision } from "./suspension.ts";
import { withFollows } from "./undo-order.ts";
import { UndoStack } from "./undo-stack.ts";
import { UNDO_IDS_FROM, type UndoStepRunner } from "./undo.ts";
import { combineUnstoredResults } from "./unstored-result.ts";

export interface RunnableHandler extends FinalizerOptions, DeclaredRules {
  /** The current "service/handler", if the program is served under a former name. */
  readonly currentName?: string | undefined;
  readonly callSites: CallSites;
  /** True for the exclusive handlers of an object, of which only one runs at a time per key. */
  readonly isExclusive: boolean;
  /** Calls the handler, and then immediately calls `session.handlerStarted`. May throw, or return a promise. */
  invoke(session: HandlerSession, input: InputCommand): unknown;
}

/** The notification queue is replaced only after this many deliveries, so that a step does not allocate a new one. */
const QUEUE_RENEWED_AT = 16;

export class HandlerSession implements SdkSessionPort {
  readonly start: StartMessage;
  readonly environment: Environment;
  /** Other installed copies of the SDK read this field by its name. */
  readonly values: SessionCodec;
  readonly notes: ValidationNoteTracker;
  /** If set, collects the results of `ctx.since` in this attempt, by name. */
  sinceAnswers: Map<string, boolean> | undefined = undefined;
  /** The asynchronous context that attempt interceptors have set up for the handler. */
  outerContext: CapturedAsyncContext | undefined = undefined;
  stepInterceptors: StepInterceptors | undefined = undefined;
  readonly #engine: EngineSessionPort;
  readonly program: RunnableHandler;
  readonly rules: InvocationRules;
  readonly lifecycle: HandlerLifecycle;
  readonly #commands: CommandTracker;
  readonly #operations = new DurableOperationTable();
  readonly namedSignals: NamedSignalDispatcher = this.#operations.named;
  readonly callPositions: CallPositions;
  readonly #steps: PendingSteps;
  /** Undefined unless the attempt reports development warnings. */
  readonly unconsumed: UnconsumedHandleTracker | undefined;
  /** Undefined unless the engine has a restore window. */
  readonly received: ReceivedValues | undefined;
  #nativeRaces: NativeRaces | undefined = undefined;
  /** Undefined until the handler first waits for a fetched read. */
  stateFetches: StateFetches | undefined = undefined;
  /** Undefined until the handler reaches a point of no return. */
  points: PointsOfNoReturn | undefined = undefined;
  isOver = false;

  constructor(
    start: StartMessage,
    engine: EngineSessionPort,
    environment: Environment,
    program: RunnableHandler,
  ) {
    this.start = start;
    this.environment = environment;
    this.#engine = engine;
    this.program = program;
    this.rules = new InvocationRules(start, program);
    this.unconsumed = hasDevelopmentWarnings(this, program) ? new UnconsumedHandleTracker(this) : undefined;
    this.received = start.commitHistory && this.#trackReceivedValues(start.commitHistory);
    this.values = new SessionCodec(start, environment, this);
    this.callPositions = new CallPositions(this.#operations.named);
    this.#commands = new CommandTracker(
      start,
      environment,
      this.rules,
      program.callSites,
      this.callPositions,
    );
    this.notes = new ValidationNoteTracker(start, environment, engine, this.#commands);
    this.#steps = new PendingSteps(
      {
        start,
        environment,
        group: stepExecutionGroupKey(start, program.isExclusive),
        values: this.values,
        send: (message) => this.#send(message),
        rejectsMisuse: () => this.rejectsMisuse(),
        changed: (step) => this.#stepChanged(step),
        drain: () => this.receive({ type: MessageType.SuspendRequest, drains: true }),
      },
      this.notes,
    );
    this.lifecycle = new HandlerLifecycle(this, this.#commands, this.#operations, this.#steps);
    this.#finalizer = new InvocationFinalizer(this, program, this.#commands, this.#operations, this.#steps);
    this.#entriesMissing = start.knownEntries;
    environment.left.attemptBegins(this);
    if (start.knownEntries < 1) this.#failProtocol("a journal must contain at least the input entry");
  }

  #trackReceivedValues(rules: CommitHistoryRules): ReceivedValues {
    const { start } = this;
    const progress = (): string => {
      const { randomValues, hasAwakeables } = this.callPositions;
      const { randomSeed } = start.newSeeds?.findLast(({ after }) => after < randomValues) ?? start;
      return `${this.#commands.cancels} ${randomValues > 0 ? randomSeed : ""}${hasAwakeables ? start.invocationId : ""}`;
    };
    const received = new ReceivedValues(rules, start, this.environment, progress);
    this.#operations.receipts.onResult = (operation, result) => received.addResult(operation, result);
    return received;
  }

  get invocationId(): string {
    return this.start.invocationId;
  }

  // Other installed copies of the SDK use the next three members.

  rejectsMisuse(): boolean {
    return this.rules.rejectsMisuse;
  }

  get strict(): StrictCancellation | undefined {
    return this.lifecycle.strict;
  }

  get isStopped(): boolean {
    return this.lifecycle.isStopped;
  }

  /** Created on first use, because most attempts have no native race. */
  get nativeRaces(): NativeRaces {
    return (this.#nativeRaces ??= new NativeRaces(this, this.#operations));
  }

  warn(message: string, details?: string): void {
    logWarning(this, message, details);
  }

  setTags(tags: Tags): void {
    if (!this.isOver) this.#engine.receive({ type: MessageType.SetTags, tags });
  }

  unhandledRejection(reason: unknown): void {
    logUnhandledRejection(this, reason);
  }

  branchRejected(promise: Promise<unknown>, error: object): void {
    this.#finalizer.branchRejected(promise, error);
  }

  // -- 1. messages from the engine ------------------------------------------------------------------------------------

  #entriesMissing: number;
  #input: InputCommand | undefined = undefined;

  receive(message: EngineMessage): void {
    if (this.isOver) return;
    if (message.type === MessageType.SuspendRequest) {
      this.#steps.isDraining ||= message.drains === true;
      this.#endConditions.request(message.early);
      this.#decideWhenQuiet();
    } else if (message.type === MessageType.AwaitingRequest) {
      this.#reportAwaitedWhenQuiet();
    } else if (message.type === MessageType.Start) {
      this.#failProtocol("a second Start message");
    } else if (this.#entriesMissing > 0) {
      this.#load(message);
    } else if (isSchemaSignal(message)) {
      this.#acknowledgeNote();
    } else if (isNotificationOrAck(message)) {
      this.#push(message);
    } else if (message.type === MessageType.FetchedState) {
      if (this.stateFetches?.receive(message) !== true)
        this.#failProtocol("state that no read has requested");
    } else {
      this.#failProtocol("a command that is not part of the journal");
    }
  }

  #reportAwaitedWhenQuiet(): void {
    this.environment.turns.whenQuiet(() =>
      this.#send({ type: MessageType.Awaiting, ...this.#operations.awaitingSet(this.#operations.awaited()) }),
    );
  }

  #acknowledgeNote(): void {
    this.notes.acknowledged(() => this.#resume());
  }

  /** If the handler is waiting outside `ctx`, returns a number that changes when the handler continues. */
  progressAtOutsideWait(): number | undefined {
    if (this.#entriesMissing > 0 || this.lifecycle.hasEnded || this.#steps.active.length > 0)
      return undefined;
    return this.#operations.awaited().length > 0
      ? undefined
      : this.#commands.nextIndex + this.#operations.receipts.count;
  }

  abort(reason: string): void {
    if (this.isOver && this.#halted === undefined) return;
    if (reason === ABORT_REASON_SHUTDOWN) this.#steps.handOver();
    else if (reason === ABORT_REASON_CONNECTION_LOST || reason === ABORT_REASON_SUPERSEDED) {
      this.#steps.keepOutcomes(true);
      if (this.#engine.wasSilent?.() === true) this.#steps.leaveBriefly();
    }
    const message = `the attempt was aborted: ${reason}`;
    this.#close(
      reason === ABORT_REASON_TIMEOUT ? new TimeoutError(message) : new Error(message),
      reason !== ABORT_REASON_KILLED,
    );
  }

  #load(message: EngineMessage): void {
    this.#entriesMissing -= 1;
    if (isSchemaSignal(message)) this.notes.load(message);
    else if (isNotificationOrAck(message)) this.#loadNotification(message);
    else if (message.type === MessageType.Input) this.#input = message;
    else this.#commands.load(message as Command);
    this.#steps.interruptedAttempts?.load(message);
    this.lifecycle.existingCancellations?.loaded(message);
    if (this.#entriesMissing === 0) queueMicrotask(() => this.#begin());
  }

  #begin(): void {
    if (this.isOver) return;
    const input = this.#input;
    if (input === undefined) {
      this.#end(protocolViolationError("a journal without an input"));
      return;
    }
    this.received?.addInput(input);
    this.namedSignals.isAlwaysToNewest = this.rules.cancellation !== undefined;
    if (this.rules.cancellation === "strict")
      this.lifecycle.useStrictRule(new StrictCancellation(this, this.#finalizer, this.#operations));
    if (this.#known === 0 && this.#commands.remaining === 0) this.#steps.release();
    const { contexts } = this.environment;
    const call = (): unknown => this.program.invoke(this, input);
    const invoke = hasDevelopmentWarnings(this, this.program) ? () => watchReads(this, call) : call;
    let result: unknown;
    try {
      result = contexts === undefined ? invoke() : contexts.runHandler(this, invoke, this.outerContext);
    } catch (error) {
      this.#finalizer.finish({ kind: "threw", error });
      return;
    }
    Promise.resolve(result).then(
      (value) => this.#finish({ kind: "returned", value }),
      (error: unknown) => this.#finish({ kind: "threw", error }),
    );
  }

  /** A callback that the handler does not await must not lose its writes only because its read was fetched. */
  #finish(outcome: Parameters<InvocationFinalizer["finish"]>[0]): void {
    if (this.stateFetches?.isDelaying !== true) this.#finalizer.finish(outcome);
    else void this.stateFetches.whenCaughtUp().then(() => this.#finalizer.finish(outcome));
  }

  // -- 2. notifications -------------------------------------------------------------------------------------------------

  /** The notification queue. Delivered entries are cleared immediately, because a journal can contain a million of them. */
  #queue: Array<NotificationOrRunAck | undefined> = [];
  #next = 0;
  /** The number of notifications from the stored journal that have not been delivered. */
  #known = 0;
  /** The 1-based journal position of each stored notification. */
  #journalPositions: number[] | undefined = undefined;
  #hasHandlerStarted = false;
  #isDeliveryScheduled = false;
  /** The round of `Turns` in which the handler last received something. */
  #round = 0;
  /** The number of pending `inTurn` calls. `#lastHold` resolves when the most recent of them may continue. */
  #holds = 0;
  #lastHold: Promise<unknown> | undefined = undefined;

  /** Call after the handler has been invoked. Notifications are delivered only after this call. */
  handlerStarted(): void {
    this.#hasHandlerStarted = true;
    this.#round = this.environment.turns.touch();
    if (this.#hasUndelivered) this.#deliverWhenQuiet();
    if (!this.#steps.mayStart) this.#checkReplayWhenQuiet();
  }

  get #hasUndelivered(): boolean {
    return this.#next < this.#queue.length || this.#operations.named.hasAwaited;
  }

  /** True while code triggered by the last delivery may still be waiting to run. */
  get #hasPendingTasks(): boolean {
    return !this.environment.turns.isOver(this.#round);
  }

  #loadNotification(message: NotificationOrRunAck): void {
    this.#enqueue(message);
    this.#known += 1;
    if (this.start.givenEntries !== undefined || this.start.passedEntries !== undefined)
      (this.#journalPositions ??= []).push(this.start.knownEntries - this.#entriesMissing);
  }

  /** Returns true if all notifications that the handler has received are among the first `entries` entries of the journal. */
  isWithin(entries = 0): boolean {
    const position =
      this.#operations.position === 0 ? 1 : this.#journalPositions?.[this.#operations.position - 1];
    return position !== undefined && position <= entries;
  }

  /** Appends a live notification. The engine is the caller, so this must not call back into the engine. */
  #push(message: NotificationOrRunAck): void {
    this.#endConditions.notified();
    this.#enqueue(message);
    if (!this.#hasHandlerStarted || this.#isDeliveryScheduled || this.#holds > 0) return;
    if (!this.#hasPendingTasks && !mayTriggerSyncSend(message)) this.#deliverNext();
    else this.#deliverWhenQuiet();
  }

  #enqueue(message: NotificationOrRunAck): void {
    this.#queue.push(message);
    if (message.type === MessageType.CallCompletion) this.#commands.pendingCalls -= 1;
    else if (message.type === MessageType.RunAck) this.received?.updateLinks(message.links);
    else if (message.type === MessageType.Signal && isCancelNotification(message))
      this.lifecycle.cancellations.enqueue(message.reason);
  }

  /** Call when deliveries are no longer blocked, or when a new wait may match a signal that arrived early. */
  #continueDeliveries(): void {
    if (this.#hasHandlerStarted && !this.isOver && !this.#isDeliveryScheduled && this.#hasUndelivered)
      this.#deliverWhenQuiet();
  }

  #deliverWhenQuiet(): void {
    this.#isDeliveryScheduled = true;
    this.environment.turns.whenQuiet(() => {
      this.#isDeliveryScheduled = false;
      if (this.isOver || !this.#hasUndelivered || this.#holds > 0) return;
      this.#deliverNext();
      const isHeld =
        this.lifecycle.existingCancellations?.isHeld === true && !this.#operations.named.hasAwaited;
      if (this.#hasUndelivered && !isHeld) this.#deliverWhenQuiet();
    });
  }

  #deliverNext(): void {
    // A delivery happens in whichever asynchronous context is active, which must not protect the listeners that it calls.
    if (this.points?.isInside === true) return this.points.runOutside(() => this.#deliverNext());
    if (this.#operations.named.hasAwaited) {
      this.#beginRound();
      this.#operations.named.deliverAwaited();
      this.#reconsiderEnd();
      return;
    }
    const message = this.#queue[this.#next];
    if (message === undefined || (isCancelNotification(message) && this.#holdCancel())) return;
    this.#queue[this.#next] = undefined;
    this.#next += 1;
    this.#operations.position += 1;
    if (this.#next === this.#queue.length && this.#next >= QUEUE_RENEWED_AT) {
      this.#queue = [];
      this.#next = 0;
    }
    this.#beginRound();
    this.#commands.delivers("completionId" in message ? message.completionId : 0);
    if (message.type === MessageType.RunAck) this.#acknowledge(message.completionId);
    else if (isCancelNotification(message)) this.#cancel();
    else this.#settle(message);
    this.#reconsiderEnd();
    if (this.#known === 0) return;
    this.#known -= 1;
    this.#checkReplayWhenQuiet();
  }

  #beginRound(): void {
    this.#round = this.environment.turns.touch();
    this.#operations.round += 1;
  }

  #settle(notification: Notification): void {
    if (notification.type === MessageType.Signal) {
      this.#operations.deliverSignal(notification);
      return;
    }
    const operation = this.#operations.complete(notification.completionId, notification.result);
    if (operation === undefined) return;
    if (operation.step !== undefined) this.#steps.settled(operation.step as StepRunner);
    const callee = this.lifecycle.existingCancellations?.lateCallee(operation, notification.result);
    if (callee !== undefined) this.cancelInvocation(callee);
  }

  #acknowledge(completionId: number): void {
    const step = this.#operations.byCompletion(completionId)?.step as StepRunner | undefined;
    if (step?.proposal === undefined) {
      this.#failProtocol(`an acknowledgement of step ${completionId}, which proposed no result`);
      return;
    }
    this.#steps.fencingTokens.acknowledged(completionId);
    this.#steps.settled(step);
    this.#operations.complete(completionId, step.proposal);
  }

  /**
   * Pauses deliveries until `work` has settled, and then resumes the handler with the outcome in a separate round. This
   * ensures that the duration of an asynchronous schema cannot change the winner of a race.
   */
  async inTurn<Value>(work: Promise<Value>): Promise<Value> {
    this.#holds += 1;
    const turn = Promise.allSettled([this.#lastHold, work]).then(() => this.whenQuiet());
    this.#lastHold = turn;
    await turn;
    this.#holds -= 1;
    this.#round = this.environment.turns.touch();
    this.#continueDeliveries();
    this.#resume();
    return await work;
  }

  /** Resumes after a schema has blocked deliveries, or its note has blocked steps. */
  #resume(): void {
    // Release the steps now. Otherwise the attempt could suspend and wait for a step that no attempt is executing.
    if (this.#steps.mayStart) this.#steps.release();
    this.#checkReplayWhenQuiet();
  }

  /** Resolves once all currently runnable code has run. */
  whenQuiet(): Promise<void> {
    return new Promise((resolve) => this.environment.turns.whenQuiet(resolve));
  }

  // -- 3. commands ------------------------------------------------------------------------------------------------------

  #lastCompletionId = 0;
  /** True if this attempt has sent a command or a step result. */
  #hasAddedEntries = false;
  #stopGrace: (() => void) | undefined = undefined;

  /** True while the handler is replaying the work of earlier attempts. */
  get isReplaying(): boolean {
    return this.#commands.remaining > 0 || this.#known > 0;
  }

  /** Throws a NestedOperationError if `ctx` is used inside a step. Also logs the first use after the handler has finished. */
  assertOutsideStep(
    what: string,
    advice = "Call it before or after the step, and pass in any result that the step needs.",
  ): void {
    if (this.#steps.isInside)
      throw new NestedOperationError(
        `${what} cannot be used inside a ctx.run step, because a step is recorded as a single result. ${advice}`,
      );
    if (this.points !== undefined && !this.lifecycle.isInCleanup) this.points.assertCallerIsKnown(what);
    this.stateFetches?.operationStarts();
    if (!this.#finalizer.reportsLateCall) return;
    this.#finalizer.reportsLateCall = false;
    logCallAfterReturn(this, what);
  }

  useStateFetches(): StateFetches {
    return (this.stateFetches ??= new StateFetches(this));
  }

  /** Call for each eager read of state. */
  recordStateRead(key: string, value: string | Uint8Array | undefined): void {
    (this.#steps.stateReads ??= []).push(key, value);
  }

  /** Returns the next recorded command, for operations whose form depends on it. */
  peekRecorded(): Command | undefined {
    return this.#commands.peek();
  }

  /** Allocates the first completion id of a command that has two. */
  nextCompletionId(): number {
    return this.lifecycle.admit() === "start" ? this.#takeCompletionId() : 0;
  }

  #takeCompletionId(): number {
    this.#lastCompletionId += 1;
    return this.#lastCompletionId;
  }

  /**
   * Adds a command to the journal. Returns the recorded command on replay, the given command if it is new, and `undefined`
   * after the attempt has ended.
   *
   * @param entry The SDK function that the user called, or undefined for commands that the SDK issues itself.
   */
  issue(command: IssuedCommand, entry?: StackCutoffFn): Command | undefined {
    const admission = this.lifecycle.admit(entry === undefined);
    if (admission === "reject") return this.lifecycle.rejectCommand(rejectedCommandName(command));
    if (admission === "ignore") return undefined;
    const recorded = this.#commands.peek();
    if (recorded === undefined) {
      const undecided = this.#commands.reusePayload(command, this.values);
      if (undecided !== undefined) {
        this.failWith(undecided);
        return undefined;
      }
      this.#hasAddedEntries = true;
      if (this.lifecycle.mayBeInCleanup && this.lifecycle.isInCleanup)
        (command as { isCleanup?: true }).isCleanup = true;
      this.received?.addNewCommand(command);
      this.#commands.add(command, entry);
      this.#send(command);
      return command;
    }
    const mismatch = this.#commands.match(recorded, command, entry);
    if (mismatch === undefined) this.received?.addCommand(recorded);
    else this.#fail(mismatch);
    if (this.lifecycle.existingCancellations?.isHeld === true) this.#continueDeliveries();
    if (this.#commands.remaining === 0) this.#checkReplayWhenQuiet();
    return mismatch === undefined ? recorded : undefined;
  }

  /** Starts an operation and issues its command. A pending cancellation rejects it. After the attempt ends, it never settles. */
  request<Value>(
    kind: DurableOpKind,
    name: string,
    build: (completionId: number) => IssuedCommand,
    read: ResultDecoder<Value>,
    entry: StackCutoffFn,
  ): DurableOp<Value> {
    const { lifecycle } = this;
    const admission = lifecycle.admit();
    const isEventRequest = kind === "event request";
    // Once the handler is stopped or has ended, only a wait in its cleanup can need another event.
    if (isEventRequest && lifecycle.admitsOnlyCleanup && this.namedSignals.needs(name))
      return lifecycle.runInCleanup(() => this.request(kind, name, build, read, entry));
    // An event request is a part of its wait, which is named.
    if (admission === "reject")
      return lifecycle.rejectOperation(
        kind,
        name,
        isEventRequest ? undefined : rejectedCommandName(build(0)),
      );
    const completionId = admission === "start" ? this.#takeCompletionId() : 0;
    const operation = new DurableOp(kind, name, { kind: "completion", id: completionId }, read);
    if (this.lifecycle.existingCancellations?.rejects(operation as DurableOp) === true) return operation;
    const issued = this.issue(build(completionId), entry);
    if (issued === undefined) return operation;
    if (issued.type === MessageType.Call) this.undos.recordOrder(completionId, issued);
    else if (issued.type === MessageType.Sleep) {
      const { now, elapsed } = this.environment;
      operation.endsAt = elapsed() + issued.wakeUpAt - now();
      this.#onWaitStarted(operation.endsAt - elapsed());
    }
    this.register(operation as DurableOp);
    return operation;
  }

  /** Starts an operation that has no command of its own, such as a wait for a signal or an awakeable. */
  expect<Value>(
    kind: DurableOpKind,
    name: string,
    awaits: AwaitedNotification,
    read: ResultDecoder<Value>,
  ): DurableOp<Value> {
    if (this.lifecycle.isStopped)
      return this.lifecycle.rejectOperation(kind, name, rejectedWaitName(kind, name));
    const operation = new DurableOp(kind, name, awaits, read);
    if (!this.isOver && this.lifecycle.existingCancellations?.rejects(operation as DurableOp) !== true)
      this.register(operation as DurableOp);
    return operation;
  }

  register(operation: DurableOp): void {
    operation.isCleanup = this.lifecycle.mayBeInCleanup && this.lifecycle.isInCleanup;
    this.points?.add(operation);
    this.#nativeRaces?.waitStarts(operation);
    this.#operations.add(operation);
    if (operation.awaits.kind !== "completion") this.#continueDeliveries();
    this.#reconsiderEnd();
  }

  /** Pauses the loser of a race. */
  pause(operation: DurableOp): void {
    if (operation.isPaused) return;
    const restore = this.namedSignals.withdraw(operation);
    this.#endConditions.clearBlocker();
    this.#continueDeliveries();
    operation.pause(() => {
      restore?.();
      this.#continueDeliveries();
      this.#reconsiderEnd();
    });
  }

  /** Runs a step, or returns its recorded result. */
  run(
    name: string,
    run: (step: StepContext) => unknown,
    options?: ParsedStepOptions,
    entry?: StackCutoffFn,
    undoes?: StepRunner,
  ): DurablePromise<unknown> {
    const admission = this.lifecycle.admit(entry === undefined);
    if (admission === "reject") return this.lifecycle.rejectOperation("run", name, name).promise;
    if (this.environment.isDevelopment === true && this.program.warnings !== false)
      warnOfLostRaceWait(this, name, this.namedSignals.findAwaited());
    const completionId = admission === "start" ? this.#takeCompletionId() : 0;
    const location = this.values.step(completionId);
    const role = options?.role ?? "step";
    const isTicket = role === "ticket" || role === "undo-ticket";
    const read = options?.readerOf?.(location, completionId) ?? this.values.reader(location, !isTicket);
    const operation = new DurableOp("run", name, { kind: "completion", id: completionId }, read);
    if (this.lifecycle.existingCancellations?.rejects(operation) === true) return operation.promise;
    if (isTicket) this.received?.ignore(operation);
    const mayStartLater =
      (options !== undefined && role !== "clock") || !this.#steps.mayStart || this.notes.holdsSteps;
    const step = new StepRunner(this.#steps, operation, {
      run,
      options,
      location,
      completionId,
      commandIndex: this.#commands.nextIndex,
      receivedPosition: this.#operations.receipts.position,
      undoIfUnknown: options?.undo !== undefined && (options.undoIfUnknown ?? this.rules.undoesUnknownSteps),
      context: undoes?.context ?? (mayStartLater ? this.environment.contexts?.capture() : undefined),
      undoes,
    });
    let command = newRunCommand(completionId, name, role, options?.undo !== undefined, undoes?.completionId);
    if (options?.undo !== undefined) command = withFollows(command, options.follows ?? this.follows);
    step.followsCancel = this.lifecycle.isCancelDelivered;
    operation.isCleanup = this.lifecycle.mayBeInCleanup && this.lifecycle.isInCleanup;
    if (completionId === 0) this.#steps.abandoned.push(step);
    const renamed = this.#commands.rejectRenamed(command, this.#operations.failures);
    if (renamed !== undefined) this.failWith(renamed);
    const issued = this.issue(command, entry);
    if (issued === undefined) return operation.promise;
    step.kept = this.#commands.kept?.step(completionId);
    // A cancelled replay is certain to reach only recorded commands, so a crash must not lose that of a step with an undo.
    const prefersDurableStart = options?.undo !== undefined || this.stateFetches?.isReordered === true;
    const needsDurableStart = role === "at-most-once" || (prefersDurableStart && this.#canHoldStep);
    if (needsDurableStart && issued === command && !step.kept) this.notes.holdStep(completionId);
    if (undoes !== undefined) this.#steps.hasBegunUndo = true;
    operation.step = step;
    this.points?.add(operation);
    this.#operations.add(operation);
    if (options?.undo !== undefined) {
      this.undos.recordOrder(completionId, issued);
      this.undos.add({ step, undo: options.undo });
    } else if (role === "step" || role === "at-most-once" || role === "transaction")
      this.undos.withoutUndo.add(operation);
    if (operation.isCancelled) step.drop(new CancelledError());
    if (operation.isSettled) return operation.promise;
    this.#steps.add(step);
    if (this.notes.holdsSteps) this.#reconsiderEnd();
    return operation.promise;
  }

  /**
   * Without acknowledgements, a held step starts in the next attempt, and could not run concurrently with an active step. An older
   * engine would treat a held step as interrupted.
   */
  get #canHoldStep(): boolean {
    const keepsConcurrency = this.environment.acknowledges || this.#steps.active.length === 0;
    return keepsConcurrency && this.start.lostEntries !== undefined;
  }

  #stepChanged(step: StepRunner): void {
    if (step.state === "backing off") {
      this.#onWaitStarted(step.retryAt - backoffTime(this.environment));
      logError(
        this,
        `step ${JSON.stringify(step.name)} failed (execution ${step.failures})`,
        step.lastError,
        this.#retryHint(step),
      );
    }
    if (step.state === "proposed") {
      this.#hasAddedEntries = true;
      this.#steps.fencingTokens.proposed(step.completionId);
    }
    if (this.#halted !== undefined) return this.#endHalted(false);
    if (this.#failure !== undefined) {
      this.#fail(this.#failure);
      return;
    }
    if (step.state === "failed" || step.state === "put off") this.#endConditions.clearBlocker();
    if (step.state === "failed") this.#recordEndReason();
    else this.#reconsiderEnd();
  }

  #send(message: SdkMessage): void {
    if (this.isOver && this.#halted === undefined) return;
    if (message.type !== MessageType.Output) this.notes.flush();
    this.#engine.receive(message);
  }

  #checkReplayWhenQuiet(): void {
    if (this.#known === 0) this.environment.turns.whenQuiet(() => this.#checkReplay());
  }

  /**
   * Runs after every notification from the stored journal has been delivered. If the code has also issued all recorded
   * commands, steps without a result start now. Otherwise the code may still be awaiting a non-`ctx` promise, so the session
   * waits for `replayGraceMs` before it reports a mismatch.
   */
  #checkReplay(): void {
    if (this.isOver || this.#holds > 0) return;
    if (this.#commands.remaining > 0) {
      this.#beginGrace();
      return;
    }
    this.#endGrace();
    this.notes.flush();
    this.#steps.release();
    this.#reconsiderEnd();
  }

  #beginGrace(): void {
    this.#stopGrace ??= this.environment.timers.set(this.environment.replayGraceMs, () => {
      this.#stopGrace = undefined;
      const recorded = this.#commands.peek();
      if (recorded === undefined) return;
      const waitsFor = this.#operations.awaited().map(describeOperation).join(", ");
      if (waitsFor === "") this.#beginGrace();
      else if (this.lifecycle.existingCancellations?.releases() === true) this.#continueDeliveries();
      else this.#fail(this.#commands.mismatch(recorded, { waitsFor }));
    });
  }

  #endGrace(): void {
    this.#stopGrace?.();
    this.#stopGrace = undefined;
  }

  // -- 4. cancellation ------------------------------------------------------------------------------------------------

  /** Like `HandlerLifecycle.admit`, in the scope of the calling context. See `sessionForCleanup`. */
  admit(): Admission {
    return this.lifecycle.admit();
  }

  /** Returns true if the next cancellation must wait. Code that never reissues the preceding commands fails with a mismatch. */
  #holdCancel(): boolean {
    this.#endGrace();
    if (this.lifecycle.cancellations.hold()) this.#beginGrace();
    else this.#checkReplayWhenQuiet();
    return this.lifecycle.cancellations.isHeld;
  }

  #cancel(): void {
    const outcome = this.lifecycle.cancellations.dequeue();
    if (this.#failure !== undefined) this.#fail(this.#failure);
    if (this.lifecycle.hasEnded && outcome === undefined) return; // Undo functions and the like are not interrupted.
    this.lifecycle.interrupt();
    if (outcome !== undefined) this.#finalizer.fail(outcome);
  }

  /** Ends a cancelled invocation whose handler has failed, possibly before it was called. */
  #endAsCancelled(error: ErrorMessage): void {
    this.#hasHandlerStarted = true;
    this.#failure = undefined;
    const outcome = this.lifecycle.endAsCancelled(error);
    if (outcome !== undefined) this.#finalizer.fail(outcome);
    this.#continueDeliveries();
    this.#checkReplayWhenQuiet();
  }

  cancelInvocation(target: string, entry?: StackCutoffFn): void {
    this.issue(
      { type: MessageType.SendSignal, target, index: CANCEL_SIGNAL_INDEX, result: { kind: "void" } },
      entry,
    );
  }

  // -- 5. the end of the handler ----------------------------------------------------------------------------------------

  /** A hook that awaits cleanup before the output is recorded, because no later replay could complete that cleanup. */
  beforeOutput: (() => Promise<void>) | undefined = undefined;
  successChecks: Array<() => Promise<void>> | undefined = undefined;
  readonly #finalizer: InvocationFinalizer;
  readonly undos: UndoStack = new UndoStack(this);

  discardUndos(point?: Point): void {
    this.undos.discard(
      this.#lastCompletionId,
      (number) => this.lifecycle.admitDiscard("discardUndos", number),
      point,
    );
  }

  /** Returns true if the protected work may start. Throws if a cancellation came first. */
  passPointOfNoReturn(): boolean {
    return this.undos.passPointOfNoReturn(this.#lastCompletionId, (number) =>
      this.lifecycle.admitDiscard("pointOfNoReturn", number),
    );
  }

  /** Call after `passPointOfNoReturn`. `work` receives the view of the session for its context. */
  runPointOfNoReturn<Output>(
    strict: StrictCancellation,
    work: (session: HandlerSession) => Output | PromiseLike<Output>,
  ): Promise<Output> {
    const points = (this.points ??= this.lifecycle.usePoints(
      new PointsOfNoReturn(this.environment.contexts),
    ));
    const isNested = this.lifecycle.isInCleanup;
    const protect = async (point: Point): Promise<Output> => {
      const session = sessionForCleanup(this, (call) => points.callAs(point, call));
      const output = await work(session);
      session.discardUndos(point);
      strict.wasStoppedInPoint ||= strict.error !== undefined && !isNested;
      return output;
    };
    return strict.cleanup(
      () => points.run(this.#operations.unsettled(), protect),
      (error) => {
        if (error === strict.error)
          return "point of no return: it awaited an operation that started outside it, and was interrupted";
        // The undos cover work that has failed for certain, and work that has an undo.
        const isCovered =
          asTerminalError(error) !== undefined && !this.undos.withoutUndo.hasUnknownProtectedOutcome;
        return isCovered ? undefined : `point of no return: ${errorString(error)}`;
      },
    );
  }

  /**
   * The value that work which starts now records for `concurrentUndos`. Cleanup that starts after the handler was stopped records
   * none, because it also follows the aborted work, which has no result.
   */
  get follows(): number | undefined {
    const { strict } = this.lifecycle;
    return this.program.concurrentUndos === true && strict !== undefined && strict.error === undefined
      ? this.undos.order.current(this.#operations.position)
      : undefined;
  }

  /** Call with the last derived id of a compensating call or a concurrent undo. The ids of later undo steps are then derived too. */
  beginUndo(completionId: number): void {
    this.#steps.hasBegunUndo = true;
    this.#lastCompletionId = completionId;
  }

  runUndo(undoes: StepRunner, ...[name, run, options]: Parameters<UndoStepRunner>): Promise<unknown> {
    if (
      this.lifecycle.isCancelled ||
      this.lifecycle.strict !== undefined ||
      this.#lastCompletionId > UNDO_IDS_FROM
    ) {
      this.#lastCompletionId = this.lifecycle.cancellations.skipToUndo(
        this.#lastCompletionId,
        undoes.completionId,
      );
      this.#checkReplayWhenQuiet(); // The last recorded commands may have been skipped.
    }
    return this.run(name, run, options, undefined, undoes);
  }

  /** Ends the attempt, and completes the invocation with its recorded output. */
  complete(): void {
    if (this.isOver) return;
    this.#engine.receive({ type: MessageType.End });
    this.#close(undefined);
    this.environment.left.lateResults.forget(this.start);
    if (!this.program.isExclusive) this.environment.left.forget(this.#steps.group);
  }

  // -- 6. ending the attempt early ------------------------------------------------------------------------------------

  readonly #endConditions = new AttemptEndConditions();
  #isDecisionScheduled = false;
  #stopDecisionTimer: (() => void) | undefined = undefined;

  /** Call when a wait of `ms` starts. A long wait is a reason to end the attempt. */
  #onWaitStarted(ms: number): void {
    if (ms >= this.environment.suspendSleepMs) this.#recordEndReason();
  }

  #recordEndReason(): void {
    this.#endConditions.recordReason();
    this.#decideWhenQuiet();
  }

  /** Reevaluates whether the attempt should end. Call when any state that affects this decision has changed. */
  #reconsiderEnd(): void {
    if (this.#endConditions.mayEnd) this.#decideWhenQuiet();
  }

  #decideWhenQuiet(): void {
    if (this.#isDecisionScheduled || this.isOver) return;
    this.#isDecisionScheduled = true;
    this.environment.turns.whenQuiet(() => {
      this.#isDecisionScheduled = false;
      if (this.isOver) return;
      // An earlier `whenQuiet` callback in the same round may have delivered a notification.
      if (this.#hasPendingTasks) this.#decideWhenQuiet();
      else if (this.#isUpToDate && !this.#endConditions.hasBlocker) this.#decide();
    });
  }

  /** True if the replay is over, and no notification, schema or note acknowledgement is pending. */
  get #isUpToDate(): boolean {
    if (!this.#steps.mayStart || this.#hasUndelivered || this.#holds > 0) return false;
    return !(this.notes.holdsSteps && this.environment.acknowledges);
  }

  #decide(): void {
    const awaited = this.#steps.withHeld(this.#operations.awaited());
    const { isRequested, flags } = this.#endConditions.evaluate(this.#operations.isBlockedOn(awaited));
    const waiting = {
      environment: this.environment,
      awaited,
      active: this.#steps.active,
      round: this.#operations.round,
      isDraining: this.#steps.isDraining,
      isRequested,
    };
    const decision = decideSdkAttemptEnd(waiting);
    this.#endConditions.findBlocker(waiting);
    if (decision.kind === "suspend" && this.environment.wake?.() === true) return;
    if (decision.kind === "suspend") this.#suspend(this.#operations.awaitingSet(awaited), awaited, flags);
    else if (decision.kind === "hand over") this.#handOver(awaited);
    else if (decision.kind === "end") this.#endForStep(decision);
    else if (decision.recheckMs !== undefined) this.#decideIn(decision.recheckMs);
    else if (awaited.length === 0) {
      // The handler is awaiting a non-`ctx` promise. This hook is the only way to detect when it awaits an operation again.
      for (const { promise } of this.#operations.unsettled()) promise.onAwaited = () => this.#reconsiderEnd();
    }
  }

  #decideIn(ms: number): void {
    this.#stopDecisionTimer ??= this.environment.timers.set(ms, () => {
      this.#stopDecisionTimer = undefined;
      this.#decideWhenQuiet();
    });
  }

  #suspend(awaiting: AwaitedIds, awaited: readonly DurableOp[], flags?: SuspensionFlags): void {
    // If the engine sends no acknowledgements, steps that are waiting for a note start in the next attempt.
    const wakes = this.notes.holdsSteps && awaited.some(({ kind }) => kind === "run");
    const signals = wakes ? [...awaiting.signals, SCHEMA_SIGNAL_INDEX] : awaiting.signals;
    this.#keepOutcomesIfSilent();
    this.#send({ type: MessageType.Suspension, ...awaiting, signals, ...flags });
    this.#close(SUSPENDED);
  }

  /**
   * Ends an attempt without a failure, so that the next attempt starts immediately. This suspends on a completion id that is
   * not pending, which makes every engine version start a new attempt. Engines reject such a suspension if the attempt added
   * nothing to the journal, so in that case the session is closed instead.
   */
  #handOver(awaited: readonly DurableOp[]): void {
    if (this.#hasAddedEntries) {
      this.#suspend({ completions: [this.#lastCompletionId + 1], signals: [], namedSignals: [] }, awaited);
      return;
    }
    this.#engine.closed("this process is shutting down");
    this.#close(SUSPENDED);
  }

  #endForStep({ error, others, shouldLog }: Extract<SuspendDecision, { readonly kind: "end" }>): void {
    const awaiting = others.length === 0 ? {} : { awaiting: this.#operations.awaitingSet(others) };
    const step = this.#steps.active.find(({ commandIndex }) => commandIndex === error.relatedCommandIndex);
    this.#end({ ...error, ...awaiting });
    if (shouldLog) logFailedAttempt(this, error, this.#retryHint(step));
  }

  #retryHint(step: StepRunner | undefined): string {
    return step?.hasUncatchableError === true && hasDevelopmentWarnings(this, this.program)
      ? takeRetryHint(this)
      : "";
  }

  // -- 7. failure and closing -----------------------------------------------------------------------------------------

  /** The error that the handler threw. It is held until the steps that are still running have finished. */
  #failure: ErrorMessage | undefined = undefined;
  /** The error of `halt` and the notes that directly precede it, until they are sent. */
  #halted: { readonly error: ErrorMessage; readonly lastNotes: PauseNotes } | undefined = undefined;
  /** Created when the handler first reads its signal, because most handlers never do. */
  #abortController: AbortController | undefined = undefined;
  #abortReason: Error | undefined = undefined;

  /** Aborts when the attempt ends before the handler returns. */
  get abortSignal(): AbortSignal {
    if (this.#abortController === undefined) {
      this.#abortController = safeAbortController(this.#steps);
      if (this.#abortReason !== undefined) this.#abortController.abort(this.#abortReason);
    }
    return this.#abortController.signal;
  }

  /** The value of `ctx.abortSignal`. */
  get handlerAbortSignal(): AbortSignal {
    return this.#steps.useAbortSignal(this.abortSignal);
  }

  /** Ends the attempt with an error that is not the invocation's outcome. `abortsSteps` discards the running executions. */
  failWith(thrown: unknown, abortsSteps = false): void {
    const error = toSafelyReadableError(thrown);
    if (abortsSteps && this.lifecycle.existingCancellations?.waitingOutcome === undefined)
      this.#steps.abortRunning(error);
    this.#fail(
      handlerAttemptError(error, retryErrorDelayMs(error, this.environment.now(), this.warn.bind(this))),
    );
  }

  #fail(error: ErrorMessage): void {
    if (this.isOver || this.lifecycle.existingCancellations?.waitingOutcome !== undefined) return;
    const verdict = this.lifecycle.existingCancellations?.classifyError(error);
    if (verdict === "final") return this.#endAsCancelled(error);
    if (isFromThrownError(error) && this.#mustWaitForSteps()) {
      this.#failure = error;
      return;
    }
    let explained = this.notes.explain(error);
    if (verdict !== undefined) explained = { ...explained, message: `${explained.message}\n${verdict.note}` };
    this.#end(explained);
    logFailedAttempt(this, explained);
  }

  readOmitted({ step }: DurableOp, bytes: Uint8Array, omitted: OmittedResult): unknown {
    return readOmittedResult(this, this.#commands, step as StepRunner, bytes, omitted);
  }

  /** Ends the attempt and returns true if no step function may start, as in a replay check. */
  endIfDraining(): boolean {
    if (this.#steps.isDraining && !this.isOver) this.#handOver([]);
    return this.isOver;
  }

  /**
   * Pauses the invocation while handler code is on the stack. That code may catch an exception, so the attempt is over for it
   * immediately. Only the running steps can still record their results.
   */
  halt(error: ErrorMessage, lastNotes: PauseNotes): void {
    if (this.isOver || this.lifecycle.existingCancellations?.waitingOutcome !== undefined) return;
    if (
      this.lifecycle.isCancelAhead &&
      this.lifecycle.existingCancellations?.classifyError(error) === "final"
    )
      return this.#endAsCancelled(error);
    const { contexts, acknowledges, timers } = this.environment;
    this.isOver = this.#steps.isDraining = true;
    this.#halted = { error, lastNotes };
    this.notes.flush();
    this.notes.close();
    this.lifecycle.strict?.close();
    // Without contexts, any running function may be the one that catches the exception.
    if (contexts === undefined) this.#steps.abortRunning(new Error(error.message));
    this.#stopDecisionTimer?.();
    if (acknowledges) this.#stopDecisionTimer = timers.set(PAUSE_DELAY_MS, () => this.#endHalted(true));
    this.#endHalted(false);
  }

  #endHalted(isOverdue: boolean): void {
    const { active } = this.#steps;
    if (this.#halted === undefined || (!isOverdue && active.some(({ state }) => state === "running"))) return;
    // A result that could not even be omitted comes first, because continuing would repeat its step.
    const failures = active.flatMap(({ failure }) => failure?.error ?? []);
    const error = combineUnstoredResults([...failures, this.#halted.error]) ?? this.#halted.error;
    const lastNotes = this.#halted.lastNotes(
      error.relatedCommandIndex === this.#halted.error.relatedCommandIndex,
    );
    this.#halted = undefined;
    for (const note of lastNotes)
      this.#engine.receive({ type: MessageType.ProposeSchemaNote, note, result: { kind: "void" } });
    this.#end(error);
    logFailedAttempt(this, error);
  }

  /** Returns true if the process may stop soon, in which case running steps cannot be left to the next attempt. */
  #mustWaitForSteps(): boolean {
    const isRunning = ({ state }: StepRunner): boolean => state === "running" || state === "waiting";
    return (this.#steps.isDraining || !this.environment.acknowledges) && this.#steps.active.some(isRunning);
  }

  /** After a step has blocked the process, its attempt can end before the process sees that the connection has closed. */
  #keepOutcomesIfSilent(): void {
    if (this.#engine.wasSilent?.() === true) this.#steps.keepOutcomes(false);
  }

  #end(error: ErrorMessage): void {
    this.#keepOutcomesIfSilent();
    // The next attempt uses the results of running functions, unless it runs different code. Hand them over before sending
    // the error, because the engine then asks which invocations still have functions running here.
    if (isFromThrownError(error)) this.#steps.leave();
    this.notes.flush();
    this.#engine.receive(this.lifecycle.isCancelled ? { ...error, sawCancel: true } : error);
    this.#close(new Error(error.message));
  }

  /** Fails the attempt with a protocol violation. Deferred, because the engine is the caller and must not be reentered. */
  #failProtocol(what: string): void {
    queueMicrotask(() => this.#fail(protocolViolationError(what)));
  }

  /**
   * Ends the session. No more messages are sent, and the promises that the handler is awaiting never settle. If `blocks` is
   * true, the next attempt waits until this attempt's functions have finished.
   */
  #close(abortReason: Error | undefined, blocks = abortReason !== undefined): void {
    this.isOver = true;
    this.#halted = undefined;
    this.environment.left.attemptEnds(this);
    if (this.environment.isDevelopment === true) stopWatchingReads(this);
    this.#endGrace();
    this.notes.close();
    this.lifecycle.strict?.close();
    this.#finalizer.stopWaiting?.();
    this.#stopDecisionTimer?.();
    this.#steps.close(abortReason ?? HANDLER_RETURNED_ERROR, blocks);
    if (abortReason === undefined) return;
    this.#abortReason = abortReason;
    this.#abortController?.abort(abortReason);
  }
}

// Created once, because capturing a stack would cost more than the rest of an attempt.
const SUSPENDED = new Error("the attempt was suspended");
