/**
 * Generates the plan of a run from its seed. A plan is fixed before the run starts, and lists the client operations and the
 * faults with their times. A failing plan is shrunk by removing items, which does not affect the other items.
 */

import { type FlowControl, type InvocationAction, type LimitRuleOptions } from "@holdfast/protocol";

import { FRESH_KEY, PROMISE_NAMES, THING_KEYS, type Program, type Target } from "../programs/program.ts";
import type { ServicesVersion } from "../programs/services.ts";
import type { Random } from "../random.ts";
import type { ClusterFault } from "./cluster/cluster-fault.ts";
import type { LinkFault } from "./partitions/link-connection.ts";
import { drawActions, DRAWN_ACTIONS } from "./plan-actions.ts";
import { drawRepeats } from "./plan-repeats.ts";
import type { EmitOperation, ReadOperation } from "./stream-clients.ts";
import { drawTuning, SMALL_JOURNAL_ENTRIES, type Tuning } from "./tuning.ts";

/**
 * An action of a client or operator. `of` is the id of the submission that it refers to. If that submission is missing, the
 * operation does nothing.
 */
export type Operation = { readonly id: number; readonly at: number } & OperationBody;

export type OperationBody =
  | ({
      readonly kind: "submit";
      readonly mode: "call" | "send";
      readonly program: Program;
      readonly idempotencyKey?: string;
      /** The delay of a send. 0 means no delay. */
      readonly delayMs: number;
      /** The value of the header that holds the queueing options. */
      readonly queue?: string;
    } & FlowControl)
  /** Repeats an earlier submission. */
  | { readonly kind: "again"; readonly of: number }
  | { readonly kind: "attach" | "output" | "status"; readonly of: number }
  | {
      readonly kind: InvocationAction;
      readonly of: number;
      readonly how?: ActionVariant;
    }
  | { readonly kind: "patch-state"; readonly key: string }
  /** Sets the concurrency limit of each bucket that matches the pattern. 0 means unlimited. */
  | { readonly kind: "limit"; readonly pattern: string; readonly concurrency: number }
  /** Sets a rule, or temporarily pauses a pattern. */
  | {
      readonly kind: "rule";
      readonly pattern: string;
      readonly does: LimitRuleOptions | { readonly pauseMs: number };
    }
  | { readonly kind: "register"; readonly version: ServicesVersion }
  | { readonly kind: "list" }
  | ReadOperation
  | EmitOperation
  /** A POST request to the admin API's schedule endpoints. */
  | { readonly kind: "schedule"; readonly path: string; readonly body: string }
  /** Settles a promise of a workflow that might not have started yet. */
  | { readonly kind: "settle"; readonly key: string; readonly name: string }
  /** Restarts all failed invocations, as operators do after an outage. */
  | { readonly kind: "restart-failed"; readonly fromFailed?: boolean }
  /** A call to a `cell` object, whose response shows its effect. `value` is the number to add or the value to set. */
  | {
      readonly kind: "cell";
      readonly cell: string;
      readonly does: "add" | "set" | "get";
      readonly value: number;
    }
  /** Settles an awakeable of an invocation that never existed. `bytes` is the raw invocation id. */
  | { readonly kind: "stray"; readonly bytes: readonly number[] };

/**
 * A variant of an action. It selects the part of an invocation that a restart repeats, or the deployment on which an
 * invocation resumes. By default, a restart repeats the whole invocation.
 */
export type ActionVariant = "from the failed step" | "with another result" | "on the latest deployment";

/** `partition` selects the engine, the disk or the incoming links that the fault affects. It defaults to 0. */
export type Fault = { readonly id: number; readonly at: number; readonly partition?: number } & FaultBody;

export type FaultBody = EngineFault | ClusterFault | LinkFault | { readonly kind: "grow" };

