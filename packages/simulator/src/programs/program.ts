/**
 * Handler programs: what a simulated handler does, as plain data. A program is the input of an invocation, and the
 * program of a callee lies inside the call. So the handlers are the same few interpreters in every run, and what they do is
 * drawn, stored, shrunk and printed like any other data.
 *
 * A node's *place* is its path in the program, "0.2.1". Names of steps and signals, texts of errors and most results are
 * made of it, so that the outcome tells which nodes ran.
 */

import type { FlowControl } from "@holdfast/protocol";

/** One invocation: its target, and what it does there. Its result is the list of its nodes' results. */
export type Program = {
  readonly target: Target;
  readonly body: readonly Node[];
  /** Ids that are known only at run time, given by the caller's interpreter to a program that needs one. */
  readonly given?: Given;
};

export type Given = {
  /** Awakeable that `settle-awakeable` settles. */
  readonly awakeable?: string;
  /** What `send-signal` sends, and to whom: one signal for each name, in this order. */
  readonly signals?: { readonly invocation: string; readonly names: readonly string[] };
};

/** The handlers of `services.ts`. `pull` is `go` with state fetched on demand; `look` and `aside` are shared handlers. */
export type Target =
  | { readonly service: "plain" }
  | { readonly service: "thing"; readonly key: string; readonly handler: "go" | "pull" | "look" }
  | { readonly service: "flow"; readonly key: string; readonly handler: "run" | "aside" };

/** A workflow's key that no other caller uses, made from the caller's id and the place of the call. */
export const FRESH_KEY = "fresh";
/** Key of the workflow that the calling handler belongs to. */
export const OWN_KEY = "own";

export type Node = NodeOfKind & {
  /** Replaces its place, so that its names stay when the program around it changes. */
  readonly place?: string;
  /** It runs only if `ctx.since` says so of this name, and adds nothing to the results. */
  readonly since?: string;
  /** Before it, `ctx.since` has to be true for this name. */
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
  | ThrowNode
  | BrokenNode
  | LibraryNode
  | LateWaitNode
  | FlickerNode
  | UnstableNode;

/**
 * A step. Its result is its place; of a large one, the number of characters.
 *
 * - `flaky` fails `times` times, each of which ends the attempt; `retried` likewise, tried again within the attempt.
 * - `retry-after` asks for a wait of its own after each failure, in the form of `after`.
 * - `exhausted` fails always and may be executed `times` times.
 * - `timeout` takes too long `times` times; `slow` takes `ms` and succeeds.
 * - `hopeless` fails for ever, each time with the attempt: it stands where it loses a race.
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
    | "terminal"
    | "timeout"
    | "slow";
  readonly times: number;
  /** Milliseconds that an execution takes. Of a large one: characters of its result. */
  readonly ms: number;
  readonly after?: RetryAfter;
  /** Its retry settings are fractions, as computed ones are. */
  readonly fractions?: true;
  /** Its name was cut inside an emoji. */
  readonly isCut?: true;
  /** The functions of the step and of its undo do not listen to their signal: they go on when they were stopped. */
  readonly deaf?: true;
  /** How long they may. Default: the SDK's. */
  readonly stopTimeoutMs?: number;
  /** How it is taken back when the invocation fails: at once, after a while, after failures, or not at all. */
  readonly undo?: "done" | "slow" | "flaky" | "refused";
};

/** How programs ask for a wait: computed from a deadline, as they write it, or copied from a Retry-After header. */
export const RETRY_AFTERS = ["fraction", "over", "duration", "seconds", "date", "nonsense"] as const;
export type RetryAfter = (typeof RETRY_AFTERS)[number];

/** Below 0, `ms` is a wait until a moment that has passed. So it is with all other waits and limits. */
export type SleepNode = {
  readonly kind: "sleep";
  readonly ms: number;
  readonly named: boolean;
  /** Names the moment at which it ends. */
  readonly until?: true;
  /** As for a step. */
  readonly isCut?: true;
};

/** A call whose outcome is awaited. With `cancel`, the callee is cancelled as soon as its id is known. */
export type CallNode = FlowControl & {
  readonly kind: "call";
  readonly program: Program;
  /** Several programs may use the same key. `program` must be the shared program of that key. */
  readonly idempotencyKey?: string;
  readonly headers: boolean;
  readonly askId: boolean;
  readonly cancel: boolean;
};

/** What is done with an invocation that was sent, in this order. */
export type AfterSend = "attach" | "attach-address" | "output" | "cancel" | "cancel-by-id" | "reschedule";

export type SendNode = FlowControl & {
  readonly kind: "send";
  readonly program: Program;
  /** 0: now. */
  readonly delayMs: number;
  /** Idempotency key, as for a call. */
  readonly id?: string;
  readonly headers: boolean;
  readonly after: readonly AfterSend[];
};

/** Asks about an invocation that does not exist. Attaching fails, and so does looking at its outcome. */
export type ForeignNode = { readonly kind: "foreign"; readonly ask: "attach" | "output" };

/** Waits for itself. The engine fails the call or attach at once. */
export type DeadlockNode = { readonly kind: "deadlock"; readonly by: "call" | "attach" };

/** Cancels its own invocation, and waits: the wait throws. */
export type CancelSelfNode = { readonly kind: "cancel-self" };

