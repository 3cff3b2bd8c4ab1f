/**
 * Defines programs, which describe the behavior of a simulated handler as plain data. A program is the input of an
 * invocation, and a call node contains the callee's program. Every run therefore uses the same few interpreter handlers, and
 * their behavior can be generated, stored, shrunk and printed like any other data.
 *
 * A node's *place* is its path in the program, such as "0.2.1". Step names, signal names, error messages and most results
 * are derived from it, so the outcome shows which nodes ran.
 */

import type { FlowControl } from "@holdfast/protocol";
import type { ListRead } from "@holdfast/sdk";

/** Describes one invocation by its target and its nodes. Its result is the list of the nodes' results. */
export type Program = {
  readonly target: Target;
  readonly body: readonly Node[];
  /** Ids that are known only at run time. The caller's interpreter supplies them to the programs that need them. */
  readonly given?: RuntimeIds;
};

export type RuntimeIds = {
  /** The awakeable that `settle-awakeable` settles. */
  readonly awakeable?: string;
  /** The recipient and the signal names for `send-signal`, which sends one signal per name, in order. */
  readonly signals?: { readonly invocation: string; readonly names: readonly string[] };
};

/** The handlers in `services.ts`. `pull` is `go` with lazy state. `look` and `aside` are shared handlers. */
export type Target =
  | { readonly service: "plain" }
  | { readonly service: "thing"; readonly key: string; readonly handler: "go" | "pull" | "strict" | "look" }
  | { readonly service: "flow"; readonly key: string; readonly handler: "run" | "aside" };

/** A placeholder for a unique workflow key, which is derived from the caller's id and the place of the call. */
export const FRESH_KEY = "fresh";
/** A placeholder for the key of the calling handler's own workflow. */
export const OWN_KEY = "own";

export type Node = NodeOfKind & {
  /** Overrides the node's place, so that its names stay the same when the surrounding program changes. */
  readonly place?: string;
  /** If set, the node runs only if `ctx.since` returns true for this name, and it contributes no result. */
  readonly since?: string;
  /** If set, `ctx.since` is called with this name before the node runs, and must return true. */
  readonly asks?: string;
};

type NodeOfKind =
  | RunNode
  | SleepNode
  | CallNode
  | SendNode
  | ForeignNode
  | DeadlockNode
  | CancelSelfNode
  | AwakeableNode
  | SettleAwakeableNode
  | SignalNode
  | SignalRaceNode
  | SendSignalNode
  | PromiseWaitNode
  | PromiseTouchNode
  | StateNode
  | IncrementNode
  | ReadNode
  | BranchesNode
  | OverlapNode
  | LoopNode
  | TryNode
  | CleanupNode
  | RecordedRaceNode
  | ThrowNode
  | BrokenNode
  | LibraryNode
  | LateWaitNode
  | FlickerNode
  | StreamNode
  | ListNode
  | EmitNode
  | WaitForNode
  | UnstableNode;

/**
 * A step. Its result is its place, or the number of characters for a `large` step.
 *
 * - `flaky` fails `times` times, and each failure ends the attempt. `retried` is the same, but is retried within the
 *   attempt.
 * - `retry-after` requests its own delay after each failure, in the format given by `after`.
 * - `exhausted` always fails and is allowed `times` executions.
 * - `timeout` times out `times` times. `slow` takes `ms` and succeeds.
 * - `hopeless` always fails, and each failure ends the attempt. It is used only as the loser of a race.
 * - `asks` pauses the invocation `times` times with a question about lost commits, as a transaction does after a restore.
 */
export type RunNode = {
  readonly kind: "run";
  readonly plan:
    | "value"
    | "large"
    | "flaky"
    | "retried"
    | "retry-after"
    | "exhausted"
    | "hopeless"
    | "asks"
    | "terminal"
    | "timeout"
    | "slow";
  readonly times: number;
  /** The duration of one execution in milliseconds. For a `large` step, the number of characters in the result. */
  readonly ms: number;
  readonly after?: RetryAfter;
  /** Uses fractional retry settings, as computed values often are. */
  readonly fractions?: true;
  /** The name is truncated in the middle of an emoji. */
  readonly isCut?: true;
  /** The step and its undo function ignore their abort signal, and keep running after they are stopped. */
  readonly deaf?: true;
  /** How long the step and its undo function may keep running after they are stopped. Defaults to the SDK's value. */
  readonly stopTimeoutMs?: number;
  /**
   * How the undo behaves if the invocation fails: it succeeds immediately, succeeds slowly, succeeds on a retry, or fails
   * terminally.
   */
  readonly undo?: "done" | "slow" | "flaky" | "refused";
  /** Each execution writes `items` items of at least `size` characters when it starts, and one more when it ends. */
  readonly writes?: { readonly stream: string; readonly items: number; readonly size: number };
};

