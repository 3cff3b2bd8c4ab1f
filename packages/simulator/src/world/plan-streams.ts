/** Makes programs use streams and lists, and adds readers and the event workloads. */

import { BRIEF_STREAM } from "../programs/interpret-streams.ts";
import { THING_KEYS, type Node, type RunNode } from "../programs/program.ts";
import type { Random } from "../random.ts";
import {
  draftOf,
  drawEventNodes,
  drawInterruption,
  drawWaits,
  PLAIN,
  send,
  withSenders,
  type Add,
} from "./plan-events.ts";
import type { Plan } from "./plan.ts";
import type { ReadOperation } from "./stream-clients.ts";

const STREAMS = ["log", "log", "chat", BRIEF_STREAM];

export function withStreams(random: Random, plan: Plan): Plan {
  const draft = draftOf(random, plan, {
    before: () => random.pick<Node>([...drawEventNodes(random), { kind: "stream", stream: "log", items: 1 }]),
    change: (step) => (random.chance(0.5) ? { ...step, writes: drawOutput(random) } : step),
  });
  const { add, time } = draft;
  for (const stream of STREAMS) add(random.pick([1, time()]), drawReader(random, stream));
  for (let count = random.between(3, 7); count > 0; count--) drawWriter(random, time(), add);
  drawWaits(draft);
  drawListUsers(random, time, add);
  return withSenders(draft);
}

function drawOutput(random: Random, stream = random.pick(STREAMS)): NonNullable<RunNode["writes"]> {
  return { stream, items: random.between(1, 3), size: random.pick([0, 0, 0, 6_000]) };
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