type EngineFault =
  /** The engine's process crashes after `afterOperations` more disk operations. */
  | {
      readonly kind: "engine-crash";
      readonly how: "kill" | "power";
      readonly afterOperations: number;
      readonly downMs: number;
    }
  | { readonly kind: "engine-freeze"; readonly ms: number }
  /** Graceful shutdowns, which let running steps finish. */
  | { readonly kind: "engine-stop"; readonly downMs: number }
  | { readonly kind: "handlers-stop"; readonly version: ServicesVersion; readonly downMs: number }
  | { readonly kind: "handlers-crash"; readonly version: ServicesVersion; readonly downMs: number }
  | { readonly kind: "handlers-freeze"; readonly version: ServicesVersion; readonly ms: number }
  | { readonly kind: "net-reset"; readonly to: Link }
  | {
      readonly kind: "net-stall";
      readonly to: Link;
      readonly ms: number;
      readonly direction: "both" | "to-listener" | "from-listener";
    }
  /** A network partition. */
  | { readonly kind: "net-cut"; readonly to: Link; readonly ms: number }
  | { readonly kind: "net-slow"; readonly ms: number; readonly factor: number }
  | { readonly kind: "disk-full"; readonly ms: number }
  | { readonly kind: "disk-slow"; readonly ms: number; readonly factor: number }
  /** The nth sync from now fails, where n is `after`. */
  | {
      readonly kind: "sync-fails";
      readonly after: number;
      readonly leaves: "what was written" | "what was there";
      readonly downMs: number;
    }
  /** The nth open or read from now fails, where n is `after`. */
  | { readonly kind: "open-fails" | "read-fails"; readonly after: number; readonly downMs: number }
  | { readonly kind: "commits-fail"; readonly ms: number }
  | { readonly kind: "clock-jump"; readonly ms: number }
  /**
   * The engine's process crashes, and part of the log is corrupted before it restarts. The corruption is flipped bits, a
   * stale sector or a misdirected sector.
   */
  | {
      readonly kind: "rot";
      readonly where: number;
      /** The bit masks to flip in consecutive bytes, or the kind of sector corruption. */
      readonly what: readonly number[] | "stale" | "misplaced";
    };

export type Link = "handlers-1" | "handlers-2" | "ingress";

export type Plan = {
  readonly tuning: Tuning;
  readonly operations: readonly Operation[];
  readonly faults: readonly Fault[];
  /** The time at which all faults are removed, in milliseconds. */
  readonly healAt: number;
};

const FAULT_KINDS: ReadonlyArray<EngineFault["kind"]> = [
  "engine-crash",
  "engine-freeze",
  "handlers-crash",
  "handlers-freeze",
  "net-reset",
  "net-stall",
  "net-cut",
  "net-slow",
  "disk-full",
  "disk-slow",
  "sync-fails",
  "open-fails",
  "read-fails",
  "commits-fail",
  "clock-jump",
  "rot",
  "engine-stop",
  "handlers-stop",
];

/** The length of a raw invocation id. */
const RAW_ID_BYTES = 24;

/** Delays that fall within the first attempts of a submitted invocation. */
const SOON_MS = [100, 1_500] as const;
/**
 * The number of requests that a polling client sends, and the maximum interval between them, which is about the duration of
 * a sync.
 */
const POLLS = 25;
const POLL_MS_MAX = 20;
/** The approximate time within which a cancelled handler undoes its steps. */
const CLEANING_UP_MS = 5_000;
/**
 * The maximum delay between an operation and a fault that is timed to follow it. The delay is short, so that the request is
 * still in flight.
 */
const AT_ONCE_MS = 25;

const BOUNCED_STEPS = 60;
const SAGA_STEPS_MAX = SMALL_JOURNAL_ENTRIES / 2 + 2;

const CRASHES: ReadonlyArray<EngineFault["kind"]> = Array.from({ length: 6 }, () => "engine-crash");

export type ProgramSource = (random: Random) => Program;

