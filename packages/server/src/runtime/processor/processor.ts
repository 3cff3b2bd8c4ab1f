/**
 * Runs a partition. Every record goes through these stages, in this order:
 *
 *   propose → stamp the time → encode into the open batch → apply to the tables → append → durable → perform effects → respond
 *
 * Encoding comes first because it can fail, and nothing has changed at that point. A record is applied before it is durable,
 * so that the next record sees the new state. Effects and responses wait for durability, so that no caller or handler sees a
 * change that a crash could undo. Recovery applies the same records and drops the effects.
 */

import {
  type ApplyOutcome,
  decodeRecords,
  type DocumentChange,
  type Effect,
  type LogRecord,
  type RecordBody,
  type FlushPartitionOutboxEffect,
  StateMachine,
  Tables,
  type ApplySettings,
} from "@holdfast/engine";
import { editionOfFormat, sharedLogVersionOf } from "@holdfast/engine/versions";
import { formatDuration, HoldfastError, type Result } from "@holdfast/protocol";
import { storeRowReader, type LogBatch, type CheckpointStore, type PartitionLog } from "@holdfast/storage";

import { HandlerMeters, type MetricSample, toSample, type Clock } from "../../base/index.ts";
import { copiedLogChange, isCopiedLog, locationChange, type LogLocation } from "../restores/log-location.ts";
import { activationChanges, isPassiveData, withNeededRestoreWindow } from "../restores/restore-history.ts";
import {
  chooseAppendUrgency,
  RecordBatcher,
  type BatchedRecord,
  type RecordBatch,
  type RecordUrgency,
} from "./batcher.ts";
import { Checkpointer, type CheckpointThresholds } from "./checkpointer.ts";
import { CompletionWaiters, type CompletionWaiter } from "./completion-waiters.ts";
import type { EngineCrashPolicy } from "./crash-suspects.ts";
import { DiskReserve, type LocalDiskSpace } from "./disk-reserve.ts";
import { withEarlyRemovalWatermark } from "./early-removal-watermark.ts";
import { EngineClock } from "./engine-clock.ts";
import { restartInterruptedAttempts, findInterruptedInvocations } from "./interrupted-invocations.ts";
import { ProposalBackpressure } from "./proposal-backpressure.ts";
import { StreamWatchers } from "./stream-watchers.ts";
import { TimerService } from "./timer-service.ts";

const SHARED_CLOSE_MS = 3_000;

/** Performs the effects that concern attempts. Implemented by the invoker. */
export interface EffectRunner {
  perform(effect: Effect): void;
  /** Proposes the messages that sessions have received in this tick. */
  flush(): void;
  /** Sends the messages from the effects performed so far to handlers, without waiting for the end of the tick. */
  send(): void;
}

/** Creates the records for timers that are due. Schedule timers need a calendar for this. */
type TimerRecords = (keys: readonly string[]) => readonly RecordBody[];

export type RecoveryStats = {
  /** The number of log records that were replayed on top of the checkpoint. */
  readonly records: number;
  /** The number of invocations that were running and got a new attempt. */
  readonly continued: number;
  /** Set while the data is passive. */
  readonly isPassive?: true;
};

