/**
 * Runs attempts. The invoker applies the state machine's effects to handlers and proposes the handlers' messages as records.
 *
 * All state here is volatile. If the process dies, every running invocation gets a new attempt. The state machine rejects
 * messages from old sessions, because their attempt number is out of date. It cannot recognize those of an earlier invocation with
 * the same ID, so the invoker drops them.
 */

import {
  countCapacityWaiters,
  type DeliverNotificationEffect,
  DEPLOYMENT_UNAVAILABLE,
  type Effect,
  findPauseRules,
  findRunningAttempt,
  type Invocation,
  isAnyWaitingForSlot,
  isCancelSignal,
  isIdReused,
  isRateLimitedOrPaused,
  isUndoing,
  pendingStepNames,
  type RecordBody,
  type StartAttemptEffect,
  type Tables,
  usesRestateSdk,
  withListReadItems,
} from "@holdfast/engine";
import {
  ABORT_REASON_SHUTDOWN,
  ABORT_REASON_CONNECTION_LOST,
  ABORT_REASON_KILLED,
  ABORT_REASON_TIMEOUT,
  type AwaitedIds,
  errorMessage,
  HighChurnMap,
  MessageType,
} from "@holdfast/protocol";

import type { AttemptOutcomeLabel, BodyTaskDispatcher, HandlerMeters } from "../../base/index.ts";
import type { RecordUrgency } from "../processor/batcher.ts";
import type { EngineClock } from "../processor/engine-clock.ts";
import { type EventBarrier, isEmitEventMessage } from "../processor/event-barrier.ts";
import type { InvocationIdGenerator } from "../processor/invocation-ids.ts";
import type { EffectRunner } from "../processor/processor.ts";
import { commitHistoryRules } from "../restores/commit-history-rules.ts";
import type { InvocationTracer } from "../tracing/invocation-tracer.ts";
import { attemptOutcome, AttemptSession, type RetryableFailure } from "./attempt-session.ts";
import { AttemptWatchdog, CONTENDED_SLOT_SUSPEND_MS } from "./attempt-watchdog.ts";
import { childIdsOf } from "./child-ids.ts";
import { DelayedAttempts, type DelayedAttempt } from "./delayed-attempts.ts";
import { AttemptCapacity } from "./early-suspension.ts";
import { messageToEngineTime } from "./engine-time.ts";
import { type AttemptFailureSink, logAttemptFailure, logHandlerFailure } from "./failure-log.ts";
import { FanOutPacer } from "./fan-out-pacer.ts";
import { HeldAttempts, isInHeldWait } from "./held-attempts.ts";
import {
  verdictToError,
  delayRetryIfIncompatible,
  delayRetryIfRejected,
  type WasCodeReplaced,
} from "./incompatible-code.ts";
import { InputHashingListener } from "./input-hashing-listener.ts";
import { JournalMemoryBudget } from "./journal-memory-budget.ts";
import { ObjectKeyCooldowns } from "./key-cooldowns.ts";
import {
  isOnlyWaiting,
  LOST_SESSION_DELAY_MS,
  LOST_SESSIONS_PER_TICK,
  lostAttemptErrorCode,
  attemptLossFromSession,
  attemptLossFromTimeout,
  type AttemptLoss,
  WITHDRAWN_FOR_PAUSE,
} from "./lost-attempts.ts";
import { AbortedWaits, isWaitingOutside, mayWaitOutside, type OutsideWait } from "./outside-waits.ts";
import { SessionOpener } from "./session-opener.ts";
import { InvokerShutdown } from "./shutdown.ts";
import { FairTickQueue } from "./tick-queue.ts";
import type { TransportDown, SdkSession, SessionListener, DeploymentLink } from "./transport.ts";
import { boundSdkFailureMessage, type EncodedSdkMessage } from "./truncate-failure.ts";
import { idleAttemptIds, HandlerWaitQueries } from "./wait-queries.ts";

