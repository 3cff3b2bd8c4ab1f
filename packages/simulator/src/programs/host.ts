/** The interface between the program interpreters and the simulated world. */

import type { Verb } from "./verbs.ts";

/** One execution of a step's function. */
export type StepExecution = StepLimits & {
  readonly invocation: string;
  readonly attempt: number;
  /** The name of the step. */
  readonly name: string;
  /** The idempotency key that the SDK assigned to the step. */
  readonly key: string;
  readonly idempotencyKey: string;
  readonly fencingToken: number;
};

/** The timeouts from the step's options. */
export type StepLimits = {
  /** How long the function may keep running after it is told to stop. */
  readonly stopTimeoutMs: number;
  /** The timeout of one execution. */
  readonly timeoutMs: number | undefined;
};

export interface ExecutionObserver {
  /** Called when the execution's abort signal fires. */
  stopped(reason: unknown): void;
  /** Called when the execution ends. `ok` is true if it performed its side effect. */
  ended(ok: boolean): void;
}

/**
 * The world outside the handlers. Like a third-party service, it survives handler crashes. Any method can be called by an
 * attempt that the engine has already abandoned.
 */
export interface ProgramHost {
  /** Called whenever a verb is issued, including during a replay. */
  verb(invocation: string, attempt: number, verb: Verb): void;
  /** Called when a step's function starts. Returns the observer for this execution. */
  stepBegan(execution: StepExecution): ExecutionObserver;
  /** Waits inside a step for `ms` of simulated time. If `signal` aborts, the promise resolves or rejects early. */
  sleepInStep(ms: number, signal?: AbortSignal): Promise<void>;
  /** Returns true for the first `times` calls for this place, and false afterward. */
  fails(invocation: string, path: string, times: number): boolean;
  /** Returns a different string on every call, like a clock or a random number generator. */
  draw(): string;
  /** Returns the value that the first execution of this step reported to the outside world. */
  firstReported(invocation: string, place: string, reported: string): string;
  /**
   * Reports that a handler observed an invariant violation: state that differs from its own writes, signals out of order,
   * a changed default, or a side effect of a replay check.
   */
  violated(id: "KEY-3" | "SIG-3" | "SDK-1" | "SDK-7", invocation: string, problem: string): void;
  /**
   * Asks an external client to settle an awakeable or promise. This is called from a step, so it can be repeated. Settling
   * twice is harmless. The client might never respond, so the handler waits with a timeout.
   */
  handOver(what: ExternalWait): void;
  /** Called whenever a handler has read a list or received an event, including during a replay. */
  saw(what: ObservedRead): void;
}

/** `index` is the number of earlier list reads, or of earlier events of the topic, in the same attempt. */
export type ObservedRead = { readonly invocation: string; readonly index: number } & (
  | { readonly kind: "list-read"; readonly items: readonly string[] }
  | {
      readonly kind: "event-received";
      readonly topic: string;
      readonly looksBack: boolean;
      readonly payload: string;
    }
);

export type ExternalWait =
  | { readonly kind: "awakeable"; readonly id: string; readonly reject: boolean }
  | { readonly kind: "promise"; readonly key: string; readonly name: string; readonly reject: boolean };
