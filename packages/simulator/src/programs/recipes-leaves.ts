/** Recipes for nodes that contain no other program: steps, sleeps, waits, state operations and failures. */

import type { ProgramBuilder, Family, Recipe, NodeContext } from "./program-builder.ts";
import {
  isAlwaysRejected,
  PROMISE_NAMES,
  RETRY_AFTERS,
  type Node,
  type RunNode,
  type Settler,
} from "./program.ts";

const SHORT_MS_MAX = 4_000;
const HOUR_MS = 3_600_000;
const DAYS_MAX = 5;
const STATE_KEYS = ["a", "b", "c"] as const;
const LARGE_STATE_SIZE = 5_000;
/** The maximum number of failures of a step or handler. More would not exercise anything new. */
const FAILURES_MAX = 3;

const UNDOS = ["done", "slow", "flaky", "refused"] as const;

const CAUGHT = 0.8;

/** The fraction of names that are truncated in the middle of an emoji. */
const CUT = 0.1;
/** The fraction of waits and timeouts that have already expired when they start, as if computed from a past deadline. */
const OVER = 0.1;

/** The fraction of steps that have an undo function. */
const UNDOABLE = 0.3;

function step(plan: RunNode["plan"]): Recipe {
  return {
    family: "steps",
    make: ({ random, options }) => ({
      kind: "run",
      plan,
      times: random.between(1, FAILURES_MAX),
      ms:
        plan === "large"
          ? random.between(1_000, options.resultSizeMax)
          : plan === "slow"
            ? random.between(1, options.stepMsMax)
            : random.between(100, SHORT_MS_MAX),
      ...(plan === "retry-after" && random.chance(0.5) ? { after: random.pick(RETRY_AFTERS) } : {}),
      ...((plan === "retried" || plan === "exhausted") && random.chance(0.3) ? { fractions: true } : {}),
      ...(random.chance(CUT) ? { isCut: true } : {}),
      ...(random.chance(UNDOABLE) ? { undo: random.pick(UNDOS) } : {}),
    }),
  };
}

/**
 * The maximum duration of a step that ignores its abort signal. It is short because later work has to wait for the step, and
 * no attempt may be inactive for longer than the abort timeout.
 */
const DEAF_MS_MAX = 8_000;

/** A step that keeps running after it is stopped, sometimes for longer than its stop timeout. */
function unstoppableStep(plan: "slow" | "timeout"): Recipe {
  return {
    family: "steps",
    make: ({ random, options }) => ({
      kind: "run",
      plan,
      times: 1,
      ms:
        plan === "slow"
          ? random.between(1, Math.min(DEAF_MS_MAX, options.stepMsMax))
          : random.between(100, SHORT_MS_MAX),
      deaf: true,
      ...(random.chance(0.3) ? { stopTimeoutMs: random.between(1, SHORT_MS_MAX) } : {}),
      ...(random.chance(0.5) ? { undo: random.pick(UNDOS) } : {}),
    }),
  };
}

/** A race whose loser keeps running concurrently with later nodes, because it either fails forever or ignores its signal. */
function lostRace(loser: Recipe): Recipe {
  return {
    family: "steps",
    make: (builder, around) => {
      const winner: Node = { kind: "sleep", ms: builder.random.between(1, SHORT_MS_MAX), named: false };
      return { kind: "branches", join: "race", branches: [[loser.make(builder, around)], [winner]] };
    },
  };
}

function sleep(drawMs: (random: ProgramBuilder["random"]) => number, until?: true): Recipe {
  return {
    family: "sleeps",
    make: ({ random }) => ({
      kind: "sleep",
      ms: drawMs(random),
      named: random.chance(0.5),
      ...(until === undefined ? {} : { until }),
      ...(random.chance(CUT) ? { isCut: true } : {}),
    }),
  };
}

/** Returns a recipe for an awakeable. `isTimed` adds a timeout, which is required if the awakeable might never be settled. */
function awakeable(by: Settler, isTimed: boolean): Recipe {
  return {
    family: "awakeables",
    make: (builder) => {
      const reject = builder.random.chance(0.5);
      return caughtIf(reject, builder, {
        kind: "awakeable",
        by,
        reject,
        timeoutMs: isTimed ? limit(builder) : 0,
      });
    },
  };
}

function signal(by: "self" | "sent" | "called" | "nobody", isTimed: boolean): Recipe {
  return {
    family: "signals",
    make: (builder) => ({
      kind: "signal",
      by,
      times: builder.random.between(1, 3),
      timeoutMs: isTimed ? limit(builder) : 0,
    }),
  };
}

function signalRace(by: "self" | "sent" | "called"): Recipe {
  return {
    family: "signals",
    make: ({ random }) => ({
      kind: "signal-race",
      by,
      order: Array.from({ length: random.between(2, 6) }, () => random.below(2)),
    }),
  };
}

/**
 * Returns a recipe for a promise wait. Only the main handler may wait without a timeout, because a shared handler might find
 * that the workflow has already completed.
 */
function promiseWait(by: Settler, how: "await" | "get", isTimed: boolean): Recipe {
  return {
    family: "promises",
    fits: ({ handler }) => handler === "run" || (handler === "aside" && isTimed),
    make: (builder) => {
      const name = builder.random.pick(PROMISE_NAMES);
      const timeoutMs = isTimed ? limit(builder) : 0;
      return caughtIf(isAlwaysRejected(name), builder, { kind: "promise-wait", name, by, how, timeoutMs });
    },
  };
}