/**
 * The forms of a requested retry delay: computed from a deadline, written as a duration, or copied from a Retry-After
 * header.
 */
export const RETRY_AFTERS = ["fraction", "over", "duration", "seconds", "date", "nonsense"] as const;
export type RetryAfter = (typeof RETRY_AFTERS)[number];

/** A sleep. A negative `ms` means a wait until a time in the past, as it does for all other waits and timeouts. */
export type SleepNode = {
  readonly kind: "sleep";
  readonly ms: number;
  readonly named: boolean;
  /** Specifies the end time instead of a duration. */
  readonly until?: true;
  /** The name is truncated in the middle of an emoji. */
  readonly isCut?: true;
};

/** A call whose outcome is awaited. With `cancel`, the callee is cancelled as soon as its id is known. */
export type CallNode = FlowControl & {
  readonly kind: "call";
  readonly program: Program;
  /**
   * The idempotency key. Several callers may use the same key, so `program` must be the program that `SHARED_BY_ID` defines
   * for it.
   */
  readonly idempotencyKey?: string;
  readonly headers: boolean;
  readonly askId: boolean;
  readonly cancel: boolean;
};

/** A follow-up operation on an invocation that was sent. The operations run in the order listed in `after`. */
export type AfterSend = "attach" | "attach-address" | "output" | "cancel" | "cancel-by-id" | "reschedule";

export type SendNode = FlowControl & {
  readonly kind: "send";
  readonly program: Program;
  /** The delay of the send in milliseconds. 0 means no delay. */
  readonly delayMs: number;
  /** The idempotency key, as in `CallNode`. */
  readonly id?: string;
  readonly headers: boolean;
  readonly after: readonly AfterSend[];
};

/** Attaches to or reads the output of an invocation that does not exist. Both operations fail. */
export type ForeignNode = { readonly kind: "foreign"; readonly ask: "attach" | "output" };

/** Makes an invocation wait for itself. The engine fails the call or attach immediately. */
export type DeadlockNode = { readonly kind: "deadlock"; readonly by: "call" | "attach" };

/** Cancels its own invocation and then starts a wait, which throws. */
export type CancelSelfNode = { readonly kind: "cancel-self" };

/**
 * The party that settles the awakeable or promise that a handler waits for. With `nobody`, the wait needs a timeout. It also
 * needs one with `outside`, because external clients can crash.
 */
export type Settler = "self" | "sent" | "called" | "outside" | "nobody";

export type AwakeableNode = {
  readonly kind: "awakeable";
  readonly by: Settler;
  readonly reject: boolean;
  /**
   * The duration of a sleep that is raced against the awakeable. 0 means no timeout, and a negative value means that the
   * timeout has already expired.
   */
  readonly timeoutMs: number;
};

/** Settles the awakeable that the program was given. */
export type SettleAwakeableNode = { readonly kind: "settle-awakeable"; readonly reject: boolean };

/** Waits `times` times for the signal named after this place, which is sent the same number of times. */
export type SignalNode = {
  readonly kind: "signal";
  readonly by: "self" | "sent" | "called" | "nobody";
  readonly times: number;
  /** 0 means no timeout. */
  readonly timeoutMs: number;
};

/**
 * Repeatedly races the waits for two signals until all signals have been received. Nothing else may happen between two
 * rounds, because a signal that arrived in between would go to the losing wait.
 */
export type SignalRaceNode = {
  readonly kind: "signal-race";
  readonly by: "self" | "sent" | "called";
  /** The index (0 or 1) of each signal, in sending order. */
  readonly order: readonly number[];
};

/** Sends the signals that the program was given. */
export type SendSignalNode = { readonly kind: "send-signal" };

/**
 * Waits for a promise of the handler's own workflow. The promise's name determines whether it is resolved or rejected,
 * regardless of who settles it. The result of a wait without a timeout is therefore predictable.
 */
export type PromiseWaitNode = {
  readonly kind: "promise-wait";
  readonly name: string;
  readonly by: Settler;
  /** Whether the promise is awaited directly or through `get`. */
  readonly how: "await" | "get";
  /** 0 means no timeout. A timeout requires `get`. */
  readonly timeoutMs: number;
};

export type PromiseTouchNode = {
  readonly kind: "promise-touch";
  readonly name: string;
  readonly touch: "peek" | "settle";
};

export type StateNode = {
  readonly kind: "state";
  readonly op: "get" | "set" | "clear" | "clear-all" | "keys";
  /** The state key, for operations that take one. It is never `COUNTER`. */
  readonly key: string;
  /** The number of characters to write. */
  readonly size: number;
};

/**
 * Increments the object's counter. No other part of the same invocation may access the counter between the read and the
 * write, so this node never appears in a branch.
 */
export type IncrementNode = { readonly kind: "increment" };

export type ReadNode = {
  readonly kind: "read";
  readonly what: "date" | "random" | "uuid" | "log" | "about" | "default";
};

