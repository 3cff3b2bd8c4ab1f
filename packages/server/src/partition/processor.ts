/**
 * Runs a partition. This file defines the order of what happens to a record:
 *
 *   propose → stamp the time → encode into the open batch → apply to the tables → append → durable → perform effects, answer the
 *   proposer.
 *
 * A record is encoded first, because encoding can fail, and nothing has changed by then. It is applied before it is durable, so
 * that the next record sees the new state. Effects and answers come after it is durable, so that no caller or handler learns of a
 * change that a crash could undo. Recovery applies the same records and drops the effects.
 */

import {
  decodeRecords,
  Partition,
  Tables,
  type Applied,
  type DocumentChange,
  type Effect,
  type FoldSettings,
  type LogRecord,
  type Outcome,
  type RecordBody,
} from "@holdfast/engine";
import { HoldfastError, type Result } from "@holdfast/protocol";
import { rowSource, type CheckpointStore, type LogBatch, type PartitionLog } from "@holdfast/storage";

import type { Clock } from "../base/clock.ts";
import { HandlerMeters } from "../metrics/handler-meters.ts";
import { sample, type Sample } from "../metrics/sample.ts";
import { Batcher, type Batch, type Urgency } from "./batcher.ts";
import { Checkpointer, type CheckpointThresholds } from "./checkpointer.ts";
import { Completions, type CompletionListener } from "./completions.ts";
import { lossOf, planRestarts, runningOf, type CrashRules } from "./crash-suspects.ts";
import { DurabilityWaits } from "./durability-waits.ts";
import { EngineClock } from "./engine-clock.ts";
import { HeldProposals } from "./held-proposals.ts";
import { asError, outcomeUnknown, unrecordable } from "./proposal-errors.ts";
import { runningInvocations } from "./running-invocations.ts";
import { TimerService } from "./timer-service.ts";

/** How long closing waits for a shared log, ms. */
const SHARED_CLOSE_MS = 3_000;

/** Performs the effects that concern attempts. Implemented by the invoker. */
export interface AttemptEffects {
  perform(effect: Effect): void;
  /** Proposes the messages that sessions have received in this turn. */
  flush(): void;
  /** Sends handlers the messages of the effects performed so far, without waiting for the end of the turn. */
  send(): void;
}

/** Makes the records for timers that are due. Those of schedules need a calendar. */
type RecordsOfTimers = (keys: readonly string[]) => readonly RecordBody[];

export type ProcessorOptions = {
  readonly clock: Clock;
  readonly log: PartitionLog;
  readonly store: CheckpointStore;
  readonly settings: FoldSettings;
  readonly checkpoints: CheckpointThresholds;
  /** A batch is closed early when it reaches this size. */
  readonly batchBytesMax: number;
  /** Proposals from outside are refused while more than this is accepted and not durable yet. */
  readonly pendingBytesMax: number;
  /** How to treat invocations that may have crashed the previous process. */
  readonly afterCrash: CrashRules;
  /** Timers kept in memory. */
  readonly timerWindow?: number;
  /** Callers that wait since before this partition was opened. Default: none. */
  readonly completions?: Completions;
  /** The partition cannot go on. The process must end, or the embedding program must drop the engine. Called once. */
  readonly onFailed: (reason: Error) => void;
  /** Reports a problem that the engine handles by itself and the operator should know about. */
  readonly onWarning: (message: string) => void;
};

export type Recovery = {
  /** Records of the log that the checkpoint did not have. */
  readonly records: number;
  /** Invocations that were running, and got a new attempt. */
  readonly continued: number;
};

export class PartitionProcessor {
  readonly tables: Tables;
  /** The partition's time. All records are stamped with it, and all due times are compared to it. */
  readonly clock: EngineClock;
  readonly meters: HandlerMeters;
  readonly #options: ProcessorOptions;
  readonly #partition: Partition;
  readonly #batcher: Batcher;
  readonly #checkpointer: Checkpointer;
  readonly #timers: TimerService;
  readonly #held: HeldProposals;
  readonly #completions: Completions;
  #everyCompletion: ((id: string, result: Result) => void) | undefined;
  /** Waits of the engine itself. They may take as long as they need. */
  readonly #durabilityWaits = new DurabilityWaits();
  /**
   * Readers that wait because a crash could still undo what they have read. They are refused while the log has no space, since
   * that can last for hours. Callers with a waiting record cannot be refused, because their record will still be carried out.
   */
  readonly #durableReads = new DurabilityWaits();
  /** Proposers without an answer. If the partition fails, they get its error. */
  readonly #unanswered = new Set<(reason: Error) => void>();
  #recovery: Recovery = { records: 0, continued: 0 };
  #attempts: AttemptEffects | undefined;
  #recordsOfTimers: RecordsOfTimers = (keys) => [{ kind: "timers-fired", keys }];
  #failure: Error | undefined;
  #closing = false;