/** Who settles what a handler waits for. `nobody` and `outside` need a time limit: outside clients crash. */
export type Settler = "self" | "sent" | "called" | "outside" | "nobody";

export type AwakeableNode = {
  readonly kind: "awakeable";
  readonly by: Settler;
  readonly reject: boolean;
  /** 0: none. Below 0, it is over. An awakeable is raced against a sleep of this length. */
  readonly timeoutMs: number;
};

/** Settles the awakeable that the program was given. */
export type SettleAwakeableNode = { readonly kind: "settle-awakeable"; readonly reject: boolean };

/** Waits `times` times for the signal of this place, which is sent as often. */
export type SignalNode = {
  readonly kind: "signal";
  readonly by: "self" | "sent" | "called" | "nobody";
  readonly times: number;
  /** 0: none. */
  readonly timeoutMs: number;
};

/**
 * Races the waits for two signals, again and again, until it has seen as many as are sent. Nothing else may happen between two
 * rounds: a signal that came then would go to the wait that has lost.
 */
export type SignalRaceNode = {
  readonly kind: "signal-race";
  readonly by: "self" | "sent" | "called";
  /** Which of the two each signal is, in the order in which they are sent. */
  readonly order: readonly number[];
};

/** Sends the signals that the program was given. */
export type SendSignalNode = { readonly kind: "send-signal" };

/**
 * A wait for a promise of its own workflow. The promise's name decides whether it is resolved or rejected, independent of the
 * settler. So the result of a wait without a time limit is known.
 */
export type PromiseWaitNode = {
  readonly kind: "promise-wait";
  readonly name: string;
  readonly by: Settler;
  /** Awaited as it is, or with `get`. */
  readonly how: "await" | "get";
  /** 0: none. Needs `get`. */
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
  /** Key of the state, where the operation has one. Never that of the counter. */
  readonly key: string;
  /** Characters of what is set. */
  readonly size: number;
};

/**
 * Adds 1 to the counter of the key. Between its read and its write nothing else of the same invocation may touch the
 * counter, so it never stands in a branch.
 */
export type IncrementNode = { readonly kind: "increment" };

export type ReadNode = {
  readonly kind: "read";
  readonly what: "date" | "random" | "uuid" | "log" | "about" | "default";
};

/** Native combinators. Branches that lose go on beside what follows, until the handler ends. */
export type BranchesNode = {
  readonly kind: "branches";
  readonly join: "all" | "race" | "any" | "all-settled";
  readonly branches: ReadonlyArray<readonly Node[]>;
};

/** Begins `first`, does `meanwhile`, and only then awaits `first`. */
export type OverlapNode = {
  readonly kind: "overlap";
  readonly first: Node;
  readonly meanwhile: readonly Node[];
};

export type LoopNode = { readonly kind: "loop"; readonly times: number; readonly body: readonly Node[] };

/** `rescue` runs after a terminal failure of `body`, in its place; `always` after both, however they ended. */
export type TryNode = {
  readonly kind: "try";
  readonly body: readonly Node[];
  readonly rescue?: readonly Node[];
  readonly always?: readonly Node[];
};

/**
 * Throws in the handler: `terminal` each time, everything else `times` times, after which the node passes. The latter throw
 * behind a step of their own, when nothing else of the handler can issue a command: one attempt throws there and the next
 * goes on, so whatever is issued beside it would stand at another place in the next attempt's journal. With `first`, the
 * node stands at the beginning of a handler, and needs no such step.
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
  /** It first cancels its own invocation, so the failure is in flight when the cancellation is recorded. */
  readonly cancelsItself: boolean;
  /** It waits for a timer of its own first, so a cancellation is pending when it throws. */
  readonly pauseMs?: number;
};

/**
 * Steps with undo functions, run by a library that waits for its own timers between them. The library wraps their errors, or swallows
 * them and watches `ctx.cancelSignal`. Its timers make races differ on a replay, so it is the last node of a program.
 */
export type LibraryNode = {
  readonly kind: "library";
  readonly errors: "wraps" | "swallows";
  readonly steps: number;
  readonly pauseMs: number;
};

/**
 * Leaves an operation behind, waits for a timer of its own, and then waits in `ctx` with cleanup. It throws an error that no
 * program may throw if it misses a cancellation, or receives one twice.
 */
export type LateWaitNode = {
  readonly kind: "late-wait";
  readonly leaves: "race-loser" | "awakeable";
  readonly pauseMs: number;
};

/** Throws in every second attempt, also on a replay before the recorded steps. */
export type FlickerNode = { readonly kind: "flicker" };

/** A step whose name depends on the attempt: the replay finds another journal than it would write. */
export type UnstableNode = { readonly kind: "unstable" };

/** State key of the counter. */
export const COUNTER = "count";

/** Promises of the workflow. */
export const PROMISE_NAMES = ["kept-0", "kept-1", "kept-2", "broken-0", "broken-1", "broken-2"] as const;

/** Whether the promise of this name is always rejected; otherwise it is always resolved, with its name. */
export function isBroken(promiseName: string): boolean {
  return promiseName.startsWith("broken");
}

/** Keys of the object, in the order in which locks are taken: the holder of one waits only for later ones. */
export const THING_KEYS = ["k0", "k1", "k2", "k3"] as const;
