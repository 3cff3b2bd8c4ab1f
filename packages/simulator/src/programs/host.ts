/** Interface between the interpreters of programs and their world. */

import type { Verb } from "./verbs.ts";

/** One execution of a step's function. */
export type StepExecution = StepLimits & {
  readonly invocation: string;
  readonly attempt: number;
  /** Name of the step. */
  readonly name: string;
  /** The idempotency key that the SDK gave it. */
  readonly key: string;
  readonly idempotencyKey: string;
  readonly fencingToken: number;
};

/** What the step's options say, ms. */
export type StepLimits = {
  /** How long the function may go on once it was stopped. */
  readonly stopTimeoutMs: number;
  /** How long one execution may take. */
  readonly timeoutMs: number | undefined;
};

export interface ExecutionObserver {
  /** Its signal has aborted. */
  stopped(reason: unknown): void;
  /** `ok`: it did what it does to the outside. */
  ended(ok: boolean): void;
}

/**
 * The world outside of the handlers: it survives their crashes, as other people's services do. Every call may come from an
 * attempt that the engine has given up.
 */
export interface ProgramHost {
  /** A verb was issued, on a replay again. */
  verb(invocation: string, attempt: number, verb: Verb): void;
  /** A step's function has begun. Returns the observer of this execution. */
  stepBegan(execution: StepExecution): ExecutionObserver;
  /** Takes time in a step, ms of the world's clock. Settles early, either way, when `signal` aborts. */
  sleepInStep(ms: number, signal?: AbortSignal): Promise<void>;
  /** Counts a failure of this place and returns true, until it was counted `times` times. */
  fails(invocation: string, place: string, times: number): boolean;
  /** Another text with every call, as from a clock or from chance. */
  draw(): string;
  /** What the first execution of this step told the outside. */
  firstTold(invocation: string, place: string, told: string): string;
  /** A handler saw what cannot be: other state than it had written itself, signals in another order than they were sent, or another default than before. */
  violated(id: "KEY-3" | "SIG-3" | "SDK-1", invocation: string, problem: string): void;
  /**
   * Asks an outside client to settle something. A step calls this, so it may be called several times for the same thing: settling
   * it twice is harmless. The client may never do it, so the handler waits with a time limit.
   */
  handOver(what: HandedOver): void;
}

export type HandedOver =
  | { readonly kind: "awakeable"; readonly id: string; readonly reject: boolean }
  | { readonly kind: "promise"; readonly key: string; readonly name: string; readonly reject: boolean };