  private constructor(options: ProcessorOptions, tables: Tables) {
    this.#options = options;
    this.#completions = options.completions ?? new Completions();
    this.tables = tables;
    this.clock = new EngineClock(options.clock);
    this.meters = new HandlerMeters(options.store.countInvocations());
    this.#partition = new Partition(tables, this.meters);
    this.#batcher = new Batcher({
      clock: options.clock,
      log: options.log,
      batchBytesMax: options.batchBytesMax,
      beforeClose: () => this.#attempts?.flush(),
      onDurable: (batch) => this.#onDurable(batch),
      onClosed: (batch) => this.#checkpointer.noteBatch(batch.bytes),
      onFull: () => {
        this.#durableReads.refuseAll(new HoldfastError("disk-full"));
        // Closing does not wait for space: records that are not durable were not acknowledged.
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
        options.onWarning(`The checkpoint could not be written and is tried again: ${String(error)}`);
        this.#refuseHeld();
      },
      onTrimFailed: (error) =>
        options.onWarning(`The log could not be trimmed and stays longer than needed: ${String(error)}`),
      onBroken: (reason) => this.#fail(reason),
    });
    this.#held = new HeldProposals({
      soon: (run) => options.clock.soon(run),
      mustWait: () => this.#failure !== undefined || (this.#checkpointer.isBehind && !this.#closing),
      submit: (body, done, urgency, documents) => this.submit(body, done, urgency, documents),
    });
    this.#timers = new TimerService({
      clock: this.clock,
      timers: tables.timers,
      fire: (keys) => this.#recordsOfTimers(keys).forEach((body) => this.#record(body)),
      // A million timers due at once must not pile up in memory any more than proposals from outside.
      mustWait: () => this.#checkpointer.isBehind,
      ...(options.timerWindow === undefined ? {} : { window: options.timerWindow }),
    });
  }

  /** Recovers the partition from the newest checkpoint and the log after it. Nothing acts before `start`. */
  static async recover(options: ProcessorOptions): Promise<PartitionProcessor> {
    const tables = new Tables(rowSource(options.store));
    const processor = new PartitionProcessor(options, tables);
    for await (const batch of options.log.read(options.store.appliedPosition() + 1)) processor.#replay(batch);
    processor.clock.startAt(tables.meta.now);
    return processor;
  }

  /** Only the waiting callers of this process learn of it. Everything else was, or will be, done by the one who leads. */
  #replay({ payload }: LogBatch): void {
    const records = decodeRecords(payload);
    for (const record of records) {
      for (const effect of this.#partition.apply(record).effects)
        if (effect.kind === "completed") this.#completions.announce(effect.id, effect.result);
    }
    this.#recovery = { records: this.#recovery.records + records.length, continued: 0 };
  }

  /** Applies a batch that another process has written. Call it with each of them in order, between `recover` and `start`. */
  follow(batch: LogBatch): void {
    this.#replay(batch);
    this.#batcher.skipTo(batch.position);
    this.#checkpointer.noteBatch(batch.payload.length);
  }

  /** Call before the first proposal. The log may have been followed for days. */
  takeOver(): void {
    this.#batcher.skipTo(this.#options.log.tail());
    this.clock.startAt(this.tables.meta.now);
  }

  /**
   * Starts the partition. Every invocation that was running when the last process ended gets a new attempt, whose higher number
   * fences off messages of the old one. Rejects if the partition fails before that. `wasCrash`: the last process did not stop cleanly.
   */
  async start(attempts: AttemptEffects, wasCrash: boolean, recordsOfTimers?: RecordsOfTimers): Promise<void> {
    this.#attempts = attempts;
    this.#recordsOfTimers = recordsOfTimers ?? this.#recordsOfTimers;
    this.meters.start();
    // Earlier damage has already made recovery fail.
    this.#options.store.onDamaged?.((reason) => this.#fail(reason));
    this.#options.log.onFailed?.((reason) => {
      if (!this.#closing) this.#fail(reason);
    });
    // Search before the timers run: invocations that those start are running for the first time.
    const running = runningInvocations(this.tables, this.#options.store);
    const started = this.#proposeInternal({
      kind: "engine-started",
      epoch: this.#options.log.epoch,
      settings: this.#options.settings,
    });
    this.#startAnew(running, wasCrash);
    this.#timers.start();
    await started;
  }

  #startAnew(ids: ReadonlySet<string>, wasCrash: boolean): void {
    const { afterCrash } = this.#options;
    const rows = [...ids].flatMap((id) => this.tables.invocations.get(id) ?? []);
    const running = rows.filter(({ status }) => status === "running");
    this.#recovery = { ...this.#recovery, continued: running.length };
    const plan = wasCrash ? planRestarts(running.map(runningOf), afterCrash) : undefined;
    for (const { id, attempt } of running) {
      const restart = plan?.get(id);
      this.#record({ kind: "attempt-lost", id, attempt, counted: false, ...lossOf(restart) });
      if (restart?.kind === "pause") this.#warnOfPause(id);
    }
  }

  #warnOfPause(id: string): void {
    const target = this.tables.invocations.get(id)?.target;
    this.#options.onWarning(
      `${id} (${target?.service}/${target?.handler}) was running in each of the last crashes and is paused: see its events`,
    );
  }

  get recovery(): Recovery {
    return this.#recovery;
  }

  get durablePosition(): number {
    return this.#batcher.durablePosition;
  }

  get appliedPosition(): number {
    return this.#batcher.appliedPosition;
  }

  /** Bytes that this process has made durable. */
  get loggedBytes(): number {
    return this.#batcher.appendedBytes;
  }

  get checkpointPosition(): number {
    return this.#checkpointer.position;
  }

  get isFull(): boolean {
    return this.#batcher.isFull;
  }

  /** Error of the newest checkpoint. Undefined if it succeeded. */
  get checkpointFailure(): string | undefined {
    return this.#checkpointer.commitFailure;
  }

  get isSlow(): boolean {
    return this.#batcher.isSlow;
  }

  /** What a shared log says about that. */
  get logTrouble(): string | undefined {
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

  /** Samples of log, checkpoints and waiting callers. */
  measure(): Sample[] {
    const { ageMs, pendingBytes, failures, durations } = this.#checkpointer;
    return [
      sample("holdfast_waiting_callers", this.waitingCallers),
      sample("holdfast_disk_full", Number(this.isFull)),
      sample("holdfast_log_append_seconds", this.#batcher.appends.read()),
      sample("holdfast_log_appended_bytes_total", this.#batcher.appendedBytes),
      sample("holdfast_log_pending_bytes", this.#batcher.pendingBytes),
      sample("holdfast_checkpoint_seconds", durations.read()),
      sample("holdfast_checkpoint_age_seconds", ageMs / 1_000),
      sample("holdfast_checkpoint_pending_bytes", pendingBytes),
      sample("holdfast_checkpoint_failures_total", failures),
      sample("holdfast_clock_ahead_seconds", this.clock.aheadOfWall / 1_000),
    ];
  }

  /** Due time of the next timer, for virtual clocks. */
  nextTimerDue(): number {
    return this.#timers.nextDue();
  }

  /** Proposes a record from outside. Refused under overload, on a full disk, and while closing. */
  propose(body: RecordBody, documents?: readonly DocumentChange[]): Promise<Outcome> {
    const { refusal } = this;
    return refusal === undefined
      ? this.#proposeInternal(body, (done) => this.#held.take(body, done, "urgent", documents))
      : Promise.reject(refusal);
  }

  /** Like `propose`, with a callback, for the hot path. Throws the refusal. */
  submitFromOutside(
    body: RecordBody,
    done: (outcome: Outcome) => void,
    urgency?: Urgency,
    documents?: readonly DocumentChange[],
  ): void {
    const { refusal } = this;
    if (refusal !== undefined) throw refusal;
    this.#held.take(body, done, urgency, documents);
  }

  /** Why proposals from outside are refused now. Undefined if they are accepted. */
  get refusal(): HoldfastError | undefined {
    if (this.#failure !== undefined || this.#closing) return new HoldfastError("shutting-down");
    if (this.#batcher.isFull) return new HoldfastError("disk-full");
    const { pendingBytesMax, log } = this.#options;
    const { pendingBytes } = this.#batcher;
    // Another server may lead by now, and answer at once.
    if (log.isShared === true && this.#batcher.isSlow) {
      const said = log.trouble ?? "it has not answered for seconds";
      return new HoldfastError("not-ready", { reason: `the shared log takes no entries: ${said}` });
    }
    const reason =
      pendingBytes > pendingBytesMax
        ? `${pendingBytes} bytes wait for the disk, and pendingBytesMax allows ${pendingBytesMax}`
        : this.#held.isFull
          ? "the store cannot keep up, and more than may wait for it is waiting"
          : undefined;
    return reason === undefined ? this.#storeRefusal() : new HoldfastError("overloaded", { reason });
  }

  /** Refuses proposals if the store is behind and its commits fail, because waiting would not help. */
  #storeRefusal(): HoldfastError | undefined {
    const { commitFailure, isBehind } = this.#checkpointer;
    if (commitFailure === undefined || !isBehind) return undefined;
    const reason = `the checkpoint cannot be written (${commitFailure}), and as much as may wait for it is waiting`;
    return new HoldfastError("overloaded", { reason });
  }

  #refuseHeld(): void {
    const refusal = this.#storeRefusal();
    if (refusal !== undefined && !this.#closing) this.#held.refuse(refusal);
  }

  #proposeInternal(
    body: RecordBody,
    submit: (done: (outcome: Outcome) => void) => void = (done) => this.submit(body, done),
  ): Promise<Outcome> {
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

  /**
   * Records an event that the engine itself has noticed. If this fails, the partition fails, because it must not go on without
   * the record.
   */
  #record(body: RecordBody): void {
    try {
      this.submit(body, ignore);
    } catch (error) {
      this.#fail(asError(error));
    }
  }

  /**
   * Proposes without checking for overload or space, for records of sessions and of the engine itself. Throws `request-invalid`
   * if the record cannot be encoded; nothing has changed then.
   */
  submit(
    body: RecordBody,
    done: (outcome: Outcome) => void,
    urgency: Urgency = "urgent",
    documents?: readonly DocumentChange[],
  ): void {
    if (this.#failure !== undefined) return;
    const record: LogRecord = { at: this.clock.now(), body, documents };
    try {
      this.#batcher.encode(record);
    } catch (error) {
      throw unrecordable(body, error);
    }
    try {
      const applied = this.#partition.apply(record);
      const waits = urgency === "urgent" || movedSomething(applied) ? "urgent" : "deferrable";
      this.#batcher.add(applied, done === ignore ? undefined : done, waits);
    } catch (error) {
      // The tables may be changed in part. They are discarded with the process, and so is the open batch with the record.
      this.#fail(asError(error));
    }
  }

  /** Asks for a flush of the sessions at the end of this turn. */
  requestTurn(): void {
    this.#batcher.requestTurn();
  }

  /** Performs the effects first, then answers the callers. Each answer takes a system call, and handlers can work meanwhile. */
  #onDurable(batch: Batch): void {
    let completed = 0;
    for (const effect of batch.effects) {
      if (effect.kind === "completed") completed += 1;
      else this.#perform(effect);
    }
    if (completed + batch.proposers.length > 0) this.#attempts?.send();
    if (completed > 0) this.#announceAll(batch);
    for (let i = 0; i < batch.proposers.length; i++) {
      batch.proposers[i]?.(batch.outcomes[i] as Outcome);
    }
    this.#durableReads.reached(batch.position);
    this.#durabilityWaits.reached(batch.position);
  }

  #announceAll({ effects }: Batch): void {
    for (const effect of effects) if (effect.kind === "completed") this.#announce(effect.id, effect.result);
  }

  #perform(effect: Exclude<Effect, { readonly kind: "completed" }>): void {
    switch (effect.kind) {
      case "set-timer":
        this.#timers.set(effect.key);
        return;
      case "clear-timer":
        this.#timers.clear(effect.key);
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

  #announce(id: string, result: Result): void {
    this.#everyCompletion?.(id, result);
    this.#completions.announce(id, result);
  }

  /** Sets the one listener that is called for every completed invocation. */
  onEveryCompletion(listener: (id: string, result: Result) => void): void {
    this.#everyCompletion = listener;
  }

  onCompleted(id: string, listener: CompletionListener): () => void {
    return this.#completions.on(id, listener);
  }

  /**
   * Calls `tell` as soon as everything in the tables now is durable. Calls `refuse` instead if that may take for ever
   * ("disk-full", "shutting-down").
   */
  whenDurable(tell: () => void, refuse: (error: HoldfastError) => void): void {
    const { appliedPosition, durablePosition, isFull } = this.#batcher;
    // Another process may have taken over a shared log. If something can be appended now, none had when the tables were read.
    const isShared = this.#options.log.isShared === true;
    if (durablePosition >= appliedPosition && !isShared) tell();
    else if (this.#failure !== undefined) refuse(new HoldfastError("shutting-down"));
    else if (isFull) refuse(new HoldfastError("disk-full"));
    else if (isShared) this.#durableReads.add(this.#batcher.requestAppend(), tell, refuse);
    else {
      this.#durableReads.add(appliedPosition, tell, refuse);
      this.#batcher.hurry();
    }
  }

  /**
   * Calls `act` when it is certain that no other process has taken over: at once, unless others share the log. `refuse`: as for
   * `whenDurable`; without it, `act` waits as long as it takes, and an append of a moment ago is proof enough.
   */
  whenLeading(act: () => void, refuse?: (error: HoldfastError) => void): void {
    if (this.#options.log.isShared !== true || (refuse === undefined && this.#batcher.isUncontested)) act();
    else if (refuse !== undefined) this.whenDurable(act, refuse);
    else if (this.#failure === undefined)
      this.#durabilityWaits.add(this.#batcher.requestAppend(), act, () => undefined);
  }

  /** Shows the other servers of a shared log that this one is alive. Does nothing while something is on its way anyway. */
  beat(): void {
    if (this.#failure === undefined && !this.#closing && !this.#batcher.isBusy) this.#batcher.requestAppend();
  }

  /** Resolves with false when the position will not become durable in this process. */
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
    this.#durableReads.refuseAll(reason);
    this.#durabilityWaits.refuseAll(reason);
  }

  /** Takes checkpoints until the store reflects everything proposed so far. Rejects if the partition ends before that. */
  async checkpoint(): Promise<void> {
    const position = this.#batcher.close();
    // The first checkpoint may have been under way already. The second then covers the rest.
    while (this.#checkpointer.position < position) {
      if (!(await this.#checkpointer.take())) throw new HoldfastError("shutting-down");
    }
  }

  #fail(reason: Error): void {
    if (this.#failure !== undefined) return;
    this.#failure = reason;
    this.#batcher.stop();
    this.#timers.close();
    this.#stopWaiting();
    for (const reject of this.#unanswered) reject(outcomeUnknown(reason));
    this.#unanswered.clear();
    this.#options.onFailed(reason);
  }

  /** Answers everybody who still waits for a proposal. Call `abandon` afterwards, which forgets them. */
  dismiss(): void {
    const { code, message } = outcomeUnknown(this.#failure ?? new Error("another server has taken over"));
    this.#closing = true;
    this.#held.refuse(new HoldfastError("shutting-down"));
    for (const tell of this.#batcher.takeProposers()) tell({ ok: false, code, message });
  }

  /** Ends at once, as a crash would. */
  abandon(): void {
    this.#closing = true;
    this.#timers.close();
    this.#held.drop();
    this.#batcher.stop();
    this.#stopWaiting();
    void this.#checkpointer.close(); // Never rejects.
  }

  /** Refuses new proposals, waits until accepted ones are durable, and releases resources. A crash instead loses nothing. */
  async close(): Promise<void> {
    this.#closing = true;
    this.#timers.close();
    this.#held.releaseAll();
    const { clock, log } = this.#options;
    // Nobody was told of what a shared log has not answered, and another server may have gone on long ago.
    const stop = log.isShared === true ? clock.after(SHARED_CLOSE_MS, () => this.#stopWaiting()) : undefined;
    await this.#whenDurable(this.#batcher.close());
    stop?.();
    await this.#checkpointer.close();
    this.#batcher.stop();
  }
}

function ignore(): void {}

/** True if a caller or handler can continue once the record is durable. False if an invocation was only queued. */
function movedSomething({ outcome, effects }: Applied): boolean {
  return effects.length > 0 || !outcome.ok || outcome.detail?.existed !== false;
}
