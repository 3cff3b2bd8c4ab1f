/** Reduces the slice size to a few invocations, and adds a queue and a call tree that take many slices. */

import type { Node, Program } from "../programs/program.ts";
import type { Random } from "../random.ts";
import { withCancels } from "./plan-cancels.ts";
import { withRates } from "./plan-rates.ts";
import type { OperationBody, Plan } from "./plan.ts";

/** Large enough that processing all invocations in one record exceeds the limit on row accesses. */
const CROWD = 60;

export function withSlices(random: Random, base: Plan): Plan {
  const plan = random.pick([withRates, withCancels])(random.fork("verbs"), base);
  const operations = [...plan.operations];
  let id = Math.max(...operations.map((operation) => operation.id));
  const add = (at: number, body: OperationBody): number => {
    operations.push({ id: ++id, at, ...body });
    return id;
  };
  const send = { kind: "submit", mode: "send", delayMs: 0 } as const;
  const at = 10 + random.below(plan.healAt * 0.5);
  if (random.chance(0.5)) {
    add(at, { kind: "rule", pattern: random.pick(["handler:plain/*", "*"]), does: { pauseMs: 1_000 } });
    const scopes = random.pick([1, CROWD]);
    for (let count = 0; count < CROWD; count++)
      add(at + 100 + random.below(1_000), { ...send, program: plain([]), scope: `tenant${count % scopes}` });
  } else {
    const program = plain([{ kind: "sleep", ms: 5_000, named: false }]);
    const call = { kind: "call", program, headers: false, askId: false, cancel: false } as const;
    const branches = Array.from({ length: CROWD }, () => [call]);
    const of = add(at, { ...send, program: plain([{ kind: "branches", join: "all", branches }]) });
    add(at + 100 + random.below(1_000), { kind: random.pick(["cancel", "kill"] as const), of });
    add(at + 2_000 + random.below(2_000), { kind: "restart", of, how: "from the failed step" });
  }
  return {
    ...plan,
    tuning: { ...plan.tuning, fold: { ...plan.tuning.fold, sliceSize: random.between(1, 3) } },
    operations: operations.sort((a, b) => a.at - b.at || a.id - b.id),
  };
}

function plain(body: readonly Node[]): Program {
  return { target: { service: "plain" }, body };
}