/** Generates a plan. It first chooses the amounts and kinds of events (swarm testing), and then the individual events. */
export function drawPlan(
  random: Random,
  drawProgram: ProgramSource,
  spans: readonly number[] = [2_000, 20_000, 300_000, 7_200_000],
): Plan {
  const span = random.pick(spans);
  const operations = drawOperations(random.fork("operations"), span, drawProgram);
  const faults = drawFaults(random.fork("faults"), span, operations);
  return { tuning: drawTuning(random.fork("tuning")), operations, faults, healAt: span * 1.2 };
}

function drawOperations(random: Random, span: number, drawProgram: ProgramSource): Operation[] {
  const submissions = random.between(4, 24);
  const operations: Operation[] = [{ id: 0, at: 0, kind: "register", version: 1 }];
  const keys = Array.from({ length: 3 }, (_, index) => `idem-${index}`);
  const programs = new Map<string, Program>();
  const add = (at: number, body: OperationBody): number => {
    const id = operations.length;
    operations.push({ id, at, ...body });
    return id;
  };
  if (random.chance(0.4)) add(random.below(span), { kind: "register", version: 2 });
  for (let count = 0; count < submissions; count++) {
    const at = 10 + random.below(span);
    const drawn = drawProgram(random.fork(`program ${count}`));
    const key = !isWorkflow(drawn.target) && random.chance(0.3) ? random.pick(keys) : undefined;
    // An idempotency key is bound to one request. Occasionally reuse it with a different body to cause a conflict.
    const known = key === undefined ? drawn : (programs.get(key) ?? drawn);
    const program = key !== undefined && random.chance(0.2) ? changed(known) : known;
    if (key !== undefined) programs.set(key, known);
    // A call returns the invocation's id only with the result, which is too late for most follow-up operations.
    const mode = random.chance(0.35) ? "call" : "send";
    const delayMs = mode === "send" && random.chance(0.3) ? random.pick([10, 1_000, 3_600_000]) : 0;
    const id = add(at, {
      kind: "submit",
      mode,
      program,
      delayMs,
      ...(key === undefined ? {} : { idempotencyKey: key }),
    });
    drawFollowUps(random, span, at, id, add);
  }
  drawEarly(random.fork("early"), operations, add);
  if (random.fork("restarts").chance(0.3))
    add(span / 2 + random.fork("when").below(span / 2), {
      kind: "restart-failed",
      fromFailed: random.fork("from").chance(0.6),
    });
  drawCells(random, span, add);
  drawFailures(random.fork("failures"), span, add);
  drawEnds(random.fork("ends"), span, add);
  drawRepeats(random.fork("again"), span, add);
  if (random.chance(0.2)) add(random.below(span), { kind: "stray", bytes: [...random.bytes(RAW_ID_BYTES)] });
  drawBounces(random.fork("bounces"), span, add);
  drawSagas(random.fork("sagas"), span, add);
  drawActions(random.fork("actions"), span, add);
  return operations.sort((a, b) => a.at - b.at || a.id - b.id);
}

/** Returns a different request for the same handler. */
function changed({ body, ...rest }: Program): Program {
  return { ...rest, body: [...body, { kind: "read", what: "log" }] };
}

/** Settles some workflow promises before the workflow's first call. */
function drawEarly(
  random: Random,
  operations: readonly Operation[],
  add: (at: number, body: OperationBody) => number,
): void {
  const submissions = operations.filter((operation) => operation.kind === "submit");
  for (const operation of submissions) {
    const { target } = operation.program;
    if (target.service !== "flow" || target.handler !== "run" || random.chance(0.6)) continue;
    const at = Math.max(1, operation.at - random.below(2_000));
    add(at, { kind: "settle", key: keyFor(target, operation.id), name: random.pick(PROMISE_NAMES) });
  }
}

/** Returns the target's key. A fresh workflow gets a unique key derived from the operation's id. */
export function keyFor(target: Exclude<Target, { readonly service: "plain" }>, operation: number): string {
  return target.key === FRESH_KEY ? `operation-${operation}` : target.key;
}

