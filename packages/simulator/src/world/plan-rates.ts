/** Extends a plan with handler rules, rates, weights, pauses, call options, and bursts of calls that have to queue. */

import type { LimitRuleOptions } from "@holdfast/protocol";

import type { Program } from "../programs/program.ts";
import type { Random } from "../random.ts";
import type { OperationBody, Plan } from "./plan.ts";

const PATTERNS = ["handler:plain/*", "handler:plain/go", "handler:thing/*", "handler:thing/k0/*", "s", "*"];
const QUEUES = [
  "priority=1",
  "priority=-2",
  "expireAfter=300ms",
  "expireAfter=0",
  "debounce=200ms, debounceMax=1s",
  "singleton=drop",
  "singleton=replace",
  "singleton=replace, debounce=50ms, expireAfter=5s",
  "singleton=replace, expireAfter=0",
  "debounce=100ms, debounceMax=150ms",
];
const STEP = { kind: "run", plan: "value", times: 1, ms: 1 } as const;
const BODIES: ReadonlyArray<Program["body"]> = [
  [STEP],
  [{ ...STEP, plan: "slow", ms: 300 }],
  [STEP, { kind: "sleep", ms: 100, named: false }, STEP],
  // Under a rate limit, each retry has to queue again.
  [{ ...STEP, plan: "flaky", times: 3 }],
];

export function withRates(random: Random, plan: Plan): Plan {
  const operations = [...plan.operations];
  let id = Math.max(...operations.map((operation) => operation.id));
  const add = (at: number, body: OperationBody): number => {
    operations.push({ id: ++id, at, ...body });
    return id;
  };
  add(1, { kind: "rule", pattern: "handler:plain/*", does: drawRule(random, "handler:plain/*") });
  for (let crowd = random.between(2, 4); crowd > 0; crowd--) {
    const at = 10 + random.below(plan.healAt * 0.8);
    const queue = random.chance(0.7) ? random.pick(QUEUES) : undefined;
    const delayMs = random.pick([0, 0, 120]);
    const program: Program = { target: { service: "plain" }, body: random.pick(BODIES) };
    for (let count = random.between(4, 10); count > 0; count--) {
      const scope = random.pick([{}, { scope: "s" }, { scope: "s" }, { scope: "t" }]);
      const options = queue === undefined || random.chance(0.3) ? {} : { queue };
      const sentAt = at + random.below(400);
      const of = add(sentAt, { kind: "submit", mode: "send", program, delayMs, ...scope, ...options });
      if (random.chance(0.15))
        add(sentAt + 50 + random.below(300), { kind: random.pick(["cancel", "kill"] as const), of });
    }
    const pattern = random.pick(PATTERNS);
    add(at + random.below(400), { kind: "rule", pattern, does: drawRule(random, pattern) });
    if (random.chance(0.5)) {
      const paused = random.pick(PATTERNS);
      add(at + random.below(400), {
        kind: "rule",
        pattern: paused,
        does: { pauseMs: random.pick([50, 3_000]) },
      });
    }
  }
  return { ...plan, operations: operations.sort((a, b) => a.at - b.at || a.id - b.id) };
}

function drawRule(random: Random, pattern: string): LimitRuleOptions {
  return {
    ...(random.chance(0.6) ? { concurrency: random.between(1, 3) } : {}),
    ...(random.chance(0.7)
      ? { rate: random.pick(["5/1s", "20/1s", "7/300ms"]), burst: random.pick([1, 3]) }
      : {}),
    ...(pattern === "s" ? { weight: random.between(1, 3) } : {}),
  };
}
