/** Lowers the capacity of the server and the handlers, and adds outages of the handlers while calls arrive. */

import type { Random } from "../random.ts";
import { withRates } from "./plan-rates.ts";
import type { Fault, Plan } from "./plan.ts";

export function withBacklog(random: Random, base: Plan): Plan {
  const plan = withRates(random.fork("rates"), base);
  const { tuning, operations, faults, healAt } = plan;
  let id = Math.max(...[...operations, ...faults].map((each) => each.id));
  const outages = Array.from({ length: random.between(1, 3) }, (): Fault => ({
    id: ++id,
    at: Math.min(random.pick(operations).at, healAt - 1),
    kind: "handlers-crash",
    version: 1,
    downMs: random.pick([300, 5_000, 30_000]),
  }));
  return {
    ...plan,
    faults: [...faults, ...outages].sort((a, b) => a.at - b.at || a.id - b.id),
    tuning: {
      ...tuning,
      sessionsMax: random.pick([2, 5, tuning.sessionsMax]),
      limits: { ...tuning.limits, attemptsMax: random.pick([1, 3, tuning.limits.attemptsMax]) },
      fold: { ...tuning.fold, sliceSize: random.between(1, 3), rejectionsMax: random.between(1, 3) },
    },
  };
}