/** In half of the runs, adds bursts of concurrent calls to one or two objects. */
function drawCells(random: Random, span: number, add: (at: number, body: OperationBody) => number): void {
  if (random.chance(0.5)) return;
  const cells = random.pick([["c0"], ["c0", "c1"]]);
  const bursts = random.between(1, 6);
  for (let burst = 0; burst < bursts; burst++) {
    const at = random.below(span);
    const width = random.pick([1, 50, 5_000]);
    for (let count = random.between(1, 6); count > 0; count--) {
      const does = random.pick(["add", "add", "set", "get"] as const);
      add(at + random.below(width), {
        kind: "cell",
        cell: random.pick(cells),
        does,
        value: random.below(100),
      });
    }
  }
}

/** In a quarter of the runs, adds calls to one object that each fail while one of their steps is still running. */
function drawFailures(random: Random, span: number, add: (at: number, body: OperationBody) => number): void {
  if (random.chance(0.75)) return;
  const target: Target = { service: "thing", key: random.pick(THING_KEYS), handler: "go" };
  const step = { kind: "run", plan: "value", times: 1, ms: 1 } as const;
  const at = random.below(span);
  for (let count = random.between(2, 4); count > 0; count--) {
    const deaf = { ...step, plan: "slow", ms: random.between(100, 4_000), deaf: true } as const;
    const program: Program = {
      target,
      body: [
        { kind: "branches", join: "race", branches: [[deaf], [step]] },
        { kind: "throw", error: "terminal", times: 1 },
      ],
    };
    add(at + random.below(100), { kind: "submit", mode: "send", program, delayMs: 0 });
  }
}

/** In a sixth of the runs, adds operator actions that end or reschedule invocations while they wait for each other. */
function drawEnds(random: Random, span: number, add: (at: number, body: OperationBody) => number): void {
  if (random.chance(5 / 6)) return;
  const at = random.below(span);
  const send = (after: number, target: Target, body: Program["body"], delayMs = 0): number =>
    add(at + after, { kind: "submit", mode: "send", program: { target, body }, delayMs });
  const plain = { service: "plain" } as const;
  const call = (body: Program["body"]): Program["body"][number] => ({
    kind: "call",
    program: { target: plain, body },
    headers: false,
    askId: false,
    cancel: false,
  });
  const step = { kind: "run", plan: "slow", times: 1, ms: 4_000 } as const;
  const thing = { service: "thing", key: random.pick(THING_KEYS), handler: "go" } as const;
  // Kill each lock holder in turn. Every second holder is waiting for a callee, which is killed with it.
  for (let turn = 1; turn <= 4; turn++)
    add(at + 500 * turn, { kind: "kill", of: send(turn, thing, [turn % 2 === 0 ? step : call([step])]) });
  if (random.chance(0.5)) {
    send(5, thing, [{ kind: "state", op: "set", key: "a", size: 1 }]);
    add(at + 4_000, { kind: "patch-state", key: thing.key });
  }
  const asleep = send(0, plain, [{ kind: "sleep", ms: 3_600_000, named: false }]);
  add(at + 3_000, { kind: "cancel", of: asleep });
  add(at + 100, { kind: "reschedule", of: send(0, plain, [step], 3_600_000) });
  // The callee fails, which also fails its caller.
  send(0, plain, [call([{ kind: "throw", error: "terminal", times: 1 }])]);
  add(at + 2_000, { kind: "restart-failed" });
}

/**
 * In a sixth of the runs, adds a handler with many consecutive steps that is repeatedly paused and immediately resumed. The
 * messages of the paused attempt then arrive after the next attempt has started.
 */
