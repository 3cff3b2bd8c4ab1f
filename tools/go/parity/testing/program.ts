/** The format of generated programs. Both interpreters perform the operations in order, and return their results as strings. */

export type Operation = {
  /**
   * `run` is a step, and `call` performs `program` in a child. `send` adds `name` to the run's inbox. `await` and `race` return the
   * first result of the operations that `of` names. `try` performs `program`, and then `cleanup` if that has failed.
   */
  readonly op:
    | "run"
    | "sleep"
    | "call"
    | "send"
    | "get"
    | "set"
    | "clear"
    | "await"
    | "race"
    | "try"
    | "fail"
    | WaitKind;
  readonly name?: string;
  readonly value?: string;
  readonly ms?: number;
  /** The operation only starts, and adds no result. */
  readonly isBackground?: boolean;
  readonly of?: readonly string[];
  /** Turns a terminal error into a result. Only "all" includes the invocation's own cancellation. */
  readonly catch?: "all" | "failures" | "";
  /** The step's retry policy. Without it, the server retries the attempt. */
  readonly attempts?: number;
  /** The undo of a call adds "undo NAME" to the run's inbox. */
  readonly hasUndo?: boolean;
  readonly role?: "repeatable" | "at-most-once" | "";
  readonly program?: readonly Operation[];
  readonly cleanup?: readonly Operation[];
};

export type WaitKind = "signal" | "awakeable" | "promise";

/** The input of an interpreter. */
export type Job = {
  readonly run: string;
  /** Calls and sends go to the other language. */
  readonly isMixed: boolean;
  /** The server asks every attempt to suspend. */
  readonly isSuspending: boolean;
  readonly program: readonly Operation[];
};

/** The request that a step or undo function sends to the external system, which responds with a `Behavior`. */
export type Execution = {
  readonly run: string;
  readonly invocationId: string;
  readonly name: string;
  readonly key: string;
  /** The result that an undo function received, or "unknown". */
  readonly undoes?: string;
  /** The ID of the invocation's newest awakeable. */
  readonly awakeable: string;
};

export type Behavior = "ok" | "error" | "terminal";

/** `cancel` applies to the invocation that has reached the fault, and `cancel-root` to its topmost caller. */
export type Fault = "crash" | "cancel" | "cancel-root";

/** How the external system treats the executions of one step or undo function. */
export type Script = {
  /** The responses in order, across restarts. The last one repeats. */
  readonly behaviors: readonly Behavior[];
  /** Happens once, instead of the response with this index. */
  readonly fault?: { readonly kind: Fault; readonly at: number };
  /** A cancellation does not abort the execution. */
  readonly isCleanup?: boolean;
  /** An execution blocks until another step releases it. */
  readonly isHeld?: boolean;
  /** The held steps that complete, in this order, before this step succeeds. */
  readonly releases?: readonly string[];
  /** The step gets a response only after the timer directly before it has fired, which fixes the order of their results. */
  readonly awaitsTimer?: boolean;
  /** The wait that is settled after this step has succeeded. Its fault happens once, before that. */
  readonly settles?: {
    readonly kind: WaitKind;
    readonly name: string;
    readonly isRejected: boolean;
    readonly fault?: Fault | undefined;
  };
};

export type Victim = "handlers" | "server";

export type Scenario = {
  readonly seed: number;
  readonly program: readonly Operation[];
  /** The steps in the order in which they start. */
  readonly steps: readonly Operation[];
  /** By the name of the step, or by "undo NAME". */
  readonly scripts: Readonly<Record<string, Script>>;
  readonly isSuspending: boolean;
  /** Later crashes alternate between the victims. */
  readonly firstVictim: Victim;
  /** How a failed program is restarted, and how the restart's questions are answered. */
  readonly restart: { readonly from?: "failed" | "all-failed"; readonly others: "keep" | "rerun" };
};

export type Language = "go" | "ts";

export function serviceName(language: Language, name: "root" | "child", isSuspending: boolean): string {
  return `${language}-${name}${isSuspending ? "-suspending" : ""}`;
}