/** Runs branches with a native promise combinator. Losing branches keep running concurrently until the handler finishes. */
export type BranchesNode = {
  readonly kind: "branches";
  readonly join: "all" | "race" | "any" | "all-settled";
  readonly branches: ReadonlyArray<readonly Node[]>;
};

/** Runs its body through `ctx.cleanup`. */
export type CleanupNode = { readonly kind: "cleanup"; readonly body: readonly Node[] };

/** A `ctx.race` between a call, a sleep of `ms` and a step of `stepMs`, which cancels the losers. */
export type RecordedRaceNode = {
  readonly kind: "recorded-race";
  readonly program: Program;
  readonly ms: number;
  readonly stepMs: number;
};

/** Starts `first`, runs `meanwhile`, and only then awaits `first`. */
export type OverlapNode = {
  readonly kind: "overlap";
  readonly first: Node;
  readonly meanwhile: readonly Node[];
};

export type LoopNode = { readonly kind: "loop"; readonly times: number; readonly body: readonly Node[] };

/**
 * A try block. `rescue` runs if `body` fails terminally, and its result replaces that of `body`. `always` runs afterward,
 * whether or not `body` and `rescue` succeeded.
 */
export type TryNode = {
  readonly kind: "try";
  readonly body: readonly Node[];
  readonly rescue?: readonly Node[];
  readonly always?: readonly Node[];
};

/**
 * Throws in the handler. A `terminal` error is thrown every time. Other errors are thrown `times` times, after which the
 * node succeeds.
 *
 * A non-terminal error is thrown after a dedicated step, at a point where no other part of the handler can issue a command.
 * One attempt throws at that point and the next attempt continues, so a concurrent command would get a different journal
 * position in each attempt. With `first`, the node is at the start of a handler and needs no such step.
 */
export type ThrowNode = {
  readonly kind: "throw";
  readonly error: "ordinary" | "retryable" | "pause" | "terminal";
  readonly times: number;
  readonly first?: true;
};

/** Throws in every attempt, so only a cancellation or a kill ends the invocation. */
export type BrokenNode = {
  readonly kind: "broken";
  readonly error: "ordinary" | "pause";
  /** Cancels its own invocation first, so that the failure is in flight when the cancellation is recorded. */
  readonly cancelsItself: boolean;
  /** Waits on a non-durable timer first, so that a cancellation is pending when it throws. */
  readonly pauseMs?: number;
};

/**
 * Steps with undo functions, run by a simulated library that waits on non-durable timers between the steps. The library
 * either wraps step errors, or swallows them and checks `ctx.cancelSignal`. The timers change the outcome of races on
 * replay, so this must be the last node of a program.
 */
export type LibraryNode = {
  readonly kind: "library";
  readonly errors: "wraps" | "swallows";
  readonly steps: number;
  readonly pauseMs: number;
};

/**
 * Leaves an operation pending, waits on a non-durable timer, and then starts a durable wait that has a cleanup block. If the
 * node misses a cancellation or receives one twice, it throws an error that the invariants do not allow.
 */
export type LateWaitNode = {
  readonly kind: "late-wait";
  readonly leaves: "race-loser" | "awakeable";
  readonly pauseMs: number;
};

/** Throws in every second attempt, even in a replay that has not yet reached the recorded steps. */
export type FlickerNode = { readonly kind: "flicker" };

/** A step whose name depends on the attempt, which causes a journal mismatch on replay. */
export type UnstableNode = { readonly kind: "unstable" };

/** Writes to a stream outside a step. */
export type StreamNode = { readonly kind: "stream"; readonly stream: string; readonly items: number };

export type ListNode = {
  readonly kind: "list";
  readonly op: "append" | "read" | "clear";
  readonly name: string;
  readonly read?: ListRead;
};

export type EmitNode = {
  readonly kind: "emit";
  readonly name: string;
  readonly key: string;
  readonly id?: string;
};

/** Waits for an event. All waits of one program for the same event and key have the same `looksBack`. */
export type WaitForNode = {
  readonly kind: "wait-for";
  readonly name: string;
  readonly key: string;
  /** If true, the wait also sees all events from before the invocation was created. */
  readonly looksBack: boolean;
  /** 0 means no timeout. */
  readonly timeoutMs: number;
};

/** The state key of the counter. */
export const COUNTER = "count";

/** The names of the workflow's promises. */
export const PROMISE_NAMES = ["kept-0", "kept-1", "kept-2", "broken-0", "broken-1", "broken-2"] as const;

/** Returns true if the promise with this name is always rejected. Any other promise is always resolved with its name. */
export function isAlwaysRejected(promiseName: string): boolean {
  return promiseName.startsWith("broken");
}

/** The object's keys in lock order. The holder of one lock may wait only for later ones. */
export const THING_KEYS = ["k0", "k1", "k2", "k3"] as const;