export class PartitionProcessor {
  readonly tables: Tables;
  /** The partition's clock. It timestamps all records and determines when timers are due. */
  readonly clock: EngineClock;
  readonly meters: HandlerMeters;
  readonly #options: PartitionProcessorOptions;
  readonly #partition: StateMachine;
  readonly #batcher: RecordBatcher;
  readonly #checkpointer: Checkpointer;
  readonly #timers: TimerService;
  readonly #held: ProposalBackpressure;
  readonly #reserve: DiskReserve;
  readonly streams: StreamWatchers = new StreamWatchers();
  onMessages: ((effects: readonly FlushPartitionOutboxEffect[]) => void) | undefined;
  /** Called after each durable batch. */
  afterDurable: (() => void) | undefined;
  readonly #completions: CompletionWaiters;
  /** Called for every completed invocation, before its waiting callers. */
  onEveryCompletion: ((id: string, result: Result) => void) | undefined;
  /** The engine's own waits for durability. They have no time limit. */
  readonly #durabilityWaits = new DurabilityWaits();
  /**
   * Readers that are waiting because a crash could still undo what they read. They are rejected while the log is out of
   * space, which can last for hours. Callers with a pending record cannot be rejected, because the record will still take
   * effect.
   */
  readonly #durableReads = new DurabilityWaits();
  /** Proposers that are still waiting for a response. If the partition fails, they get its error. */
  readonly #unanswered = new Set<(reason: Error) => void>();
  #recovery: RecoveryStats = { records: 0, continued: 0 };
  #attempts: EffectRunner | undefined;
  #recordsOfTimers: TimerRecords = (keys) => [{ kind: "timers-fired", keys }];
  #failure: Error | undefined;
  #closing = false;
  #hasTakenOver = false;
  /** Set from `takeOver` until `start` if the data is passive. */
  #isPassive = false;
  #isWatching = false;

