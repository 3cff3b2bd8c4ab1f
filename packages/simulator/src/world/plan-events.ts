/** Makes programs emit events and wait for them, and adds subscribers and senders. */

import type { Node, Program, RunNode, Target } from "../programs/program.ts";
import { SUBSCRIBERS } from "../programs/subscribers.ts";
import type { Random } from "../random.ts";
import type { Operation, OperationBody, Plan } from "./plan.ts";

export type Add = (at: number, body: OperationBody) => number;

/** A plan to which a theme is adding operations. */
export type Draft = {
  readonly random: Random;
  readonly plan: Plan;
  readonly operations: Operation[];
  readonly add: Add;
  /** Draws the time of an operation. Most are shortly before a fault, so that the fault interrupts the work. */
  readonly time: () => number;
};

type StepEdits = {
  /** Draws a node to put before a step. It must be able to run anywhere, also concurrently with others. */
  readonly before: () => Node;
  /** Changes a step that gets no such node. */
  readonly change: (step: RunNode) => RunNode;
};

export const PLAIN = { service: "plain" } as const;
const HOUR_MS = 3_600_000;
/** Large enough that waking all waiters in one record exceeds the limit on row accesses. */
const CROWD = 60;

export function draftOf(random: Random, plan: Plan, edits: StepEdits): Draft {
  const operations = plan.operations.map((operation) =>
    // An idempotency key is bound to one request, so its program must not change.
    operation.kind === "submit" && operation.idempotencyKey === undefined
      ? { ...operation, program: withEditedSteps(random, operation.program, edits) }
      : operation,
  );
  let id = Math.max(...operations.map((operation) => operation.id));
  const add: Add = (at, body) => {
    operations.push({ id: ++id, at, ...body });
    return id;
  };
  const time = (): number =>
    plan.faults.length > 0 && random.chance(0.7)
      ? Math.max(10, random.pick(plan.faults).at - random.below(random.pick([30, 300, 1_500])))
      : 10 + random.below(plan.healAt * 0.8);
  return { random, plan, operations, add, time };
}

export function drawWaits({ random, add, time }: Draft): void {
  for (let count = random.between(2, 6); count > 0; count--) drawWaiter(random, time(), add);
  for (let count = random.between(2, 5); count > 0; count--) drawRivalWaits(random, time(), add);
}

/** Adds the clients that send events, and returns the finished plan. */
export function withSenders({ random, plan, operations, add, time }: Draft): Plan {
  for (let count = random.between(2, 10); count > 0; count--) {
    const { id: eventId, ...topic } = drawEvent(random);
    add(time(), { kind: "emit", ...topic, ...(eventId === undefined ? {} : { eventId }) });
  }
  const isSliced = random.chance(0.5);
  if (isSliced && random.chance(0.5)) drawCrowd(time(), add);
  const { fold } = plan.tuning;
  return {
    ...plan,
    operations: operations.sort((a, b) => a.at - b.at || a.id - b.id),
    tuning: {
      ...plan.tuning,
      hasStreams: true,
      fold: {
        ...fold,
        sliceSize: isSliced ? random.between(1, 3) : fold.sliceSize,
        // The invariants read the results of steps from journals, and assume that events are kept for the whole run.
        journalRetentionMs: Math.max(fold.journalRetentionMs, HOUR_MS),
        eventRetentionMs: 100_000 * HOUR_MS,
      },
    },
  };
}

export function send(target: Target, body: readonly Node[]): OperationBody {
  return { kind: "submit", mode: "send", delayMs: 0, program: { target, body } };
}

/** Calls with an idempotency key share their program, so they are left unchanged. */
function withEditedSteps(random: Random, program: Program, { before, change }: StepEdits): Program {
  const visit = (value: unknown): unknown => {
    if (Array.isArray(value))
      return value.flatMap((each: unknown) =>
        isStep(each) && random.chance(0.3) ? [before(), each] : [visit(each)],
      );
    if (typeof value !== "object" || value === null || "idempotencyKey" in value || "id" in value)
      return value;
    if (isStep(value)) return change(value);
    return Object.fromEntries(Object.entries(value).map(([name, field]) => [name, visit(field)]));
  };
  return visit(program) as Program;
}

function isStep(value: unknown): value is RunNode {
  return typeof value === "object" && value !== null && "kind" in value && value.kind === "run";
}

