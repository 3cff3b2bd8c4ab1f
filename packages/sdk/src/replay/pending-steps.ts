/** Holds the steps of an attempt until the replay is over, and drops them when the handler or the attempt ends. */
import {
  stepKeyName,
  StepKeys,
  type SdkMessage,
  type StartMessage,
  type StepRole,
  type StreamWrite,
} from "@holdfast/protocol";

import type { StepContext } from "../context.ts";
import type { TerminalError } from "../errors.ts";
import type { AbandonedStep } from "./abandoned-steps.ts";
import type { Environment } from "./environment.ts";
import { logFailedListener } from "./error-conversion.ts";
import { InterruptedAttempts } from "./interrupted-attempts.ts";
import type { Operation } from "./operations.ts";
import type { RunStep } from "./run-step.ts";
import type { SchemaNotes } from "./schema-notes.ts";
import type { SessionCodec } from "./session-codec.ts";
import { FencingTokens } from "./step-executions.ts";
import { StepStreamBuffer } from "./step-output.ts";

/** The steps of an attempt that have no recorded result, and their shared state. */
export class PendingSteps {
  readonly start: StartMessage;
  readonly environment: Environment;
  /** The group whose executions must not run concurrently. See `OrphanedExecutions`. */
  readonly group: string;
  readonly values: SessionCodec;
  readonly fencingTokens: FencingTokens;
  readonly interruptions: InterruptedAttempts;
  readonly send: (message: SdkMessage) => void;
  /** Called when the state of a step changes, because that can affect when the attempt ends. */
  readonly changed: (step: RunStep) => void;
  /** Ends the attempt as soon as the running functions have finished. */
  readonly drain: () => void;
  /** True if no more step functions may start in this attempt. */
  isDraining = false;
  hasBegunUndo = false;
  readonly abandoned: AbandonedStep[] = [];
  /** The abort reason of `ctx.cancelSignal`. Set once the handler has accessed that signal and the signal has aborted. */
  cancelReason: TerminalError | undefined = undefined;
  /** Called when a later attempt cancels a step function that this attempt started. */
  cancelledLater: ((reason: TerminalError) => void) | undefined = undefined;
  /** While `#notes.holdsSteps` is true, steps are held even after the replay is over. `release` starts them. */
  readonly #notes: SchemaNotes;
  /** Steps that have started and are neither settled nor dropped. */
  readonly #active = new Set<RunStep>();
  #held: RunStep[] = [];
  #mayStart = false;
  #isClosed = false;
  #callDepth = 0;
  #keys: StepKeys | undefined = undefined;
  #unknownKeys: ReadonlySet<string> | undefined = undefined;

  constructor(
    of: Pick<PendingSteps, "start" | "environment" | "group" | "values" | "send" | "changed" | "drain">,
    notes: SchemaNotes,
  ) {
    this.start = of.start;
    this.environment = of.environment;
    this.group = of.group;
    this.values = of.values;
    this.fencingTokens = new FencingTokens(of.start);
    this.interruptions = new InterruptedAttempts(of.start);
    this.send = of.send;
    this.changed = of.changed;
    this.drain = of.drain;
    this.#notes = notes;
  }

  get invocationId(): string {
    return this.start.invocationId;
  }

  listenerFailed(error: unknown): void {
    logFailedListener(this, error);
  }

  createOutput(send: (write: StreamWrite) => void): StepStreamBuffer {
    return new StepStreamBuffer(this, send);
  }

  /** True once the attempt has ended, or has nothing left to do but send its output. */
  get isClosed(): boolean {
    return this.#isClosed;
  }

  get active(): readonly RunStep[] {
    return [...this.#active];
  }

  /** True if the replay is over. Steps then start immediately. */
  get mayStart(): boolean {
    return this.#mayStart;
  }

  /** Starts a step once the replay is over. Until then, a later journal entry may contain its result. */
  add(step: RunStep): void {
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
  withHeld(awaited: readonly Operation[]): readonly Operation[] {
    if (!this.#notes.holdsSteps) return awaited;
    const held = this.#held.map(({ operation }) => operation).filter(({ isSettled }) => !isSettled);
    return [...new Set([...awaited, ...held])];
  }

  /** Call when the result of a step is recorded. If the step's function is still running, the step is dropped. */
  settled(step: RunStep): void {
    this.#active.delete(step);
    if (step.state !== "proposed") step.drop(RECORDED);
  }

  /** Drops the steps of a failed or cancelled handler. Later executions wait until their functions have finished. */
  abandon(reason: unknown, withCleanup = false): void {
    const drop = (step: RunStep): void => {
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

  /** Call once for each step. Returns its idempotency key, or undefined if the key is derived from the invocation id. */
  keyOf(name: string, role: StepRole, completionId: number): string | undefined {
    const { invocationId, keptKeys } = this.start;
    if (keptKeys === undefined || completionId === 0) return undefined;
    this.#keys ??= new StepKeys(invocationId, keptKeys);
    return this.#keys.next(stepKeyName({ name, role }), completionId);
  }

  /** Returns true if an earlier invocation may have had an effect under the step's idempotency key. */
  hasUnknownKey(keptKey: string | undefined): boolean {
    const unknown = this.start.keptKeys?.unknown;
    return (
      unknown !== undefined && keptKey !== undefined && (this.#unknownKeys ??= new Set(unknown)).has(keptKey)
    );
  }

  /** Calls a step function in a way that detects any use of `ctx` inside it. */
  call(run: (step: StepContext) => unknown, step: StepContext): unknown {
    const { contexts } = this.environment;
    this.#callDepth += 1;
    try {
      return contexts === undefined ? run(step) : contexts.runStep(this, run, step);
    } finally {
      this.#callDepth -= 1;
    }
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

  #start(step: RunStep): void {
    this.#active.add(step);
    step.start();
  }
}

const RECORDED = new Error("the result of this step has already been recorded");
