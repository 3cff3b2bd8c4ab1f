/** Measures how the cost of a keyed workflow grows with the number of retained workflows. */
import type { SetupResult } from "./alternating-rounds.ts";
import { costsPerOperation, type Setup, type Workload } from "./setup.ts";

/** The larger store has this many times as many workflows. */
export const GROWTH_FACTOR = 10;

const ONE_STEP: Workload = { request: { method: "POST", path: "/flow/{key}/run", body: "1" }, expect: "1" };

/** Fills an empty store. Returns the results of the first and of the last `workflows` workflows. */
export async function measureGrowth(setup: Setup, workflows: number): Promise<readonly SetupResult[]> {
  const measure = async (): Promise<SetupResult> => {
    await setup.settle();
    const before = setup.costs();
    const rate = await setup.run(ONE_STEP, workflows);
    await setup.settle();
    return { costs: costsPerOperation(before, setup.costs(), workflows), rates: [rate] };
  };
  const small = await measure();
  await setup.run(ONE_STEP, (GROWTH_FACTOR - 2) * workflows);
  return [small, await measure()];
}
