/** Holds the steps of an attempt until the replay is over, and drops them when the handler or the attempt ends. */
import {
  stepDedupName,
  StepKeyGenerator,
  type SdkMessage,
  type StartMessage,
  type StepRole,
  type StreamWrite,
} from "@holdfast/protocol";

import type { StepContext } from "../context.ts";
import { STREAM_OPTION_KEYS } from "../definition/option-names.ts";
import type { TerminalError } from "../errors.ts";
import type { StreamOptions, StreamWriter } from "../stream-types.ts";
import type { AbandonedStep } from "./abandoned-steps.ts";
import { safeAbortController } from "./abort-listeners.ts";
import type { AsyncContexts } from "./async-contexts.ts";
import { ignoreReads, isWatchingReads } from "./development/read-warnings.ts";
import type { DurableOp } from "./durable-operations.ts";
import type { Environment } from "./environment.ts";
import { logError } from "./error-conversion.ts";
import { InterruptedAttempts } from "./interrupted-attempts.ts";
import { checkCtxOptions, type CheckedAttempt } from "./option-checks.ts";
import type { ValidationNoteTracker } from "./schema-notes.ts";
import { isSameStream, SentStreamItems, type StreamBatch } from "./sent-stream-items.ts";
import type { SessionCodec } from "./session-codec.ts";
import { FencingTokenSource, type StepExecution, type StepStreamOutput } from "./step-executions.ts";
import type { StateReads } from "./step-origin.ts";
import { findRepetition, recordExecution } from "./step-repetition.ts";
import type { StepRunner } from "./step-runner.ts";
import { streamItemEncoder, toStreamTarget, type StreamWriteTarget } from "./stream-write-target.ts";

/** The steps of an attempt that have no recorded result, and their shared state. */
export class PendingSteps {
  readonly start: StartMessage;
  readonly invocationId: string;
  readonly environment: Environment;
  /** The group whose executions must not run concurrently. See `OrphanedExecutions`. */
  readonly group: string;
  readonly values: SessionCodec;
  readonly fencingTokens: FencingTokenSource;
  readonly interruptedAttempts: InterruptedAttempts | undefined;
  readonly send: (message: SdkMessage) => void;
  /** Called when the state of a step changes, because that can affect when the attempt ends. */
  readonly changed: (step: StepRunner) => void;
  /** Ends the attempt as soon as the running functions have finished. */
  readonly drain: () => void;
  readonly rejectsMisuse: () => boolean;
  /** True if no more step functions may start in this attempt. */
  isDraining = false;
  hasBegunUndo = false;
  readonly abandoned: AbandonedStep[] = [];
  /** The abort reason of `ctx.cancelSignal`. Set once the handler has accessed that signal and the signal has aborted. */
  cancelReason: TerminalError | undefined = undefined;
  /** Called when a later attempt cancels a step function that this attempt started. */
  cancelledLater: ((reason: TerminalError) => void) | undefined = undefined;
  stateReads: StateReads | undefined = undefined;
  /** Set once the handler has accessed `ctx.abortSignal`, on which the running functions may then depend. */
  #handlerSignal: AbortSignal | undefined = undefined;
  /** The executions that continue for the next server. */
  #handedOver: readonly StepExecution[] | undefined = undefined;
  /** The executions that continue after the connection was lost. */
  #continuing: StepExecution[] | undefined = undefined;
  /** While `#notes.holdsSteps` is true, steps are held even after the replay is over. `release` starts them. */
  readonly #notes: ValidationNoteTracker;
  /** Steps that have started and are neither settled nor dropped. */
  readonly #active = new Set<StepRunner>();
  #held: StepRunner[] = [];
  #mayStart = false;
  #isClosed = false;
  #callDepth = 0;
  #keys: StepKeyGenerator | undefined = undefined;
  #unknownKeys: ReadonlySet<string> | undefined = undefined;

  constructor(
    of: Pick<
      PendingSteps,
      "start" | "environment" | "group" | "values" | "send" | "changed" | "drain" | "rejectsMisuse"
    >,
    notes: ValidationNoteTracker,
  ) {
    this.start = of.start;
    this.invocationId = of.start.invocationId;
    this.environment = of.environment;
    this.group = of.group;
    this.values = of.values;
    this.fencingTokens = new FencingTokenSource(of.start);
    this.interruptedAttempts = InterruptedAttempts.of(of.start);
    this.send = of.send;
    this.changed = of.changed;
    this.drain = of.drain;
    this.rejectsMisuse = of.rejectsMisuse;
    this.#notes = notes;
  }

  listenerFailed(error: unknown): void {
    logError(this, "an abort listener failed", error);
  }

  createOutput(send: (write: StreamWrite) => void): StepStreamBuffer {
    return new StepStreamBuffer(this, send);
  }

  /** True once the attempt has ended, or has nothing left to do but send its output. */
  get isClosed(): boolean {
    return this.#isClosed;
  }

