/** Recipes for nodes that involve other invocations: calls, sends and queries. */

import type { ProgramBuilder, Recipe, NodeContext } from "./program-builder.ts";
import { FRESH_KEY, OWN_KEY, THING_KEYS, type AfterSend, type Program, type Target } from "./program.ts";
import { caught, caughtIf } from "./recipes-leaves.ts";
import { POOL_KEYS, poolProgram, SHARED_BY_ID } from "./shared-programs.ts";

const HOUR_MS = 3_600_000;
const DELAY_HOURS_MAX = 72;

type HandlerName = "plain" | "go" | "pull" | "look" | "run" | "aside";

function call(asked: HandlerName): Recipe {
  return {
    family: "calls",
    nests: true,
    fits: (around) => mayWaitFor(asked, around),
    make: (builder, around) => {
      const { random } = builder;
      const program = awaitedProgram(builder, asked, around);
      const headers = random.chance(0.2);
      const askId = random.chance(0.2);
      return caughtIf(true, builder, { kind: "call", program, headers, askId, cancel: false });
    },
  };
}

/**
 * Calls a handler and then cancels the callee. The callee might or might not complete first, so the caller must handle a
 * failure.
 */
const cancelledCall: Recipe = {
  family: "calls",
  nests: true,
  make: (builder, around) =>
    caught({
      kind: "call",
      program: awaitedProgram(builder, "plain", around),
      headers: false,
      askId: true,
      cancel: true,
    }),
};

const idempotentCall: Recipe = {
  family: "calls",
  // One of these programs needs the lock of the last key, so the caller must be allowed to wait for that lock.
  fits: ({ firstLock }) => firstLock < THING_KEYS.length,
  make: ({ random }) => {
    const [idempotencyKey, program] = random.pick(Object.entries(SHARED_BY_ID));
    return caught({
      kind: "call",
      program,
      idempotencyKey,
      headers: random.chance(0.2),
      askId: random.chance(0.2),
      cancel: false,
    });
  },
};

/** Calls a shared workflow. Only the first call starts it, and later calls are rejected. */
const poolCall: Recipe = {
  family: "calls",
  make: ({ random }) => {
    const program = poolProgram(random.pick(POOL_KEYS));
    return caught({ kind: "call", program, headers: false, askId: false, cancel: false });
  },
};

const callDeadlock: Recipe = {
  family: "calls",
  fits: ({ handler }) => handler === "exclusive",
  make: () => caught({ kind: "deadlock", by: "call" }),
};

const attachDeadlock: Recipe = {
  family: "calls",
  make: () => caught({ kind: "deadlock", by: "attach" }),
};

const attachUnknown: Recipe = {
  family: "calls",
  make: () => caught({ kind: "foreign", ask: "attach" }),
};
const outputUnknown: Recipe = {
  family: "calls",
  make: () => caught({ kind: "foreign", ask: "output" }),
};

/** A send that is never awaited, so its callee may take any lock. */
function send(asked: HandlerName, isDelayed: boolean, after: readonly AfterSend[]): Recipe {
  return {
    family: "sends",
    nests: true,
    fits: (around) => (asked === "aside" ? around.handler === "run" : true),
    make: (builder, around) => ({
      kind: "send",
      program: builder.program(targetOf(builder, asked, 0), 0, around.depth),
      delayMs: isDelayed ? delay(builder) : 0,
      headers: builder.random.chance(0.2),
      after,
    }),
  };
}

/** A send whose result is awaited later. */
function awaitedSend(asked: HandlerName, isDelayed: boolean, after: readonly AfterSend[]): Recipe {
  return {
    family: "sends",
    nests: true,
    fits: (around) => mayWaitFor(asked, around),
    make: (builder, around) => {
      const program = awaitedProgram(builder, asked, around);
      const delayMs = isDelayed ? delay(builder) : 0;
      const headers = builder.random.chance(0.2);
      return caughtIf(true, builder, { kind: "send", program, delayMs, headers, after });
    },
  };
}

function sharedSend(after: readonly AfterSend[]): Recipe {
  return {
    family: "sends",
    fits: ({ firstLock }) => firstLock < THING_KEYS.length,
    make: (builder) => {
      const [id, program] = builder.random.pick(Object.entries(SHARED_BY_ID));
      const delayMs = builder.random.chance(0.2) ? delay(builder) : 0;
      return caught({ kind: "send", program, id, delayMs, headers: builder.random.chance(0.2), after });
    },
  };
}

const poolSend: Recipe = {
  family: "sends",
  make: ({ random }) => {
    const program = poolProgram(random.pick(POOL_KEYS));
    return { kind: "send", program, delayMs: 0, headers: false, after: ["output"] };
  },
};

function mayWaitFor(asked: HandlerName, { handler, firstLock }: NodeContext): boolean {
  if (asked === "go" || asked === "pull") return firstLock < THING_KEYS.length;
  return asked !== "aside" || handler === "run";
}

function awaitedProgram(
  builder: ProgramBuilder,
  asked: HandlerName,
  { firstLock, depth }: NodeContext,
): Program {
  return builder.program(targetOf(builder, asked, firstLock), firstLock, depth);
}

function targetOf({ random }: ProgramBuilder, asked: HandlerName, firstLock: number): Target {
  switch (asked) {
    case "plain":
      return { service: "plain" };
    case "go":
    case "pull":
      return { service: "thing", key: random.pick(THING_KEYS.slice(firstLock)), handler: asked };
    case "look":
      return { service: "thing", key: random.pick(THING_KEYS), handler: asked };
    case "run":
      return { service: "flow", key: FRESH_KEY, handler: asked };
    case "aside":
      return { service: "flow", key: OWN_KEY, handler: asked };
  }
}

function delay({ random }: ProgramBuilder): number {
  if (random.chance(0.1)) return -random.between(1, HOUR_MS);
  return random.chance(0.6) ? random.between(1, 120_000) : HOUR_MS * random.between(1, DELAY_HOURS_MAX);
}

export const callRecipes: readonly Recipe[] = [
  call("plain"),
  call("go"),
  call("pull"),
  call("look"),
  call("run"),
  call("aside"),
  cancelledCall,
  idempotentCall,
  poolCall,
  callDeadlock,
  attachDeadlock,
  attachUnknown,
  outputUnknown,
  send("plain", false, []),
  send("go", false, []),
  send("pull", true, ["output"]),
  send("run", false, []),
  send("aside", false, []),
  send("go", false, ["cancel"]),
  send("go", true, ["reschedule", "cancel-by-id"]),
  send("plain", true, ["cancel", "output"]),
  awaitedSend("plain", false, ["attach"]),
  awaitedSend("go", true, ["attach"]),
  awaitedSend("run", true, ["reschedule", "attach-address"]),
  awaitedSend("look", false, ["output", "attach", "output"]),
  sharedSend(["attach-address"]),
  sharedSend(["output"]),
  poolSend,
];