type InvokerOptions = {
  readonly clock: EngineClock;
  readonly tables: Tables;
  readonly bodies: BodyTaskDispatcher;
  readonly ids: InvocationIdGenerator;
  readonly meters: HandlerMeters;
  /** The maximum number of concurrent attempts. Further attempts wait in the order in which they became due. */
  readonly attemptsMax: number;
  /** See `JournalMemoryBudget`. */
  readonly journalBudgetBytes: number;
  /** See `HeldAttempts`. */
  readonly heldJournalBytes: number;
  /** Throws if the record cannot be encoded. */
  readonly submit: (body: RecordBody, done: () => void, urgency?: RecordUrgency) => void;
  /** Requests a call to `flush` at the end of the current tick. */
  readonly requestTick: () => void;
  readonly position: () => number;
  /** Calls `act` once it is certain that no other process has taken over. Waits only if the log is shared. */
  readonly whenLeading: (act: () => void) => void;
  readonly transportFor: (deployment: string) => DeploymentLink | TransportDown;
  /** Returns undefined if there is only one partition. */
  readonly eventBarrier?: () => EventBarrier | undefined;
  readonly onDeploymentsChanged: () => void;
  readonly flushTransports: () => void;
  /** Undefined if tracing is off. */
  readonly tracer: InvocationTracer | undefined;
  /** Undefined if failures are not logged. */
  readonly failureLog: AttemptFailureSink | undefined;
  readonly hadOtherCode?: WasCodeReplaced | undefined;
  readonly followedUrl?: string | undefined;
  /** See `StartMessage.isDevelopment`. */
  readonly isDevelopment?: boolean | undefined;
};

/** The number of messages after which a tick proposes no further record. */
const MESSAGES_PER_TICK = 250;
/** The time budget for proposing records in one tick, in ms. It matters if messages are slow, as in unoptimized code. */
const MESSAGES_MS_PER_TICK = 8;
/** Reading and decoding a stored row takes as long as applying this many messages to rows that are in memory. */
const MESSAGES_PER_STORE_READ = 3;

export class Invoker implements EffectRunner {
  readonly shutdown: InvokerShutdown;
  readonly #options: InvokerOptions;
  readonly #holds: HeldAttempts;
  readonly #attempts = new HighChurnMap<string, AttemptSession>();
  /** Attempts with messages or a loss to propose, grouped by the meter of their handler. */
  readonly #dirty: FairTickQueue<AttemptSession>;
  /** Attempts whose messages need several records. Each rejoins `#dirty` once its previous record is durable. */
  readonly #continued = new Set<AttemptSession>();
  /** The latest attempt of each invocation that has messages or a loss to propose. The attempt may have ended. */
  readonly #unrecorded = new HighChurnMap<string, AttemptSession>();
  readonly #opener: SessionOpener;
  readonly #watch: AttemptWatchdog;
  readonly #capacity: AttemptCapacity;
  /** The limits that apply to the attempts on each transport. */
  readonly #capacities = new WeakMap<DeploymentLink, readonly AttemptCapacity[]>();
  /** Attempts that are waiting because of `attemptsMax` or `ObjectKeyCooldowns`. */
  readonly #waiting = new DelayedAttempts();
  readonly #budget: JournalMemoryBudget;
  /** Attempts that are waiting for `#budget`. They are not in `#waiting`, which is searched whenever an attempt ends. */
  readonly #waitingForBudget = new DelayedAttempts();
  readonly #pacer: FanOutPacer;
  readonly #askedToSuspend = new WeakSet<AttemptSession>();
  #areLossesPaused = false;
  /** The limit rules as of the last `flush`. Used to detect that the rules have changed. */
  #limits: Tables["limits"] | undefined;
  #closed = false;
  readonly #awaited: HandlerWaitQueries;
  readonly #abortedWaits = new AbortedWaits();
  readonly #cooldowns: ObjectKeyCooldowns;
  /** Lost sessions enter `#dirty` gradually, so that they do not delay the messages of other attempts. */
  readonly #losses: FairTickQueue<() => void>;