  get active(): readonly StepRunner[] {
    return [...this.#active];
  }

  /** True if the replay is over. Steps then start immediately. */
  get mayStart(): boolean {
    return this.#mayStart;
  }

  /** Starts a step once the replay is over. Until then, a later journal entry may contain its result. */
  add(step: StepRunner): void {
    if (this.#mayStart && !this.#notes.holdsSteps) this.#start(step);
    else this.#held.push(step);
  }

  /** Call when the replay is over. Starts the held steps. */
  release(): void {
    this.#mayStart = true;
    if (this.#notes.holdsSteps) return;
    const held = this.#held;
    this.#held = [];
    for (const step of held) {
      if (this.#isClosed) return; // Starting an earlier step in this loop ended the attempt.
      if (!step.operation.isSettled && step.state === "held") this.#start(step);
    }
  }

  /** Returns `awaited` plus the steps that a schema note is blocking. Without the note, those steps would be running. */
  withHeld(awaited: readonly DurableOp[]): readonly DurableOp[] {
    if (!this.#notes.holdsSteps) return awaited;
    const held = this.#held.map(({ operation }) => operation).filter(({ isSettled }) => !isSettled);
    return [...new Set([...awaited, ...held])];
  }

  /** Call when the result of a step is recorded. If the step's function is still running, the step is dropped. */
  settled(step: StepRunner): void {
    this.#active.delete(step);
    if (step.state !== "proposed") step.drop(RECORDED);
  }

  /** Call before a step proposes an omitted result. A step that was open at a read has now run, and must not be repeated. */
  omitted({ commandIndex, completionId }: StepRunner): void {
    const repetition = findRepetition(this.#notes, this.invocationId, commandIndex);
    if (repetition !== undefined) recordExecution(this.#notes, repetition, completionId, { kind: "void" });
  }

  /** Drops the steps of a failed or cancelled handler. Later executions wait until their functions have finished. */
  abandon(reason: unknown, withCleanup = false): void {
    const drop = (step: StepRunner): void => {
      if (step.state === "dropped" || (step.operation.isCleanup && !withCleanup)) return;
      this.abandoned.push(step);
      this.#active.delete(step);
      step.drop(reason);
    };
    this.#active.forEach(drop);
    this.#held.forEach(drop);
    this.#held = this.#held.filter(({ state }) => state !== "dropped");
  }

  /** Drops all steps, and starts no more. If `blocks` is true, later executions wait until their functions have finished. */
  close(reason: unknown, blocks: boolean): void {
    this.#isClosed = true;
    for (const step of this.#active) step.drop(reason, blocks);
    for (const step of this.#held) step.drop(reason, blocks);
    this.#active.clear();
    this.#held = [];
  }

  /** Starts no more steps. Running functions continue, and the next attempt uses their results. */
  leave(): void {
    this.#isClosed = true;
    for (const step of this.#active) step.leave();
    this.#active.clear();
    this.#held = [];
  }

  /** Call before the attempt ends because the server stops. A result can be in flight while the server closes the session. */
  handOver(): void {
    this.keepOutcomes(true);
    this.#handedOver = this.active.flatMap(({ execution }) => execution ?? []);
    this.leave();
  }

  /**
   * Call before the attempt ends, if the engine may have missed its last messages. Without a `journalId`, a later attempt could not
   * tell whether the outcomes belong to its journal.
   */
  keepOutcomes(isLossCertain: boolean): void {
    if (this.start.journalId !== undefined) for (const step of this.#active) step.keepOutcome(isLossCertain);
  }

  /** Call before the attempt ends because the engine has given up on this process, which has turned out to be alive. */
  leaveBriefly(): void {
    if (this.start.journalId !== undefined && this.#handlerSignal === undefined)
      this.#continuing = this.active.flatMap((step) => step.leaveBriefly() ?? []);
  }

  /** Returns the value of `ctx.abortSignal`. It follows `attemptSignal`, except while functions continue without the attempt. */
  useAbortSignal(attemptSignal: AbortSignal): AbortSignal {
    const signals = this.#continuing?.map(({ signal }) => signal) ?? [];
    if (signals.length > 0) return AbortSignal.any(signals);
    return (this.#handlerSignal ??= this.#createHandlerSignal(attemptSignal));
  }

  /** The signal waits until every function that was handed over has finished or was aborted, because its step would be repeated. */
  #createHandlerSignal(attemptSignal: AbortSignal): AbortSignal {
    const controller = safeAbortController(this);
    const onAttemptEnd = (): void => {
      const running = new Set(this.#handedOver?.filter(({ isAborted }) => !isAborted));
      if (running.size === 0) controller.abort(attemptSignal.reason);
      for (const execution of running) {
        const release = (): void => {
          running.delete(execution);
          if (running.size === 0) controller.abort(attemptSignal.reason);
        };
        execution.signal.addEventListener("abort", release);
        execution.whenFinished(release);
      }
    };
    if (attemptSignal.aborted) onAttemptEnd();
    else attemptSignal.addEventListener("abort", onAttemptEnd);
    return controller.signal;
  }

  /** Call once for each step. Returns its idempotency key, or undefined if the key is derived from the invocation id. */
  keyOf(name: string, role: StepRole, completionId: number): string | undefined {
    const { invocationId, keptKeys } = this.start;
    if (keptKeys === undefined || completionId === 0) return undefined;
    this.#keys ??= new StepKeyGenerator(invocationId, keptKeys);
    return this.#keys.next(stepDedupName({ name, role }), completionId);
  }

  /** Returns true if an earlier invocation may have had an effect under the step's idempotency key. */
  hasUnknownKey(keptKey: string): boolean {
    const unknown = this.start.keptKeys?.unknown;
    return unknown !== undefined && (this.#unknownKeys ??= new Set(unknown)).has(keptKey);
  }

  /** Calls a step function in a way that detects any use of `ctx` inside it. */
  call(run: (step: StepContext) => unknown, step: StepContext): unknown {
    const { contexts } = this.environment;
    this.#callDepth += 1;
    try {
      if (contexts === undefined) return run(step);
      return isWatchingReads() ? this.#callUnwatched(contexts, run, step) : contexts.runStep(this, run, step);
    } finally {
      this.#callDepth -= 1;
    }
  }

  #callUnwatched(contexts: AsyncContexts, run: (step: StepContext) => unknown, step: StepContext): unknown {
    return ignoreReads(() => contexts.runStep(this, run, step));
  }

  /** Call before the attempt fails, so that neither this attempt nor the next one uses the results of the running functions. */
  abortRunning(reason: unknown): void {
    for (const step of this.#active)
      if (step.state === "running" || step.state === "waiting") step.drop(reason);
  }

  /** True if the calling code belongs to the function of one of these steps. */
  get isInside(): boolean {
    return this.#callDepth > 0 || this.environment.contexts?.step() === this;
  }

  #start(step: StepRunner): void {
    this.#active.add(step);
    step.start();
  }
}

const RECORDED = new Error("the result of this step has already been recorded");

// Sends the stream items of one execution of a step, in batches.
//
// The engine withdraws an execution's items when its attempt ends. The execution itself can outlive the attempt, and a later
// attempt can adopt it. The items are therefore also kept here, so that they can be sent again.

/** The minimum time between two batches, in milliseconds, unless a batch reaches `BATCH_BYTES`. */
const BATCH_MS = 20;
const BATCH_BYTES = 64 * 1024;
/** An execution that has written more than this cannot be adopted. */
const KEPT_BYTES_MAX = 4 * 1024 * 1024;
/** The approximate memory that an item needs in addition to its value, in bytes. */
const ITEM_OVERHEAD = 100;

type Attempt = CheckedAttempt & { readonly values: SessionCodec };

class StepStreamBuffer implements StepStreamOutput {
  readonly #attempt: Attempt;
  /** Drops the write unless the execution belongs to a running step. */
  readonly #send: (write: StreamWrite) => void;
  #unsent: StreamBatch[] = [];
  #unsentBytes = 0;
  /** Undefined once the limit has been exceeded. */
  #sent: SentStreamItems | undefined = new SentStreamItems();
  #sentBytes = 0;
  #sentAt = Number.NEGATIVE_INFINITY;
  #stopTimer: (() => void) | undefined = undefined;

  constructor(attempt: Attempt, send: (write: StreamWrite) => void) {
    this.#attempt = attempt;
    this.#send = send;
  }

  get isComplete(): boolean {
    return this.#sent !== undefined;
  }

  writer(name: string, options: StreamOptions | undefined): StreamWriter {
    checkCtxOptions(this.#attempt, options, STREAM_OPTION_KEYS, "step.stream");
    const address = toStreamTarget(this.#attempt.start, name, options);
    const encode = streamItemEncoder(this.#attempt, address);
    return { write: (item) => this.#write(address, encode(item)) };
  }

  #write(address: StreamWriteTarget, item: Uint8Array): void {
    const { key, scope } = address;
    const last = this.#unsent.findLast((batch) => batch.address.key === key && batch.address.scope === scope);
    if (last !== undefined && isSameStream(last.address, address)) last.items.push(item);
    else this.#unsent.push({ address, items: [item] });
    this.#unsentBytes += item.length + ITEM_OVERHEAD;
    const { elapsed, trialTimers } = this.#attempt.environment;
    const waitMs = this.#sentAt + BATCH_MS - elapsed();
    if (waitMs <= 0 || this.#unsentBytes >= BATCH_BYTES) this.flush();
    // These timers also fire while a test has paused the clock.
    else this.#stopTimer ??= trialTimers.set(waitMs, () => this.flush());
  }

  flush(): void {
    this.#stopTimer?.();
    this.#stopTimer = undefined;
    const batches = this.#unsent;
    this.#unsent = [];
    this.#sentAt = this.#attempt.environment.elapsed();
    this.#sentBytes += this.#unsentBytes;
    this.#unsentBytes = 0;
    if (this.#sentBytes > KEPT_BYTES_MAX) this.#sent = undefined;
    for (const { address, items } of batches) this.#sent?.add(address, items);
    for (const batch of batches) this.#sendBatch(batch);
  }

  resend(): void {
    for (const batch of this.#sent?.batches(BATCH_BYTES) ?? []) this.#sendBatch(batch);
  }

  #sendBatch({ address, items }: StreamBatch): void {
    this.#send({ ...address, items });
  }
}
