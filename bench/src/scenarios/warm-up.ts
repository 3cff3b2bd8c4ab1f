import type { RunningContender } from "../contenders/contender.ts";
import { exactly } from "../load/plan.ts";
import type { CellContext } from "./cell.ts";
import { workloadOf } from "./load-cells.ts";

const CONNECTIONS = 50;
/** V8 still compiles Holdfast's code after 14,000 workflows, however long they take. */
const WORKFLOWS = 25_000;
const QUICK_WORKFLOWS = 500;
const BATCH_WORKFLOWS = 500;
/** The slowest contender would need a quarter of an hour. */
const WARM_UP_MS_MAX = 60_000;

/** Warms up a contender with ten-step workflows, which exercise nearly all of the code that is measured later. */
export async function warmUp(
  running: RunningContender,
  { load, quick }: Pick<CellContext, "load" | "quick">,
): Promise<void> {
  const deadline = performance.now() + WARM_UP_MS_MAX;
  const workflows = quick ? QUICK_WORKFLOWS : WORKFLOWS;
  for (let done = 0; done < workflows && performance.now() < deadline; done += BATCH_WORKFLOWS)
    await load.run({
      target: running.ingress,
      ...workloadOf("steps-10"),
      connections: CONNECTIONS,
      keySuffix: `-warm-up-${done}`,
      pace: exactly(BATCH_WORKFLOWS),
    });
}