  constructor(options: InvokerOptions) {
    this.#options = options;
    const { requestTick } = options;
    const submitNext = (attempt: AttemptSession): number =>
      this.#isHeld(attempt) ? 1 : this.#submitNext(attempt);
    this.#dirty = new FairTickQueue(MESSAGES_PER_TICK, submitNext, requestTick, (each) => each.fanOutCost);
    const handleLoss = (handle: () => void): number => {
      handle();
      return 1;
    };
    this.#losses = new FairTickQueue(LOST_SESSIONS_PER_TICK, handleLoss, requestTick);
    this.#opener = new SessionOpener(options);
    this.#holds = new HeldAttempts({
      clock: options.clock,
      tables: options.tables,
      // A test server advances its clock only between attempts.
      bytesMax: options.clock.testClock === undefined ? options.heldJournalBytes : 0,
      checkWithin: (ms) => this.#watch.checkWithin(ms),
    });
    this.#watch = new AttemptWatchdog(this.#attempts, {
      ...options,
      holds: this.#holds,
      onTimeout: (attempt) => this.#abortOverdue(attempt),
    });
    this.#capacity = new AttemptCapacity(() => options.attemptsMax);
    this.#budget = new JournalMemoryBudget({
      clock: options.clock,
      tables: options.tables,
      bytesMax: options.journalBudgetBytes,
      isExecutingStep: (attempt) => this.#watch.isExecutingStep(attempt),
      onChecked: () => {
        this.#startWaitingAttempts();
        if (this.#waitingForBudget.size > 0) this.#budget.scheduleCheck();
      },
    });
    this.#pacer = new FanOutPacer({
      ...options,
      onDue: (effect) => {
        if (this.#closed) return;
        this.#waiting.add(effect);
        this.#startWaitingAttempts();
      },
    });
    this.#awaited = new HandlerWaitQueries(options.clock);
    this.#cooldowns = new ObjectKeyCooldowns(options.clock, () => this.#startWaitingAttempts());
    this.shutdown = new InvokerShutdown({
      clock: options.clock,
      attempts: this.#attempts,
      watch: this.#watch,
      invoker: this,
      startDelayed: () => this.#startWaitingAttempts(),
    });
  }

  get isClosed(): boolean {
    return this.#closed;
  }

  get runningCount(): number {
    return this.#attempts.size;
  }

  /** True if messages or losses have not been proposed yet. Their attempts may have ended already. */
  get isRecording(): boolean {
    // A replay reproduces all messages that the event barrier holds, except for the results of steps.
    return !this.#dirty.isEmpty || this.#continued.size > 0 || this.idsWithUnrecordedSteps().length > 0;
  }

  idsWithUnrecordedSteps(): string[] {
    return Array.from(this.#unrecorded.values()).flatMap((each) => (each.hasPendingStep ? [each.id] : []));
  }

  /** See `EngineAccess.queryWaits`. */
  awaited(
    ids = idleAttemptIds(this.#attempts.values(), this.#options.clock.elapsed()),
  ): Promise<ReadonlyMap<string, AwaitedIds>> {
    const asked = ids.filter((id) => reportsWaits(this.#options.tables, id));
    return this.#awaited.query(asked.flatMap((id) => this.#attempts.get(id) ?? []));
  }

  /** See `Engine.findOutsideWaits`. It does not wait for the handlers' reports, so it uses those that an earlier call requested. */
  findOutsideWaits(idleMsMin: number): Promise<OutsideWait[]> {
    const { tables, clock } = this.#options;
    const found = this.#abortedWaits.find(tables, clock.elapsed(), idleMsMin);
    const aborted = new Set(found.map(({ id }) => id));
    const visit = (attempt: AttemptSession): void => {
      const { id, target, session } = attempt;
      const now = clock.elapsed();
      const idleMs = attempt.silentMs(now);
      const row = idleMs < idleMsMin / 2 ? undefined : attempt.rowIn(tables);
      if (row === undefined || !mayWaitOutside(attempt, row)) return;
      if (idleMs >= idleMsMin && !aborted.has(id) && isWaitingOutside(attempt, row, now, idleMsMin / 4))
        found.push({ id, target, idleMs });
      if (reportsWaits(tables, id)) session?.requestAwaited();
    };
    return new Promise((resolve) => this.#watch.scan(visit, () => resolve(found)));
  }

  askToSuspend(id: string, drains = false): void {
    // A delayed attempt can suspend only after it has started. A drain precedes a record that ends it anyway.
    if (!drains) this.#pacer.end(id);
    this.#attempts.get(id)?.session?.requestSuspend(drains);
  }

  /** See `EngineAccess.suspendHeldAttempts`. */
  suspendHeldAttempts(ids?: readonly string[]): Promise<void> {
    const { tables } = this.#options;
    const started = this.#pacer.endDelays(ids);
    return this.#holds.suspend(ids, () =>
      started.some((each) => findRunningAttempt(tables, each) !== undefined),
    );
  }

  /** See `HeldAttempts.waitingRows`. */
  heldRows(): ReadonlyArray<Readonly<Invocation>> {
    return this.#holds.waitingRows();
  }

  runningIds(): string[] {
    return Array.from(this.#attempts.values(), ({ id }) => id);
  }

  askAllToSuspend(): void {
    for (const attempt of this.#attempts.values()) {
      if (this.#askedToSuspend.has(attempt)) continue;
      this.#askedToSuspend.add(attempt);
      attempt.session?.requestSuspend();
    }
  }

  /** The number of attempts held back by `attemptsMax`. It is 0 while fewer attempts than that are running. */
  get waitingCount(): number {
    return this.#attempts.size >= this.#options.attemptsMax
      ? this.#waiting.size + countCapacityWaiters(this.#options.tables)
      : 0;
  }

  /** Returns true if any attempt is executing a step. Waiting to retry a step does not count. */
  isExecutingSteps(): boolean {
    for (const attempt of this.#attempts.values()) if (this.#watch.isExecutingStep(attempt)) return true;
    return false;
  }

  perform(effect: Effect): void {
    if (this.#closed) return;
    switch (effect.kind) {
      case "start-attempt":
        if (this.#pacer.delay(effect)) return;
        if (!this.#hasCapacity() || this.#isCoolingDown(effect.id)) this.#waiting.add(effect);
        else this.#start(effect);
        return;
      case "deliver":
        this.#deliver(effect);
        return;
      case "ack-run":
        if (effect.drains === true) this.#session(effect.id, effect.attempt)?.requestSuspend(true);
        this.#session(effect.id, effect.attempt)?.ackRun(
          effect.completionId,
          effect.entry,
          this.#attempts.get(effect.id)?.takeChangedLinks(effect.links),
        );
        return;
      case "abort-attempt":
        this.#pacer.end(effect.id);
        this.#abort(effect.id, effect.attempt, effect.reason);
        if (effect.refusal !== undefined) {
          const { attempt, refusal: code, reason: message } = effect;
          logAttemptFailure(this.#options, effect.id, { attempt, by: "engine", code, message, step: "" });
        }
        return;
      case "deployments-changed":
        this.#options.onDeploymentsChanged();
        this.#holds.releaseInvocations();
        return;
      default:
    }
  }

  #deliver(effect: DeliverNotificationEffect): void {
    if (this.#waiting.hold(effect) || this.#waitingForBudget.hold(effect) || this.#pacer.hold(effect)) return;
    const session = this.#session(effect.id, effect.attempt);
    const { tables } = this.#options;
    // A later record may have removed the journal, and with it the lists that the journal has read.
    if (effect.entry.type !== MessageType.ReadListCompletion) session?.deliver(effect.entry);
    else if (this.#attempts.get(effect.id)?.rowIn(tables) !== undefined)
      session?.deliver(withListReadItems(tables, effect.entry, true));
    // A cancel does not interrupt an undo that is running after a failure.
    if (!isCancelSignal(effect.entry)) return;
    const row = tables.invocations.get(effect.id);
    if (row === undefined || !isUndoing(row)) session?.interrupt?.();
  }

  #session(id: string, attempt: number): SdkSession | undefined {
    const running = this.#attempts.get(id);
    if (running === undefined || running.attempt !== attempt) return undefined;
    running.recordActivity(this.#options.clock.elapsed());
    return running.session;
  }

  #start(effect: StartAttemptEffect): void {
    const { tables, clock, meters } = this.#options;
    const row = findRunningAttempt(tables, effect);
    // A later record may already have ended the attempt. That record's effects are performed next.
    if (row === undefined) return;
    if (!this.shutdown.mayStart(row)) return;
    if (this.#budget.mustWait(row)) {
      this.#waitingForBudget.add(effect);
      this.#budget.scheduleCheck();
      return;
    }
    const transport = this.#transportTo(effect.deployment, row);
    if ("isGone" in transport) {
      meters.of(row.target).attempts.lost += 1;
      this.#options.tracer?.attempt(row, tables.journal(row, 1)[0]).failed(transport.reason);
      this.#lose(effect.id, effect.attempt, {
        code: transport.isGone ? "deployment-not-found" : DEPLOYMENT_UNAVAILABLE,
        message: transport.reason,
        counted: false,
        pause: transport.isGone,
      });
      return;
    }
    if (mustWithdraw(tables, transport, row.id)) return this.#withdraw(effect);
    const timeouts = tables.handlerSettings(effect.deployment, row.target.service, row.target.handler);
    const attempt = new AttemptSession(row, meters.of(row.target), timeouts, clock.elapsed());
    attempt.barrier = this.#options.eventBarrier?.();
    attempt.barrier?.attemptStarted(row);
    this.#budget.reserve(attempt, row);
    attempt.link = transport;
    this.#abort(effect.id, this.#attempts.get(effect.id)?.attempt ?? 0, "a newer attempt started");
    this.#attempts.set(effect.id, attempt);
    attempt.capacities = this.#capacitiesOf(transport);
    for (const capacity of attempt.capacities) capacity.used += 1;
    effect.start.fence = this.#options.position();
    const commitHistory = commitHistoryRules(tables, row, clock.now());
    if (commitHistory !== undefined) effect.start.commitHistory = commitHistory;
    attempt.links = commitHistory?.links;
    if (clock.testClock !== undefined) effect.start.testTime = clock.now();
    if (this.#options.isDevelopment === true) effect.start.isDevelopment = true;
    attempt.isMetered = row.hasSlot && isRateLimitedOrPaused(tables, row.target);
    if (attempt.isMetered) effect.start.isMetered = true;
    // A first attempt has replayed nothing, and most never wait.
    if (row.attempt > 1 && transport.streamsJournal === true && reportsWaits(tables, row.id))
      this.#holds.tryHold(attempt, row, effect);
    attempt.listener = new InputHashingListener(this.#options, this.#listener(attempt, transport));
    attempt.session = this.#opener.open(attempt, transport, row, effect, attempt.listener);
    if (transport.endsAtWaits === true) this.#pacer.started(row, effect.start.knownEntries);
    // With a timeout of 0, the handler suspends at its first wait.
    if (timeouts.inactivityTimeoutMs === 0) attempt.session.requestSuspend();
    if (isHeldByPause(this.#options.tables, attempt.id)) attempt.session?.requestSuspend(true);
    this.#watch.checkWithin(timeouts.inactivityTimeoutMs);
    this.#watch.checkIfShort(attempt);
  }

  #withdraw({ id, attempt }: StartAttemptEffect): void {
    this.#options.submit({ kind: "attempt-lost", id, attempt, ...WITHDRAWN_FOR_PAUSE }, () => {});
  }

  #capacitiesOf(transport: DeploymentLink): readonly AttemptCapacity[] {
    let capacities = this.#capacities.get(transport);
    if (capacities === undefined) {
      capacities = [this.#capacity, new AttemptCapacity(() => transport.sessionsMax)];
      this.#capacities.set(transport, capacities);
    }
    return capacities;
  }

  #transportTo(
    deployment: string | undefined,
    { target }: Readonly<Invocation>,
  ): DeploymentLink | TransportDown {
    if (deployment !== undefined) return this.#options.transportFor(deployment);
    return { isGone: false, reason: `No deployment serves ${target.service}/${target.handler}` };
  }

  #listener(attempt: AttemptSession, transport: DeploymentLink): SessionListener {
    return {
      onMessage: (message, body, bytes = body.length) => this.#receive(attempt, { message, body }, bytes),
      onLost: (...report) => {
        // Check this now, because the wait can end while the loss is queued.
        const row = this.#options.tables.invocations.get(attempt.id);
        const wasWaiting = isOnlyWaiting(row) || isInHeldWait(attempt, row);
        this.#losses.add(() => {
          if (attempt.isOver) return;
          const { tables, followedUrl } = this.#options;
          const reported = attemptLossFromSession(wasWaiting, transport, report);
          const loss = delayRetryIfRejected(tables, followedUrl, attempt.id, reported);
          attempt.end();
          this.#count(attempt, "lost");
          attempt.span?.failed(loss.message);
          this.#remove(attempt);
          if (this.shutdown.phase === "draining") return;
          this.#loseAfterMessages(attempt, loss, loss.pause ? "engine" : "connection");
        }, attempt.meter);
      },
    };
  }

  #receive(attempt: AttemptSession, received: EncodedSdkMessage, bytes: number): void {
    const { message } = received;
    if (attempt.isOver || this.#closed) return;
    if (message.type === MessageType.Awaiting) {
      attempt.reportedWaits = message;
      this.#awaited.resolve(attempt, message);
      attempt.session?.consumed(bytes);
      return;
    }
    const { clock } = this.#options;
    attempt.meter.received(message);
    const isFailure = message.type === MessageType.Error || message.type === MessageType.RunAttemptFailed;
    const sent = isFailure ? this.#failureToRecord(attempt, received) : messageToEngineTime(received, clock);
    if (attempt.add(sent, bytes, clock.elapsed())) this.#markDirty(attempt);
    if (!attempt.isOver) return;
    if (message.type === MessageType.Suspension) this.#pacer.suspended(attempt.id, message.completions);
    if (message.type === MessageType.End && attempt.leavesSteps) this.#cooldowns.add(attempt.target);
    this.#count(attempt, attemptOutcome(message));
    attempt.span?.ended(sent.message);
    this.#remove(attempt);
  }

  #failureToRecord(
    { id, isStrict }: AttemptSession,
    { message, body }: EncodedSdkMessage,
  ): EncodedSdkMessage {
    const { tables, hadOtherCode } = this.#options;
    const bounded = boundSdkFailureMessage(message, body);
    return delayRetryIfIncompatible(tables, hadOtherCode, id, isStrict ? verdictToError(bounded) : bounded);
  }

  #markDirty(attempt: AttemptSession): void {
    this.#unrecorded.set(attempt.id, attempt);
    this.#dirty.add(attempt, attempt.meter);
  }

  /** Proposes an attempt's messages up to its latest step, regardless of the tick's budget. Returns false if a step is held. */
  flushAttempt(id: string): boolean {
    this.#attempts.get(id)?.listener?.flush();
    const attempt = this.#unrecorded.get(id);
    if (attempt === undefined) return true;
    do {
      if (this.#isHeld(attempt)) return !attempt.hasPendingStep;
      this.#submitNext(attempt);
    } while (attempt.hasPendingStep);
    return true;
  }

  #handleLosses(): void {
    this.#losses.run();
    this.#areLossesPaused = !this.#losses.isEmpty && !this.#closed;
    if (this.#areLossesPaused) this.#options.clock.after(LOST_SESSION_DELAY_MS, () => this.#handleLosses());
  }

  flush(): void {
    if (!this.#losses.isEmpty && !this.#areLossesPaused) this.#handleLosses();
    if (!this.#dirty.isEmpty) {
      const { clock } = this.#options;
      const deadline = clock.elapsed() + MESSAGES_MS_PER_TICK;
      this.#dirty.run(() => clock.elapsed() >= deadline);
    }
    this.#opener.flush();
    if (this.#options.tables.limits !== this.#limits) this.#followRules();
    // An invocation may have started waiting for a concurrency slot in this tick, which requires more frequent checks.
    if (!this.#closed && isAnyWaitingForSlot(this.#options.tables))
      this.#watch.checkWithin(CONTENDED_SLOT_SUSPEND_MS);
  }

  /** Asks the attempts that are affected by a pause to finish their running steps and start no new ones. */
  #followRules(): void {
    const { tables } = this.#options;
    this.#limits = tables.limits;
    if (!tables.limits.hasPauses) return;
    // The invocation of a delayed attempt counts as running until `#start` withdraws the attempt.
    this.#pacer.endDelays();
    this.#watch.scan(({ id, session }) => {
      if (isHeldByPause(tables, id)) session?.requestSuspend(true);
    });
  }

  /** Returns true if the attempt's next record must wait for the event barrier. The attempt then rejoins `#dirty` later. */
  #isHeld(attempt: AttemptSession): boolean {
    return attempt.waitsForEvents && this.#waitForBarrier(attempt);
  }

  /** This is a separate method, because V8 would otherwise allocate the closure's context for every record. */
  #waitForBarrier(attempt: AttemptSession): boolean {
    const retry = (): void => (this.#closed ? undefined : this.#dirty.add(attempt, attempt.meter));
    return attempt.barrier?.holds(attempt.id, retry) === true;
  }

  /** Proposes the next record of an attempt, and its loss if no messages remain. Returns the cost, in messages. */
  #submitNext(attempt: AttemptSession): number {
    const { tables } = this.#options;
    const readsBefore = tables.storeReads;
    if (isIdReused(tables, attempt)) {
      attempt.discardPending();
      attempt.proposeLoss = undefined;
    }
    const count = this.#submitMessages(attempt) + MESSAGES_PER_STORE_READ * (tables.storeReads - readsBefore);
    if (attempt.hasPending) return count;
    if (this.#unrecorded.get(attempt.id) === attempt) this.#unrecorded.delete(attempt.id);
    const { proposeLoss } = attempt;
    if (proposeLoss === undefined) return count;
    attempt.proposeLoss = undefined;
    proposeLoss();
    return count + 1;
  }

  #submitMessages(attempt: AttemptSession): number {
    const taken = attempt.take();
    if (taken === undefined) return 0;
    const { messages, bytes, failures } = taken;
    const { id } = attempt;
    const childIds = childIdsOf(messages, this.#options, id);
    const record: RecordBody = { kind: "attempt-messages", id, attempt: attempt.attempt, messages, childIds };
    const called = attempt.span?.calls(childIds);
    // Waiting for durability keeps the records in separate batches, so their effects are spread over ticks too.
    const continues = attempt.hasPending;
    // Restate's SDKs send the start of a step separately, and do not wait for it. A short step's result can share its sync.
    const expectsResult = attempt.usesRestateSdk && !continues && messages.at(-1)?.type === MessageType.Run;
    const onDurable = (): void => {
      attempt.session?.consumed(bytes);
      called?.();
      if (continues && this.#continued.delete(attempt) && !this.#closed)
        this.#dirty.add(attempt, attempt.meter);
    };
    try {
      this.#options.submit(record, onDurable, expectsResult ? "deferrable" : "urgent");
      if (attempt.barrier !== undefined && messages.some(isEmitEventMessage))
        attempt.barrier.emitted(attempt.id);
      if (continues) this.#continued.add(attempt);
      if (continues && attempt.rowIn(this.#options.tables) === undefined) attempt.discardPending();
      this.#watch.checkIfShort(attempt);
      if (failures !== undefined) this.#handleFailures(attempt, failures);
    } catch (error) {
      this.#abortUnrecordable(attempt, error);
    }
    return messages.length;
  }

  #handleFailures(attempt: AttemptSession, failures: readonly RetryableFailure[]): void {
    for (const failure of failures) logHandlerFailure(this.#options, attempt, failure);
    if (!attempt.isMetered && mustRequeueRetry(this.#options.tables, attempt.id, failures))
      attempt.session?.requestSuspend(true);
  }

  /** Aborts an attempt whose messages cannot be recorded, because its later messages would depend on them. */
  #abortUnrecordable(attempt: AttemptSession, error: unknown): void {
    const message = `A message from the handler was rejected: ${errorMessage(error)}`;
    this.#cutOff(attempt, message);
    attempt.discardPending();
    // A retry would fail in the same way, because the same code would send the same message.
    this.#lose(attempt.id, attempt.attempt, {
      code: "protocol-violation",
      message,
      counted: true,
      pause: true,
    });
  }

  send(): void {
    this.#options.flushTransports();
  }

  #abort(id: string, number: number, reason: string): void {
    this.#waiting.remove(id, number);
    this.#waitingForBudget.remove(id, number);
    const attempt = this.#attempts.get(id);
    if (attempt === undefined || attempt.attempt !== number) return;
    if (reason === ABORT_REASON_KILLED && attempt.leavesSteps) this.#cooldowns.add(attempt.target);
    this.#cutOff(attempt, reason);
  }

  #cutOff(attempt: AttemptSession, reason: string): void {
    // If the attempt had already ended, it was counted and its span was reported then.
    if (!attempt.isOver) {
      this.#count(attempt, "aborted");
      attempt.span?.failed(reason);
    }
    attempt.end();
    attempt.session?.abort(reason);
    this.#remove(attempt);
  }

  /** The attempt's earlier messages are still valid and must be recorded before the loss. */
  #loseAfterMessages(attempt: AttemptSession, loss: AttemptLoss, by?: "connection" | "engine"): void {
    attempt.proposeLoss = () => this.#lose(attempt.id, attempt.attempt, loss, by);
    if (!attempt.hasPending) this.#markDirty(attempt);
  }

  #lose(id: string, attempt: number, loss: AttemptLoss, by: "connection" | "engine" = "engine"): void {
    if (this.#closed) return;
    this.#options.submit({ kind: "attempt-lost", id, attempt, retryDelayMs: -1, ...loss }, () => {});
    logAttemptFailure(this.#options, id, {
      attempt,
      by,
      code: lostAttemptErrorCode(loss),
      message: loss.message,
      step: "",
    });
  }

  #count({ meter, startedAt }: AttemptSession, outcome: AttemptOutcomeLabel): void {
    meter.attemptEnded(outcome, this.#options.clock.elapsed() - startedAt);
  }

  #remove(attempt: AttemptSession): void {
    this.#awaited.resolve(attempt, undefined);
    this.#budget.release(attempt);
    this.#holds.remove(attempt);
    if (this.#attempts.get(attempt.id) === attempt) {
      this.#attempts.delete(attempt.id);
      for (const capacity of attempt.capacities) capacity.used -= 1;
    }
    this.#startWaitingAttempts();
  }

  #isCoolingDown(id: string): boolean {
    const row = this.#cooldowns.isEmpty ? undefined : this.#options.tables.invocations.get(id);
    return row !== undefined && this.#cooldowns.has(row.target);
  }

  #startWaitingAttempts(): void {
    // Confirm leadership before starting attempts, because the process may have been frozen for a long time while they were
    // waiting.
    if (this.#waitingForBudget.size > 0 && !this.#budget.isExhausted)
      this.#options.whenLeading(() => this.#startWithinBudget());
    if (this.#waiting.size > 0) this.#options.whenLeading(() => this.#startWaiting());
  }

  #hasCapacity(): boolean {
    return this.#attempts.size < this.#options.attemptsMax && this.shutdown.phase !== "quiescing";
  }

  #startWaiting(): void {
    const hasCapacity = (): boolean => this.#hasCapacity();
    for (const delayed of this.#waiting.take(hasCapacity, (id) => this.#isCoolingDown(id)))
      this.#startDelayed(delayed);
  }

  #startWithinBudget(): void {
    const hasCapacity = (): boolean => this.#hasCapacity() && !this.#budget.isExhausted;
    for (const delayed of this.#waitingForBudget.take(hasCapacity)) this.#startDelayed(delayed);
  }

  #startDelayed({ effect, missed }: DelayedAttempt): void {
    this.#start(effect);
    for (const delivery of missed) this.#deliver(delivery);
  }

  #abortOverdue(attempt: AttemptSession): void {
    const row = this.#options.tables.invocations.get(attempt.id);
    if (row !== undefined) this.#abortedWaits.add(attempt, row, this.#options.clock.elapsed());
    this.#abort(attempt.id, attempt.attempt, ABORT_REASON_TIMEOUT);
    const [step] = row === undefined ? [] : pendingStepNames(row);
    this.#loseAfterMessages(attempt, attemptLossFromTimeout(step, attempt.timeouts.abortTimeoutMs));
  }

  /** `isDeposed` is true if results that the handlers have sent may not have been recorded, because another server took over. */
  close(isDeposed = false): void {
    const reason = isDeposed ? ABORT_REASON_CONNECTION_LOST : "The engine is shutting down";
    this.#closed = true;
    this.#cooldowns.close();
    this.#pacer.close();
    this.#budget.close();
    this.#waitingForBudget.clear();
    this.#watch.close();
    for (const attempt of this.#attempts.values()) {
      attempt.end();
      this.#holds.remove(attempt);
      attempt.span?.failed("The engine is shutting down");
      attempt.session?.abort(
        this.shutdown.phase === "draining" && attempt.handsOver ? ABORT_REASON_SHUTDOWN : reason,
      );
    }
    this.#attempts.clear();
  }
}

