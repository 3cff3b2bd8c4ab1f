/** Extends the plans of `plan-rates.ts` with in-flight limits. */

import type { Random } from "../random.ts";
import { withRates } from "./plan-rates.ts";
import type { Plan } from "./plan.ts";

/** Random programs can exhaust a limit by calling their own handler, so the limits are lifted when the faults end. */
export function withInFlightLimits(random: Random, base: Plan): Plan {
  const plan = withRates(random, base);
  const operations = [...plan.operations];
  let id = Math.max(...operations.map((operation) => operation.id));
  for (const pattern of ["handler:plain/go", "handler:thing/go", "handler:flow/run"]) {
    for (let count = random.between(1, 3); count > 0; count--) {
      const does = { inFlight: random.between(1, 4), ...(random.chance(0.3) && { concurrency: 2 }) };
      operations.push({ id: ++id, at: 2 + random.below(plan.healAt * 0.6), kind: "rule", pattern, does });
    }
    operations.push({ id: ++id, at: plan.healAt + 5_000, kind: "rule", pattern, does: { inFlight: 10_000 } });
  }
  return { ...plan, operations: operations.sort((a, b) => a.at - b.at || a.id - b.id) };
}
