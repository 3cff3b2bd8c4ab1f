/** Adds steps that ask whether a restore has lost their commit, and operators who answer early, late, twice or not at all. */

import { THING_KEYS, type Node, type Target } from "../programs/program.ts";
import type { Random } from "../random.ts";
import type { OperationBody, Plan } from "./plan.ts";

const STEP = { kind: "run", plan: "value", times: 1, ms: 1 } as const;

export function withCommitQuestions(random: Random, plan: Plan): Plan {
  const operations = [...plan.operations];
  let id = Math.max(...operations.map((operation) => operation.id));
  const add = (at: number, body: OperationBody): number => {
    operations.push({ id: ++id, at, ...body });
    return id;
  };
  for (let count = random.between(4, 10); count > 0; count--) {
    let at = 10 + random.below(plan.healAt * 0.8);
    const target: Target = random.chance(0.6)
      ? { service: "plain" }
      : { service: "thing", key: random.pick(THING_KEYS), handler: "go" };
    const body: Node[] = [
      { ...STEP, undo: "done" },
      { ...STEP, plan: "asks", times: random.between(1, 2) },
      STEP,
    ];
    const of = add(at, { kind: "submit", mode: "send", delayMs: 0, program: { target, body } });
    for (let actions = random.below(5); actions > 0; actions--) {
      at += random.below(random.pick([5, 200, 3_000]));
      add(at, {
        kind: random.chance(0.75) ? "resolve-commit" : random.pick(["resume", "cancel"] as const),
        of,
      });
    }
  }
  return { ...plan, operations: operations.sort((a, b) => a.at - b.at || a.id - b.id) };
}