/**
 * Returns true if a step has failed and the SDK would retry it within the same attempt, bypassing the rate limit. The caller
 * then drains the attempt, which defers the retry to the next attempt. This is needed only for attempts that started before
 * the rate limit was set, because later attempts start with `isRateLimitedOrPaused` set.
 */
function mustRequeueRetry(tables: Tables, id: string, failures: readonly RetryableFailure[]): boolean {
  if (failures.at(-1)?.type !== MessageType.RunAttemptFailed) return false;
  const row = tables.invocations.get(id);
  return row?.status === "running" && isRateLimitedOrPaused(tables, row.target);
}

function reportsWaits(tables: Tables, id: string): boolean {
  const row = tables.invocations.get(id);
  const deployment = tables.deployments.get(row?.deployment ?? "");
  return row !== undefined && (usesRestateSdk(row) || deployment?.manifest.tellsAwaited === true);
}

/**
 * A request cannot ask the handler to start no steps. Until a cluster's upgrade is finished, it is sent anyway, because release 0.6.0
 * would record a lost attempt, which may have executed a step.
 */
function mustWithdraw(tables: Tables, { endsAtWaits }: DeploymentLink, id: string): boolean {
  return endsAtWaits === true && isHeldByPause(tables, id) && tables.hasBehavior("withdrawnAttempts");
}

function isHeldByPause(tables: Tables, id: string): boolean {
  const row = tables.limits.hasPauses ? tables.invocations.get(id) : undefined;
  return row !== undefined && findPauseRules(tables, row.target).length > 0;
}