function drawBounces(random: Random, span: number, add: (at: number, body: OperationBody) => number): void {
  if (random.chance(5 / 6)) return;
  const step = { kind: "run", plan: "value", times: 1, ms: 1 } as const;
  const program: Program = {
    target: { service: "plain" },
    body: Array.from({ length: BOUNCED_STEPS }, () => step),
  };
  const at = random.below(span);
  const of = add(at, { kind: "submit", mode: "send", program, delayMs: 0 });
  for (let count = random.between(4, 12); count > 0; count--) {
    const pausedAt = at + 20 + random.below(500);
    add(pausedAt, { kind: "pause", of });
    add(pausedAt + random.below(3), { kind: "resume", of });
  }
}

/**
 * In a quarter of the runs, adds a handler with undoable steps, sometimes enough to fill a small journal. The handler then
 * fails or waits, and is cancelled more than once.
 */
function drawSagas(random: Random, span: number, add: (at: number, body: OperationBody) => number): void {
  if (random.chance(0.75)) return;
  const steps = Array.from(
    { length: random.pick([3, SAGA_STEPS_MAX]) },
    () =>
      ({
        kind: "run",
        plan: "value",
        times: 1,
        ms: 1,
        undo: random.pick(["done", "done", "slow"] as const),
      }) as const,
  );
  const end = random.pick([
    { kind: "throw", error: "terminal", times: 1 },
    { kind: "sleep", ms: 3_600_000, named: false },
  ] as const);
  const at = random.below(span);
  const program: Program = { target: { service: "plain" }, body: [...steps, end] };
  const of = add(at, { kind: "submit", mode: "send", program, delayMs: 0 });
  for (const kind of ["resume", "cancel", "cancel"] as const)
    add(at + random.below(CLEANING_UP_MS), { kind, of });
}

function isWorkflow(target: Target): boolean {
  return target.service === "flow" && target.handler === "run";
}

function drawFollowUps(
  random: Random,
  span: number,
  from: number,
  of: number,
  add: (at: number, body: OperationBody) => number,
): void {
  // Schedule most follow-ups soon after the submission, while the handler is probably still running.
  const later = (): number => {
    const within = random.chance(0.5) ? random.pick(SOON_MS) : Math.floor((span - from) / 2);
    return from + 1 + random.below(Math.max(2, within));
  };
  if (random.chance(0.3)) add(later(), { kind: "again", of });
  if (random.chance(0.5)) add(later(), { kind: random.pick(["attach", "output", "status"] as const), of });
  if (random.chance(0.08)) drawPolls(random, later(), of, add);
  if (random.chance(0.35)) {
    const kind = random.pick(DRAWN_ACTIONS);
    const at = later();
    const how = random.fork("how").pick([undefined, "from the failed step", "with another result"] as const);
    add(at, { kind, of, ...(kind !== "restart" || how === undefined ? {} : { how }) });
    // Cancel again while the handler is cleaning up.
    if (kind === "cancel")
      for (let again = random.below(4); again > 0; again--)
        add(at + random.below(CLEANING_UP_MS), { kind, of });
    if (kind === "pause") {
      // Resume while the paused attempt's messages are still in flight.
      add(at + random.below(4), { kind: "resume", of });
      add(later(), { kind: "resume", of });
    }
  }
  if (random.chance(0.05)) add(later(), { kind: "patch-state", key: random.pick(["k0", "k1"]) });
  if (random.chance(0.1)) add(later(), { kind: "list" });
}

function drawPolls(
  random: Random,
  from: number,
  of: number,
  add: (at: number, body: OperationBody) => number,
): void {
  let at = from;
  for (let poll = 0; poll < POLLS; poll++) {
    at += 1 + random.below(POLL_MS_MAX);
    add(at, { kind: "output", of });
  }
}

