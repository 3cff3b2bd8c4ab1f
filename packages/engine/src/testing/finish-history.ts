/** The final checks of a random history. */
import { assert } from "../assert.ts";
import type { World } from "./test-world.ts";

/**
 * Kills the invocations that are not queued, one by one. Asserts that every invocation that waits for a lock or a slot
 * eventually gets it, and that no rows are left over.
 */
export function finishHistory(world: World): void {
  world.restart();
  const patterns = [...world.tables.limitRules.keys()];
  const changes = patterns.map((pattern) => ({ pattern, rule: undefined, expectedVersion: -1 }));
  world.must({ kind: "change-limit-rules", changes });
  for (;;) {
    world.finishSlices();
    const live = [...world.tables.invocations.all()].filter(([, { status }]) => status !== "completed");
    if (live.length === 0) break;
    const [id] = live.find(([, { status }]) => status !== "queued" && status !== "ready") ?? [];
    assert(id !== undefined, `these never get their turn: ${live.map(([each]) => each).join(", ")}`);
    world.must({ kind: "kill", id });
  }
  assert([...world.tables.inbox.all()].length === 0, "an inbox is not empty");
  world.replayAll();
  world.checkStore();
}