/** Draws the candidates for `StepEdits.before`. */
export function drawEventNodes(random: Random): Node[] {
  const topic = { name: "seen", key: "anywhere" };
  const wait = {
    kind: "wait-for",
    ...topic,
    looksBack: true,
    timeoutMs: random.pick([1, 50, 3_000]),
  } as const;
  return [wait, wait, { kind: "emit", ...topic }];
}

/** Adds a handler whose waits for one topic run concurrently, lose races, and continue after a cancellation. */
function drawRivalWaits(random: Random, at: number, add: Add): void {
  const topic = { name: "seen", key: `rivals-${at}` };
  const ms = (): number => random.pick([1, 50, 400, 5_000]);
  const wait = (): Node => ({ kind: "wait-for", ...topic, looksBack: false, timeoutMs: ms() });
  const leaf = (): Node =>
    random.pick<Node>([
      wait(),
      wait(),
      { kind: "emit", ...topic },
      { kind: "sleep", ms: ms(), named: false },
      { kind: "run", plan: random.pick(["flaky", "slow"] as const), times: 1, ms: ms() },
    ]);
  const leaves = (): Node[] => Array.from({ length: random.between(1, 3) }, leaf);
  const block = (): Node => ({
    kind: "branches",
    join: random.pick(["race", "all"] as const),
    branches: Array.from({ length: random.between(2, 3) }, leaves),
  });
  const of = add(
    at,
    send(PLAIN, [{ kind: "try", body: [block(), block()], always: [wait(), block()] }, wait()]),
  );
  for (let count = random.below(6); count > 0; count--)
    add(at + random.below(random.pick([200, 6_000])), { kind: "emit", ...topic });
  drawInterruption(random, at, of, add);
}

/** Adds an operator action that interrupts an invocation, or none. */
export function drawInterruption(random: Random, at: number, of: number, add: Add): void {
  const later = at + 20 + random.below(random.pick([200, 2_000]));
  const kind = random.pick(["cancel", "kill", "pause", undefined, undefined] as const);
  if (kind === undefined) return;
  add(later, { kind, of });
  if (kind === "pause") add(later + random.below(50), { kind: "resume", of });
  else if (random.chance(0.5)) add(later + 1_000, { kind: "restart", of, how: "from the failed step" });
}

function drawEvent(random: Random): { readonly name: string; readonly key: string; readonly id?: string } {
  const topic = { name: random.pick(Object.keys(SUBSCRIBERS)), key: random.pick(["ada", "ada", "bob"]) };
  return random.chance(0.5) ? topic : { ...topic, id: `e${random.below(4)}` };
}

function drawWaiter(random: Random, at: number, add: Add): void {
  const { name, key } = drawEvent(random);
  const wait = { kind: "wait-for", name, key, looksBack: random.chance(0.3) } as const;
  const emit = { kind: "emit", name, key } as const;
  const delayMs = random.pick([0, 50, 2_000]);
  const program = { target: PLAIN, body: [emit] };
  const sleep = { kind: "sleep", ms: 100, named: false } as const;
  // Each wait has its own event without an ID, which cannot be a duplicate. A wait with a timeout needs one too, because a
  // restart can repeat that wait, which then takes an event that the original emitted for a later wait.
  const nodes = (): readonly Node[] =>
    random.pick<readonly Node[]>([
      [emit, { ...wait, timeoutMs: 0 }],
      [emit, emit, sleep, { ...wait, timeoutMs: 0 }, { ...wait, timeoutMs: 0 }],
      [
        { kind: "send", program, delayMs, headers: false, after: [] },
        { ...wait, timeoutMs: 0 },
      ],
      [{ ...wait, timeoutMs: random.pick([1, 100, 5_000, HOUR_MS]) }, emit],
      [{ kind: "emit", ...drawEvent(random) }],
    ]);
  const of = add(at, send(PLAIN, Array.from({ length: random.between(1, 4) }, nodes).flat()));
  drawInterruption(random, at, of, add);
}

/** Adds many waiters for one topic, whose events then take many slices. */
function drawCrowd(at: number, add: Add): void {
  const topic = { name: "paid", key: "crowd" };
  const wait = { kind: "wait-for", ...topic, looksBack: true, timeoutMs: 0 } as const;
  for (let count = 0; count < CROWD; count++) add(at + count, send(PLAIN, [wait, wait]));
  for (const eventId of ["first", "second"]) add(at + 3_000, { kind: "emit", ...topic, eventId });
}