function drawFaults(random: Random, span: number, operations: readonly Operation[]): Fault[] {
  // Choose the kinds of fault for this run. Some runs have none, because the guarantees must also hold without faults.
  const kinds = random.chance(0.1) ? [] : FAULT_KINDS.filter(() => random.chance(0.4));
  // Only a crash reveals what is durable, so make crashes the most frequent fault in half of the runs.
  if (kinds.length > 0 && random.chance(0.5)) kinds.push(...CRASHES);
  const count = kinds.length === 0 ? 0 : random.between(1, 30);
  const faults = Array.from({ length: count }, (_, id): Fault => ({
    id,
    at: random.chance(0.4) ? random.pick(operations).at + random.below(AT_ONCE_MS) : random.below(span),
    ...drawFault(random, random.pick(kinds), span),
  }));
  // Crash the engine again before it has recorded its restart.
  if (count > 0 && random.chance(0.1)) {
    const at = random.below(span);
    const crash = { kind: "engine-crash", how: "kill", afterOperations: 0, downMs: 1 } as const;
    faults.push(
      { id: count, at, kind: "disk-slow", ms: 1_000, factor: 1_000 },
      { id: count + 1, at: at + 1, ...crash },
      { id: count + 2, at: at + 20, ...crash },
    );
  }
  if (count > 0) drawStops(random.fork("stops"), operations, faults);
  return faults.sort((a, b) => a.at - b.at || a.id - b.id);
}

/** In a third of the runs, adds graceful shutdowns while handlers are between steps. */
function drawStops(random: Random, operations: readonly Operation[], faults: Fault[]): void {
  if (random.chance(2 / 3)) return;
  for (const operation of operations) {
    if (operation.kind !== "submit" || operation.program.body.filter(({ kind }) => kind === "run").length < 2)
      continue;
    const at = operation.at + random.below(random.pick(SOON_MS));
    const stop = random.pick([{ kind: "engine-stop" }, { kind: "handlers-stop", version: 1 }] as const);
    faults.push({ id: faults.length, at, downMs: random.pick([1, 100]), ...stop });
  }
}

function drawFault(random: Random, kind: EngineFault["kind"], span: number): FaultBody {
  const version = random.pick([1, 2] as const);
  const downMs = random.pick([1, 100, 5_000, 90_000]);
  const ms = random.pick([5, 500, 15_000, Math.floor(span / 5)]);
  const to = random.pick(["handlers-1", "handlers-2", "ingress"] as const);
  switch (kind) {
    case "engine-crash":
      return {
        kind,
        how: random.pick(["kill", "power"] as const),
        afterOperations: random.chance(0.5) ? 0 : random.between(1, 12),
        downMs,
      };
    case "engine-freeze":
      return { kind, ms };
    case "engine-stop":
      return { kind, downMs };
    case "handlers-stop":
    case "handlers-crash":
      return { kind, version, downMs };
    case "handlers-freeze":
      return { kind, version, ms };
    case "net-reset":
      return { kind, to };
    case "net-stall":
      return { kind, to, ms, direction: random.pick(["both", "to-listener", "from-listener"] as const) };
    case "net-cut":
      return { kind, to, ms };
    case "net-slow":
      return { kind, ms, factor: random.pick([10, 300]) };
    case "disk-full":
      return { kind, ms };
    case "disk-slow":
      return { kind, ms, factor: random.pick([10, 1_000]) };
    case "sync-fails":
      return {
        kind,
        after: random.between(1, 20),
        leaves: random.pick(["what was written", "what was there"] as const),
        downMs,
      };
    case "open-fails":
    case "read-fails":
      return { kind, after: random.between(1, 4), downMs };
    case "commits-fail":
      return { kind, ms };
    case "clock-jump":
      return { kind, ms: random.pick([-86_400_000, -3_600_000, -50, 50, 3_600_000, 30 * 86_400_000]) };
    case "rot": {
      const flips = Array.from({ length: random.pick([1, 1, 8]) }, () => 1 + random.below(255));
      const single = [1 << random.below(8)];
      return {
        kind,
        where: random.below(2 ** 31),
        what: random.pick([single, flips, "stale", "misplaced"] as const),
      };
    }
  }
}
