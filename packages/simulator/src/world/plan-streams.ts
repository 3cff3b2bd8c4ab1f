/** Makes programs use streams, lists and events, and adds subscribers, senders and readers. */

import { BRIEF_STREAM } from "../programs/interpret-streams.ts";
import { THING_KEYS, type Node, type Program, type RunNode, type Target } from "../programs/program.ts";
import { SUBSCRIBERS } from "../programs/subscribers.ts";
import type { Random } from "../random.ts";
import type { OperationBody, Plan } from "./plan.ts";
import type { ReadOperation } from "./stream-clients.ts";

type Add = (at: number, body: OperationBody) => number;

const STREAMS = ["log", "log", "chat", BRIEF_STREAM];
const PLAIN = { service: "plain" } as const;
const HOUR_MS = 3_600_000;
/** Large enough that waking all waiters in one record exceeds the limit on row accesses. */
const CROWD = 60;

export function withStreams(random: Random, plan: Plan): Plan {
  const operations = plan.operations.map((operation) =>
    // An idempotency key is bound to one request, so its program must not change.
    operation.kind === "submit" && operation.idempotencyKey === undefined
      ? { ...operation, program: withOutputs(random, operation.program) }
      : operation,
  );
  let id = Math.max(...operations.map((operation) => operation.id));
  const add: Add = (at, body) => {
    operations.push({ id: ++id, at, ...body });
    return id;
  };
  // Most work starts shortly before a fault, so that the fault interrupts it.
  const time = (): number =>
    plan.faults.length > 0 && random.chance(0.7)
      ? Math.max(10, random.pick(plan.faults).at - random.below(random.pick([30, 300, 1_500])))
      : 10 + random.below(plan.healAt * 0.8);
  for (const stream of STREAMS) add(random.pick([1, time()]), drawReader(random, stream));
  for (let count = random.between(3, 7); count > 0; count--) drawWriter(random, time(), add);
  for (let count = random.between(2, 6); count > 0; count--) drawWaiter(random, time(), add);
  for (let count = random.between(2, 5); count > 0; count--) drawRivalWaits(random, time(), add);
  drawListUsers(random, time, add);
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

function send(target: Target, body: readonly Node[]): OperationBody {
  return { kind: "submit", mode: "send", delayMs: 0, program: { target, body } };
}

function drawOutput(random: Random, stream = random.pick(STREAMS)): NonNullable<RunNode["writes"]> {
  return { stream, items: random.between(1, 3), size: random.pick([0, 0, 0, 6_000]) };
}

/**
 * Makes half of the steps write to a stream, and puts a node of this theme before some of the others. Calls with an
 * idempotency key share their program, so they are left unchanged.
 */
function withOutputs(random: Random, program: Program): Program {
  const visit = (value: unknown): unknown => {
    if (Array.isArray(value))
      return value.flatMap((each: unknown) =>
        isStep(each) && random.chance(0.3) ? [drawInserted(random), each] : [visit(each)],
      );
    if (typeof value !== "object" || value === null || "idempotencyKey" in value || "id" in value)
      return value;
    if (isStep(value)) return random.chance(0.5) ? { ...value, writes: drawOutput(random) } : value;
    return Object.fromEntries(Object.entries(value).map(([name, field]) => [name, visit(field)]));
  };
  return visit(program) as Program;
}

function isStep(value: unknown): value is RunNode {
  return typeof value === "object" && value !== null && "kind" in value && value.kind === "run";
}

/** Draws a node that can run anywhere, also concurrently with others. */
function drawInserted(random: Random): Node {
  const topic = { name: "seen", key: "anywhere" };
  const wait = {
    kind: "wait-for",
    ...topic,
    looksBack: true,
    timeoutMs: random.pick([1, 50, 3_000]),
  } as const;
  return random.pick<Node>([
    wait,
    wait,
    { kind: "emit", ...topic },
    { kind: "stream", stream: "log", items: 1 },
  ]);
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

function drawReader(random: Random, stream: string): ReadOperation {
  return {
    kind: "read",
    stream,
    from: random.pick(["start", "start", "now"] as const),
    delayMs: random.pick([0, 1, 10, 400]),
    eventsMax: random.pick([1, 3, 1_000, 1_000]),
  };
}

/** Adds an operator action that interrupts an invocation, or none. */
function drawInterruption(random: Random, at: number, of: number, add: Add): void {
  const later = at + 20 + random.below(random.pick([200, 2_000]));
  const kind = random.pick(["cancel", "kill", "pause", undefined, undefined] as const);
  if (kind === undefined) return;
  add(later, { kind, of });
  if (kind === "pause") add(later + random.below(50), { kind: "resume", of });
  else if (random.chance(0.5)) add(later + 1_000, { kind: "restart", of, how: "from the failed step" });
}

function drawWriter(random: Random, at: number, add: Add): void {
  const stream = random.pick(STREAMS);
  const step = (plan: RunNode["plan"], ms: number): RunNode => {
    return { kind: "run", plan, times: random.between(1, 2), ms, writes: drawOutput(random, stream) };
  };
  const node = (): Node =>
    random.pick<Node>([
      { kind: "stream", stream, items: random.between(1, 3) },
      step(
        random.pick(["value", "flaky", "retried", "timeout", "slow", "slow"] as const),
        random.pick([30, 1_000]),
      ),
      // The failing step ends the attempt, and the next attempt adopts the execution of the slow step.
      { kind: "branches", join: "all", branches: [[step("slow", 3_000)], [step("flaky", 1)]] },
      { kind: "branches", join: "race", branches: [[step("slow", 3_000)], [step("slow", 50)]] },
    ]);
  const of = add(at, send(PLAIN, Array.from({ length: random.between(1, 4) }, node)));
  add(at + 100 + random.below(2_000), { ...drawReader(random, stream), from: "start", of });
  drawInterruption(random, at, of, add);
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

/** Adds calls to one object. Its shared handlers replay their reads while other calls append to the list and clear it. */
function drawListUsers(random: Random, time: () => number, add: Add): void {
  const key = random.pick(THING_KEYS);
  const list = { kind: "list", name: "history" } as const;
  const read = (): Node => ({
    ...list,
    op: "read",
    read: random.pick([{}, {}, { last: 2 }, { from: 1, limit: 3 }]),
  });
  const replay = (): Node => ({ kind: "run", plan: "flaky", times: random.between(1, 3), ms: 1 });
  const write = (): Node => ({ ...list, op: random.pick(["append", "append", "append", "clear"] as const) });
  for (let burst = random.between(1, 3); burst > 0; burst--) {
    const at = time();
    for (let count = random.between(2, 6); count > 0; count--) {
      const handler = random.pick(["go", "pull", "look"] as const);
      const nodes = handler === "look" ? [read, read, replay] : [write, write, read, replay];
      const body = Array.from({ length: random.between(2, 6) }, () => random.pick(nodes)());
      const sentAt = at + random.below(500);
      drawInterruption(random, sentAt, add(sentAt, send({ service: "thing", key, handler }, body)), add);
    }
  }
}

/** Adds many waiters for one topic, whose events then take many slices. */
function drawCrowd(at: number, add: Add): void {
  const topic = { name: "paid", key: "crowd" };
  const wait = { kind: "wait-for", ...topic, looksBack: true, timeoutMs: 0 } as const;
  for (let count = 0; count < CROWD; count++) add(at + count, send(PLAIN, [wait, wait]));
  for (const eventId of ["first", "second"]) add(at + 3_000, { kind: "emit", ...topic, eventId });
}