  private constructor(options: PartitionProcessorOptions, tables: Tables) {
    this.#options = options;
    this.#completions = options.completions ?? new CompletionWaiters();
    this.tables = tables;
    this.clock = new EngineClock(options.clock, options.testClock);
    this.meters = new HandlerMeters(options.store.countInvocations());
    this.#partition = new StateMachine(tables, this.meters);
    this.#batcher = new RecordBatcher({
      clock: options.clock,
      log: options.log,
      batchBytesMax: options.batchBytesMax,
      logSlowAfterMs: options.logSlowAfterMs,
      edition: () => sharedLogVersionOf(tables.format),
      beforeClose: () => (this.#reserve.holdsAttempts ? undefined : this.#attempts?.flush()),
      onDurable: (batch) => this.#onDurable(batch),
      onClosed: ({ bytes }) => {
        this.#checkpointer.recordBatch(bytes);
        this.#reserve.recordBatch(bytes);
      },
      onFull: () => {
        this.#durableReads.rejectAll(new HoldfastError("disk-full"));
        // Closing does not wait for space, because records that are not durable were never acknowledged.
        if (this.#closing) this.#stopWaiting();
      },
      onFailed: (reason) => this.#fail(reason),
    });
    this.#checkpointer = new Checkpointer({
      clock: options.clock,
      tables,
      store: options.store,
      log: options.log,
      thresholds: options.checkpoints,
      closeBatch: () => this.#batcher.close(),
      whenDurable: (position) => this.#whenDurable(position),
      onCaughtUp: () => this.#held.release(),
      onCommitFailed: (error) => {
        options.onWarning(`Could not write the checkpoint, and will retry: ${String(error)}`);
        this.#rejectHeld();
      },
      onTrimFailed: (error) =>
        options.onWarning(`Could not trim the log, so it uses more space than needed: ${String(error)}`),
      onBroken: (reason) => this.#fail(reason),
    });
    this.#reserve = new DiskReserve({
      clock: options.clock,
      space: () => options.diskSpace?.(),
      uncommittedBytes: () => this.#checkpointer.uncommittedBytes,
      reclaimSpace: () => void this.#reclaimSpace(),
      onResumed: () => this.#batcher.requestTick(),
    });
    this.#held = new ProposalBackpressure({
      thresholds: options.checkpoints,
      soon: (run) => options.clock.soon(run),
      mustWait: () => this.#failure !== undefined || (this.#checkpointer.isBehind && !this.#closing),
      submit: (body, done, urgency, documents) => this.submit(body, done, urgency, documents),
    });
    this.#timers = new TimerService({
      clock: this.clock,
      alarmClock: options.testClock,
      timers: tables.timers,
      fire: (keys) => this.#recordsOfTimers(keys).forEach((body) => this.#record(body)),
      // Timers get the same backpressure as external proposals, because a million of them can be due at once.
      mustWait: () => this.#checkpointer.isBehind,
      ...(options.timerWindow === undefined ? {} : { window: options.timerWindow }),
    });
  }

  /** Recovers the partition from the latest checkpoint and the log after it. No effects are performed before `start`. */
  static async recover(options: PartitionProcessorOptions): Promise<PartitionProcessor> {
    const tables = new Tables(storeRowReader(options.store));
    const processor = new PartitionProcessor(options, tables);
    for await (const batch of options.log.read(options.store.appliedPosition() + 1)) processor.#replay(batch);
    processor.#completions.reconcile(tables);
    processor.clock.startAt(tables.meta.now);
    return processor;
  }

  /** Applies a batch and notifies only this process's waiting callers and readers. The leader performs all other effects. */
  #replay({ payload }: LogBatch): void {
    const records = decodeRecords(payload);
    for (const record of records) {
      const { outcome, effects } = this.#partition.apply(record);
      this.#options.onReplayed?.(record, outcome);
      for (const effect of effects) {
        if (effect.kind === "completed") this.#completions.announce(effect.id, effect.serial, effect.result);
        else if (effect.kind === "stream-written") this.streams.announce(effect);
      }
    }
    this.#recovery = { records: this.#recovery.records + records.length, continued: 0 };
  }

  /** Applies a batch that another process has written. Call this for each batch in order, between `recover` and `start`. */
  follow(batch: LogBatch): void {
    this.#replay(batch);
    this.#batcher.skipTo(batch.position);
    this.#checkpointer.recordBatch(batch.payload.length);
  }

  /** Prepares to append at the end of the log. Call this before the first proposal, because the log may have advanced. */
  takeOver(): void {
    this.#isPassive = this.isPassive;
    this.#hasTakenOver = true;
    this.#batcher.skipTo(this.#options.log.tail());
    this.clock.startAt(this.tables.meta.now);
  }

  get isPassive(): boolean {
    if (this.#hasTakenOver) return this.#isPassive;
    return isPassiveData(this.tables) || isCopiedLog(this.tables, this.#options.logLocation);
  }

  /** Serves reads of passive data until `start`. No timer fires, no attempt starts, and the recorded settings stay in force. */
  async startPassive(): Promise<void> {
    this.#watchStorage();
    if (this.#options.log.isShared !== true) return;
    // The followers learn of the term from its first entry.
    const changes = isPassiveData(this.tables) ? undefined : [copiedLogChange(this.tables, this.clock.now())];
    await this.proposeOwn({ kind: "keep-documents" }, changes);
  }

  /** Damage before this call would have made recovery fail. */
  #watchStorage(): void {
    if (this.#isWatching) return;
    this.#isWatching = true;
    this.#options.store.onDamaged?.((reason) => this.#fail(reason));
    this.#options.log.onFailed?.((reason) => {
      if (!this.#closing) this.#fail(reason);
    });
  }

  /**
   * Starts the partition, or rejects if it fails first. Every invocation that was running when the last process exited gets
   * a new attempt, whose higher number fences off the old attempt's messages. Set `wasCrash` after an unclean shutdown.
   * The record of the start also activates passive data, and stores `documents`.
   */
  async start(
    attempts: EffectRunner,
    wasCrash: boolean,
    recordsOfTimers?: TimerRecords,
    documents: readonly DocumentChange[] = [],
  ): Promise<void> {
    this.#attempts = attempts;
    this.#recordsOfTimers = recordsOfTimers ?? this.#recordsOfTimers;
    this.meters.start();
    this.#watchStorage();
    // Each append also shows the other servers of a shared log that this server is alive.
    const nextTick = async (): Promise<boolean> =>
      (await this.#whenDurable(this.#batcher.requestAppend())) && !this.#closing;
    // List these before the timers start, so that invocations started by timers are not restarted.
    const running = await findInterruptedInvocations(this.tables, this.#options.store, nextTick);
    this.#recovery = { ...this.#recovery, continued: running.length };
    if (this.#isPassive && this.#closing) throw new HoldfastError("shutting-down");
    const now = this.clock.now();
    const record: RecordBody = {
      kind: "engine-started",
      epoch: this.#options.log.epoch,
      settings: withNeededRestoreWindow(
        settingsOfTerm(this.#options, this.tables),
        this.tables,
        now,
        this.#options.onWarning,
      ),
      ...(running.length === 0 ? {} : { running: running.length }),
    };
    const changes = [...activationChanges(this.tables, now), ...documents];
    const { logLocation } = this.#options;
    if (logLocation !== undefined && (record.settings.restoreWindowMs ?? 0) > 0)
      changes.push(locationChange(logLocation));
    const started = this.#proposeInternal(record, (done) =>
      this.submit(record, done, "urgent", changes.length === 0 ? undefined : changes),
    );
    this.#isPassive = false;
    restartInterruptedAttempts(running, {
      afterCrash: wasCrash ? this.#options.afterCrash : undefined,
      record: (body) => this.#record(body),
      onWarning: this.#options.onWarning,
      nextTick,
    }).catch((error: unknown) => this.#fail(asError(error)));
    this.#timers.start();
    await started;
  }

  get recovery(): RecoveryStats {
    return this.isPassive ? { ...this.#recovery, isPassive: true } : this.#recovery;
  }

  get durablePosition(): number {
    return this.#batcher.durablePosition;
  }

  get appliedPosition(): number {
    return this.#batcher.appliedPosition;
  }

  /** The number of bytes that this process has made durable. */
  get loggedBytes(): number {
    return this.#batcher.appendedBytes;
  }

  get checkpointPosition(): number {
    return this.#checkpointer.position;
  }

  get isFull(): boolean {
    return this.#batcher.isFull || this.#reserve.isReached;
  }

  /** True if a lack of space keeps the results of running steps from being recorded. */
  get stallsAttempts(): boolean {
    return this.#batcher.isFull || this.#reserve.holdsAttempts;
  }

  /** The error of the latest checkpoint, or undefined if it succeeded. */
  get checkpointFailure(): string | undefined {
    return this.#checkpointer.commitFailure;
  }

  /** Describes an append that has been pending for too long. Undefined unless the log is slow. */
  get slowAppend(): string | undefined {
    if (!this.#batcher.isSlow) return undefined;
    return `a write has been pending for more than ${formatDuration(this.#options.logSlowAfterMs)} (log.slowAfter)`;
  }

  /** A shared log's own explanation of why it is slow. */
  get logProblem(): string | undefined {
    return this.#options.log.trouble;
  }

  /** True if accepted or held proposals are not durable yet. */
  get isBusy(): boolean {
    return this.#batcher.isBusy || this.#held.count > 0;
  }

  get failure(): Error | undefined {
    return this.#failure;
  }

  get waitingCallers(): number {
    return this.#completions.count;
  }

  measure(): MetricSample[] {
    const { ageMs, pendingBytes, failures, durations } = this.#checkpointer;
    return [
      toSample("holdfast_waiting_callers", this.waitingCallers),
      toSample("holdfast_disk_full", Number(this.isFull)),
      toSample("holdfast_log_append_seconds", this.#batcher.appends.read()),
      toSample("holdfast_log_appended_bytes_total", this.#batcher.appendedBytes),
      toSample("holdfast_log_pending_bytes", this.#batcher.pendingBytes),
      toSample("holdfast_checkpoint_seconds", durations.read()),
      toSample("holdfast_checkpoint_age_seconds", ageMs / 1_000),
      toSample("holdfast_checkpoint_pending_bytes", pendingBytes),
      toSample("holdfast_checkpoint_failures_total", failures),
      toSample("holdfast_clock_ahead_seconds", this.clock.aheadOfWall / 1_000),
    ];
  }

  /** Returns a time before which no timer is due. */
  nextTimerDue(): number {
    return this.#timers.nextDue();
  }

  /** Proposes an external record. Rejects under overload, on a full disk and while closing. */
  propose(body: RecordBody, documents?: readonly DocumentChange[]): Promise<ApplyOutcome> {
    return this.#isPassive ? Promise.reject(this.rejectionOf(body)) : this.proposeOwn(body, documents);
  }

  /** Like `propose`, but also accepted while the data is passive. Only for the engine's start and for a cluster's own records. */
  proposeOwn(body: RecordBody, documents?: readonly DocumentChange[]): Promise<ApplyOutcome> {
    const rejection = this.capacityRejectionOf(body);
    return rejection === undefined
      ? this.#proposeInternal(body, (done) => this.#held.take(body, done, "urgent", documents))
      : Promise.reject(rejection);
  }

  /** A callback-based version of `propose` for the hot path. Throws if the proposal is rejected. */
  submitFromOutside(
    body: RecordBody,
    done: (outcome: ApplyOutcome) => void,
    urgency?: RecordUrgency,
    documents?: readonly DocumentChange[],
  ): void {
    const rejection = this.rejectionOf(body);
    if (rejection !== undefined) throw rejection;
    this.#held.take(body, done, urgency, documents);
  }

  /** Returns the reason why an external proposal would be rejected. Without a record, the result applies to new calls. */
  rejectionOf(body?: RecordBody): HoldfastError | undefined {
    const isServing = this.#failure === undefined && !this.#closing;
    return this.#isPassive && isServing ? new HoldfastError("passive") : this.capacityRejectionOf(body);
  }

  /** Like `rejectionOf`, but as if the data were active. */
  capacityRejectionOf(body?: RecordBody): HoldfastError | undefined {
    if (this.#failure !== undefined || this.#closing) return new HoldfastError("shutting-down");
    if (this.#batcher.isFull || this.#reserve.rejects(body)) return new HoldfastError("disk-full");
    const { pendingBytesMax, log } = this.#options;
    const { pendingBytes } = this.#batcher;
    // Reject if a shared log is slow, because another server may be the leader by now and could respond immediately.
    // Before `start`, only the engine's own startup proposes records. It must wait, because a rejection would fail the server.
    const slowAppend = log.isShared === true && this.#attempts !== undefined ? this.slowAppend : undefined;
    if (slowAppend !== undefined) {
      const cause = log.trouble === undefined ? slowAppend : `${slowAppend}. Last error: ${log.trouble}`;
      return new HoldfastError("not-ready", { reason: `the shared log is not accepting writes: ${cause}` });
    }
    const reason =
      pendingBytes > pendingBytesMax
        ? `${pendingBytes} bytes are waiting to be written to disk, and the limit pendingBytesMax is ${pendingBytesMax}`
        : this.#held.isFull
          ? "the checkpoint store cannot keep up, and the backlog of writes is full"
          : undefined;
    return reason === undefined ? this.#storeRejection() : new HoldfastError("overloaded", { reason });
  }

  /** Rejects proposals if the store is behind and its commits are failing, because waiting would not help. */
  #storeRejection(): HoldfastError | undefined {
    const { commitFailure, isBehind } = this.#checkpointer;
    if (commitFailure === undefined || !isBehind) return undefined;
    const reason = `the checkpoint cannot be written (${commitFailure}), and the backlog of writes is full`;
    return new HoldfastError("overloaded", { reason });
  }

  /** Stores all deletions, and returns the space that the log and the store do not need. Never rejects. */
  async #reclaimSpace(): Promise<void> {
    if (this.#failure !== undefined || this.#checkpointer.commitFailure !== undefined) return;
    this.#options.log.reclaimSpace?.();
    if ((await this.#checkpointer.take()) && !this.#closing) this.#options.store.reclaimSpace?.();
  }

  #rejectHeld(): void {
    const rejection = this.#storeRejection();
    if (rejection !== undefined && !this.#closing) this.#held.reject(rejection);
  }

  #proposeInternal(
    body: RecordBody,
    submit: (done: (outcome: ApplyOutcome) => void) => void = (done) => this.submit(body, done),
  ): Promise<ApplyOutcome> {
    return new Promise((resolve, reject) => {
      if (this.#failure !== undefined) {
        reject(outcomeUnknown(this.#failure));
        return;
      }
      this.#unanswered.add(reject);
      try {
        submit((outcome) => {
          this.#unanswered.delete(reject);
          resolve(outcome);
        });
      } catch (error) {
        this.#unanswered.delete(reject);
        reject(error);
      }
    });
  }

  /** Records an event that the engine itself detected. If the event cannot be recorded, the partition fails. */
  #record(body: RecordBody): void {
    try {
      this.submit(body, ignore);
    } catch (error) {
      this.#fail(asError(error));
    }
  }

  /**
   * Proposes a record from a session or from the engine itself, without checking for overload or disk space. Throws
   * `request-invalid` if the record cannot be encoded. In that case, nothing has changed.
   */
  submit(
    body: RecordBody,
    done: (outcome: ApplyOutcome) => void,
    urgency: RecordUrgency = "urgent",
    documents?: readonly DocumentChange[],
  ): void {
    if (this.#failure !== undefined) return;
    const all = withEarlyRemovalWatermark(this.tables, body, documents, this.#options.log.isShared === true);
    const record: LogRecord = { at: this.clock.now(), body, documents: all };
    try {
      this.#batcher.encode(record);
    } catch (error) {
      throw unrecordableError(body, error);
    }
    try {
      const applied = this.#partition.apply(record);
      const waits = chooseAppendUrgency(this.tables, body, applied, urgency);
      this.#batcher.add(applied, done === ignore ? undefined : done, waits);
    } catch (error) {
      // The tables may be partially updated. They are discarded with the process, as is the open batch with this record.
      this.#fail(asError(error));
    }
  }

  requestTick(): void {
    this.#batcher.requestTick();
  }

  /** Performs effects before responding to callers, so that handlers can work during the responses' system calls. */
  #onDurable({ records, position }: RecordBatch): void {
    let hasCompletions = false;
    let hasProposers = false;
    for (let i = 0; i < records.length; i++) {
      const { effects, done } = records[i] as BatchedRecord;
      hasProposers ||= done !== undefined;
      for (let j = 0; j < effects.length; j++) {
        const effect = effects[j] as Effect;
        if (effect.kind === "completed") hasCompletions = true;
        else if (effect.kind !== "send-messages") this.#perform(effect);
      }
    }
    this.onMessages?.(
      records.flatMap(({ effects }) => effects).filter((effect) => effect.kind === "send-messages"),
    );
    if (hasCompletions || hasProposers) this.#attempts?.send();
    for (let i = 0; i < records.length; i++) {
      const { done, outcome } = records[i] as BatchedRecord;
      done?.(outcome);
    }
    // Outcomes come first, so that a proposer can wait for an invocation that has completed in the same batch.
    if (hasCompletions) for (const record of records) this.#announceAll(record);
    this.#durableReads.reached(position);
    this.#durabilityWaits.reached(position);
    this.afterDurable?.();
  }

  #announceAll({ effects }: BatchedRecord): void {
    for (const effect of effects) {
      if (effect.kind !== "completed") continue;
      this.onEveryCompletion?.(effect.id, effect.result);
      this.#completions.announce(effect.id, effect.serial, effect.result);
    }
  }

  #perform(effect: Exclude<Effect, { readonly kind: "completed" | "send-messages" }>): void {
    switch (effect.kind) {
      case "set-timer":
        this.#timers.set(effect.key);
        return;
      case "clear-timer":
        this.#timers.clear(effect.key);
        return;
      case "stream-written":
        this.streams.announce(effect);
        return;
      case "start-attempt":
      case "deliver":
      case "ack-run":
      case "abort-attempt":
      case "deployments-changed":
        this.#attempts?.perform(effect);
        return;
    }
  }

  addWaiter(waiter: CompletionWaiter): () => void {
    return this.#completions.add(waiter);
  }

  /**
   * Calls `notify` as soon as the current contents of the tables are durable. Calls `reject` instead if that may never happen
   * ("disk-full", "shutting-down").
   */
  whenDurable(notify: () => void, reject: (error: HoldfastError) => void): void {
    const { appliedPosition, durablePosition, isFull } = this.#batcher;
    // With a shared log, only a successful append proves that no other process had taken over when the tables were read.
    // A follower cannot append, and its tables contain only durable records.
    const isShared = this.#options.log.isShared === true && this.#hasTakenOver;
    if (durablePosition >= appliedPosition && !isShared) notify();
    else if (this.#failure !== undefined) reject(new HoldfastError("shutting-down"));
    else if (isFull) reject(new HoldfastError("disk-full"));
    else if (isShared) this.#durableReads.add(this.#batcher.requestAppend(), notify, reject);
    else {
      this.#durableReads.add(appliedPosition, notify, reject);
      this.#batcher.hurry();
    }
  }

  /**
   * Calls `act` once it is certain that no other process has taken over, which is immediate unless the log is shared.
   * `reject` works as in `whenDurable`. Without `reject`, `act` waits indefinitely, and a recent append is sufficient proof.
   */
  whenLeading(act: () => void, reject?: (error: HoldfastError) => void): void {
    if (this.#options.log.isShared !== true || (reject === undefined && this.#batcher.isUncontested)) act();
    else if (reject !== undefined) this.whenDurable(act, reject);
    else if (this.#failure === undefined)
      this.#durabilityWaits.add(this.#batcher.requestAppend(), act, () => undefined);
  }

  /** Sends a heartbeat to the other servers of a shared log. Does nothing if an append is already pending. */
  beat(): void {
    if (this.#failure === undefined && !this.#closing && !this.#batcher.isBusy) this.#batcher.requestAppend();
  }

  /** Resolves with true once the position is durable, or with false if it will not become durable in this process. */
  #whenDurable(position: number): Promise<boolean> {
    if (position <= this.#batcher.durablePosition) return Promise.resolve(true);
    if (this.#failure !== undefined || (this.#closing && this.#batcher.isFull)) return Promise.resolve(false);
    return new Promise((resolve) => {
      this.#durabilityWaits.add(
        position,
        () => resolve(true),
        () => resolve(false),
      );
    });
  }

  #stopWaiting(): void {
    const reason = new HoldfastError("shutting-down");
    this.#durableReads.rejectAll(reason);
    this.#durabilityWaits.rejectAll(reason);
  }

  /** Takes checkpoints until the store reflects everything proposed so far. Rejects if the partition stops first. */
  async checkpoint(): Promise<void> {
    const position = this.#batcher.close();
    // The first checkpoint may already have been running. The second one then covers the rest.
    while (this.#checkpointer.position < position) {
      if (!(await this.#checkpointer.take())) throw new HoldfastError("shutting-down");
    }
  }

  #fail(reason: Error): void {
    if (this.#failure !== undefined) return;
    this.#failure = reason;
    this.#batcher.stop();
    this.#timers.close();
    this.#reserve.close();
    this.#stopWaiting();
    for (const reject of this.#unanswered) reject(outcomeUnknown(reason));
    this.#unanswered.clear();
    this.#options.onFailed(reason);
  }

  /** Responds to every caller that is still waiting for a proposal. Call this before `abandon`, which drops them. */
  dismiss(): void {
    const { code, message } = outcomeUnknown(this.#failure ?? new Error("another server has taken over"));
    this.#closing = true;
    this.#held.reject(new HoldfastError("shutting-down"));
    for (const notify of this.#batcher.takeProposers()) notify({ ok: false, code, message });
  }

  /** Stops immediately, as a crash would. */
  abandon(): void {
    this.#closing = true;
    this.#timers.close();
    this.#reserve.close();
    this.#held.drop();
    this.#batcher.stop();
    this.#stopWaiting();
    void this.#checkpointer.close(); // Never rejects.
  }

  /** Rejects new proposals, waits until accepted ones are durable, and releases resources. Crashing instead is also safe. */
  async close(): Promise<void> {
    this.#closing = true;
    this.#timers.close();
    this.#reserve.close();
    this.#held.releaseAll();
    const { clock, log } = this.#options;
    // Do not wait long for a shared log. Unconfirmed records were never acknowledged, and another server may have taken
    // over.
    const stop = log.isShared === true ? clock.after(SHARED_CLOSE_MS, () => this.#stopWaiting()) : undefined;
    await this.#whenDurable(this.#batcher.close());
    stop?.();
    await this.#checkpointer.close();
    this.#batcher.stop();
  }
}

/** A shared log keeps its format after its first term, because older members may still read it. */
function settingsOfTerm({ settings, log }: PartitionProcessorOptions, { format }: Tables): ApplySettings {
  if (log.isShared !== true || log.epoch === 1) return settings;
  return { ...settings, edition: Math.min(settings.edition, editionOfFormat(format)) };
}

function ignore(): void {}

// Errors that are returned to the proposers of records.

function asError(thrown: unknown): Error {
  return thrown instanceof Error ? thrown : new Error(String(thrown));
}

/**
 * Returns the error for a record that cannot be encoded. The proposer is at fault, because every record that conforms to the
 * engine's types can be encoded.
 */
function unrecordableError({ kind }: RecordBody, cause: unknown): HoldfastError {
  const reason = `it cannot be recorded as "${kind}": ${asError(cause).message}`;
  return new HoldfastError("request-invalid", { reason }, { cause });
}

/** Returns the error for records with an unknown outcome. Only the next startup shows whether they are durable. */
function outcomeUnknown(cause: Error): HoldfastError {
  const message = `The engine failed before it could confirm that the request was recorded: ${cause.message}`;
  return new HoldfastError("outcome-unknown", {}, { cause, message });
}

type Waiter = {
  readonly position: number;
  readonly notify: () => void;
  readonly reject: (error: HoldfastError) => void;
};

/** Callbacks that wait for a log position to become durable, without adding a record. */
class DurabilityWaits {
  /**
   * The waiters, in order of arrival. They are notified in this order, so a waiter can be delayed by an earlier waiter that
   * needs a later position.
   */
  #waiters: Waiter[] = [];

  add(position: number, notify: () => void, reject: (error: HoldfastError) => void): void {
    this.#waiters.push({ position, notify, reject });
  }

  /** Notifies the waiters that the log is durable up to this position. */
  reached(position: number): void {
    let ready = 0;
    while ((this.#waiters[ready]?.position ?? Infinity) <= position) ready += 1;
    if (ready > 0) for (const { notify } of this.#waiters.splice(0, ready)) notify();
  }

  rejectAll(error: HoldfastError): void {
    const rejected = this.#waiters;
    this.#waiters = [];
    for (const { reject } of rejected) reject(error);
  }
}

export type PartitionProcessorOptions = {
  readonly clock: Clock;
  readonly testClock?: Clock | undefined;
  readonly log: PartitionLog;
  readonly logLocation?: LogLocation | undefined;
  readonly store: CheckpointStore;
  readonly settings: ApplySettings;
  readonly checkpoints: CheckpointThresholds;
  /** A batch is closed early when it reaches this size. */
  readonly batchBytesMax: number;
  /** External proposals are rejected while more than this many bytes are accepted but not yet durable. */
  readonly pendingBytesMax: number;
  /** The log counts as slow while an append has been pending for longer than this, in ms. */
  readonly logSlowAfterMs: number;
  /** How to treat invocations that may have crashed the previous process. */
  readonly afterCrash: EngineCrashPolicy;
  /** Reads the space on the disk that holds the log and the store. See `DiskReserve`. */
  readonly diskSpace?: () => LocalDiskSpace | undefined;
  readonly timerWindow?: number;
  /** Callers that were already waiting before this partition was opened. Defaults to none. */
  readonly completions?: CompletionWaiters;
  /** Called for each record that is applied from the log, before its completions are announced. */
  readonly onReplayed?: ((record: LogRecord, outcome: ApplyOutcome) => void) | undefined;
  /** Called once if the partition cannot continue. The process must exit, or the embedding program must drop the engine. */
  readonly onFailed: (reason: Error) => void;
  /** Reports a problem that the engine handles automatically but that the operator should know about. */
  readonly onWarning: (message: string) => void;
};