function promiseTouch(touch: "peek" | "settle"): Recipe {
  return {
    family: "promises",
    fits: ({ handler }) => handler === "run" || handler === "aside",
    make: ({ random }) => ({ kind: "promise-touch", name: random.pick(PROMISE_NAMES), touch }),
  };
}

function limit({ random }: ProgramBuilder): number {
  if (random.chance(OVER)) return -random.between(1, HOUR_MS);
  return random.chance(0.8) ? random.between(1_000, 60_000) : HOUR_MS * random.between(1, 48);
}

const READERS: ReadonlyArray<NodeContext["handler"]> = ["exclusive", "shared", "run", "aside"];

function isWriter({ handler }: NodeContext): boolean {
  return handler === "exclusive" || handler === "run";
}

function readState(op: "get" | "keys"): Recipe {
  return {
    family: "state",
    fits: ({ handler }) => READERS.includes(handler),
    make: ({ random }) => ({ kind: "state", op, key: random.pick(STATE_KEYS), size: 0 }),
  };
}

function writeState(op: "set" | "clear" | "clear-all"): Recipe {
  return {
    family: "state",
    // `clear-all` also clears the counter, which must not happen during an increment.
    fits: (around) => isWriter(around) && (op !== "clear-all" || !around.isParallel),
    make: ({ random }) => ({
      kind: "state",
      op,
      key: random.pick(STATE_KEYS),
      size: random.chance(0.8) ? random.between(0, 50) : LARGE_STATE_SIZE,
    }),
  };
}

const increment: Recipe = {
  family: "state",
  fits: (around) => isWriter(around) && !around.isParallel,
  make: () => ({ kind: "increment" }),
};

/** A transient error. It must end the attempt, so it is not allowed in a branch, where a combinator could swallow it. */
function transientError(error: "ordinary" | "retryable" | "pause"): Recipe {
  return {
    family: "failures",
    fits: ({ isParallel }, { pauses }) => !isParallel && (error !== "pause" || pauses),
    make: ({ random }) => ({ kind: "throw", error, times: random.between(1, FAILURES_MAX) }),
  };
}

/** A terminal failure would end the whole program, so it is wrapped in a block that catches it. */
const caughtThrow: Recipe = {
  family: "failures",
  make: () => caught({ kind: "throw", error: "terminal", times: 1 }),
};

/** A cancellation affects all pending operations, so this node is allowed only where nothing runs concurrently. */
const cancelSelf: Recipe = {
  family: "failures",
  fits: ({ isParallel }) => !isParallel,
  make: () => caught({ kind: "cancel-self" }),
};

/** If the node can fail, wraps it in a catch block with probability `CAUGHT`. Programs that end early cover few verb pairs. */
export function caughtIf(mayFail: boolean, { random }: ProgramBuilder, node: Node): Node {
  return mayFail && random.chance(CAUGHT) ? caught(node) : node;
}

export function caught(node: Node): Node {
  return { kind: "try", body: [node], rescue: [] };
}

const unstable: Recipe = {
  family: "failures",
  fits: ({ isParallel }, options) => !isParallel && options.unstable,
  make: () => ({ kind: "unstable" }),
};

function constant(family: Family, node: Node): Recipe {
  return { family, make: () => node };
}

export const leafRecipes: readonly Recipe[] = [
  step("value"),
  step("large"),
  step("flaky"),
  step("retried"),
  step("retry-after"),
  step("timeout"),
  step("slow"),
  unstoppableStep("slow"),
  unstoppableStep("timeout"),
  lostRace(step("hopeless")),
  lostRace(unstoppableStep("slow")),
  // Steps that fail permanently.
  ...(["exhausted", "terminal"] as const).map((plan): Recipe => ({
    family: "steps",
    make: (builder, around) => caught(step(plan).make(builder, around)),
  })),
  sleep((random) => random.between(1, SHORT_MS_MAX * 3)),
  sleep((random) => HOUR_MS * random.between(1, 24 * DAYS_MAX)),
  sleep((random) => -random.between(1, HOUR_MS)),
  sleep((random) => random.between(-HOUR_MS, 24 * HOUR_MS), true),
  awakeable("self", false),
  awakeable("sent", false),
  awakeable("called", true),
  awakeable("outside", true),
  awakeable("nobody", true),
  signal("self", false),
  signal("sent", false),
  signal("called", false),
  signal("sent", true),
  signal("nobody", true),
  signalRace("self"),
  signalRace("sent"),
  signalRace("called"),
  promiseWait("self", "await", false),
  promiseWait("sent", "await", false),
  promiseWait("called", "get", false),
  promiseWait("outside", "get", true),
  promiseWait("outside", "get", true),
  promiseWait("nobody", "get", true),
  promiseTouch("peek"),
  promiseTouch("settle"),
  readState("get"),
  readState("keys"),
  writeState("set"),
  writeState("clear"),
  writeState("clear-all"),
  // `increment` is listed three times, because each increment verifies that a key has a single writer.
  increment,
  increment,
  increment,
  constant("reads", { kind: "read", what: "date" }),
  constant("reads", { kind: "read", what: "random" }),
  constant("reads", { kind: "read", what: "uuid" }),
  constant("reads", { kind: "read", what: "log" }),
  constant("reads", { kind: "read", what: "about" }),
  constant("reads", { kind: "read", what: "default" }),
  transientError("ordinary"),
  transientError("retryable"),
  transientError("pause"),
  caughtThrow,
  cancelSelf,
  unstable,
];
