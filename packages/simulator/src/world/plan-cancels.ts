/** Adds handlers that always fail, or whose libraries wrap or swallow errors, and cancels them. */

import { THING_KEYS, type Node, type Program, type Target } from "../programs/program.ts";
import type { Random } from "../random.ts";
import type { OperationBody, Plan } from "./plan.ts";

const STEP = { kind: "run", plan: "value", times: 1, ms: 1 } as const;

export function withCancels(random: Random, plan: Plan): Plan {
  const operations = [...plan.operations];
  let id = Math.max(...operations.map((operation) => operation.id));
  const add = (at: number, body: OperationBody): number => {
    operations.push({ id: ++id, at, ...body });
    return id;
  };
  for (let count = random.between(4, 10); count > 0; count--) {
    const at = 10 + random.below(plan.healAt * 0.8);
    const later = at + 20 + random.below(random.pick([100, 1_000, 5_000]));
    const submit = { kind: "submit", mode: "send", delayMs: 0, program: drawProgram(random) } as const;
    if (submit.program.target.service === "plain" && random.chance(0.3)) {
      for (const sentAt of [at, later]) add(sentAt, { ...submit, queue: "singleton=replace" });
      continue;
    }
    const of = add(at, submit);
    // A pause forces the next attempt to replay the journal.
    if (random.chance(0.3)) add(at + random.below(later - at), { kind: "pause", of });
    add(later, { kind: "cancel", of });
    if (random.chance(0.3))
      for (const kind of ["pause", "resume"] as const) add(later + random.below(50), { kind, of });
  }
  // Make the cancellation arrive during a replay in which the library waits on its timers between recorded steps.
  const body = [{ kind: "library", errors: "wraps", steps: 20, pauseMs: 100 }] as const;
  const at = 10 + random.below(plan.healAt * 0.2);
  const of = add(at, {
    kind: "submit",
    mode: "send",
    delayMs: 0,
    program: { target: { service: "plain" }, body },
  });
  add(at + 1_200, { kind: "pause", of });
  add(at + 1_400, { kind: "cancel", of });
  return { ...plan, operations: operations.sort((a, b) => a.at - b.at || a.id - b.id) };
}

function drawProgram(random: Random): Program {
  const plain: Target = { service: "plain" };
  const target: Target = random.chance(0.6)
    ? plain
    : { service: "thing", key: random.pick(THING_KEYS), handler: "go" };
  const body = drawBody(random);
  if (random.chance(0.8)) return { target, body };
  // The callee is cancelled through its caller.
  const program = { target: plain, body };
  return { target, body: [{ kind: "call", program, headers: false, askId: false, cancel: false }] };
}

function drawBody(random: Random): Node[] {
  const body: Node[] = [];
  for (let count = random.below(3); count > 0; count--)
    body.push({ ...STEP, undo: random.pick(["done", "slow", "flaky"] as const) });
  if (random.chance(0.3)) body.splice(random.below(body.length + 1), 0, { kind: "flicker" });
  if (random.chance(0.3)) {
    const leaves = random.pick(["race-loser", "awakeable"] as const);
    // Keep the pause short for a race loser. If a replay awaits the losing sleep for longer than the SDK's grace period, the
    // SDK reports a journal mismatch.
    const pauseMs = random.pick(leaves === "race-loser" ? [5, 50, 150] : [5, 50, 400]);
    return [...body, { kind: "late-wait", leaves, pauseMs }];
  }
  if (random.chance(0.5)) {
    const error = random.pick(["ordinary", "pause"] as const);
    const broken = { kind: "broken", error, cancelsItself: random.chance(0.2) } as const;
    return [...body, error === "pause" ? { ...broken, pauseMs: 50 } : broken];
  }
  const errors = random.pick(["wraps", "swallows"] as const);
  return [
    ...body,
    { kind: "library", errors, steps: random.between(2, 6), pauseMs: random.pick([5, 50, 400]) },
  ];
}
