/** Extends the histories of `rates-history.ts` with in-flight limits, and with the counts that the server would propose. */
import { pendingInFlightCounts } from "../rules/limits/limit-buckets.ts";
import type { Draws, HistoryTheme } from "./history-theme.ts";
import { ratesHistory } from "./rates-history.ts";
import type { World } from "./test-world.ts";

export const inFlightHistory: HistoryTheme = {
  step(world, draws) {
    if (!world.tables.limits.hasInFlight || draws.below(10) === 9) setInFlightLimit(world, draws);
    if (draws.below(2) === 0) finishInFlightCounts(world);
    ratesHistory.step(world, draws);
  },
  end(world) {
    finishInFlightCounts(world);
    world.fireDue();
  },
};

function setInFlightLimit(world: World, draws: Draws): void {
  const pattern = draws.oneOf(["handler:mail/send", "handler:cart/add"]);
  const limits = { inFlight: draws.oneOf([1, 2, 4]), concurrency: draws.oneOf([undefined, undefined, 1, 0]) };
  const running = [...world.tables.invocations.all()].flatMap(([id, { status }]) =>
    status === "running" ? [id] : [],
  );
  const rule = { ...limits, description: "", disabled: false };
  draws.apply({
    kind: "change-limit-rules",
    changes: [{ pattern, rule, expectedVersion: -1, running: running.sort() }],
  });
}

export function finishInFlightCounts(world: World): void {
  const { tables } = world;
  if (pendingInFlightCounts(tables).length === 0) return;
  const ids = [...tables.invocations.all()].map(([id]) => id).sort();
  world.must({ kind: "count-in-flight", ids, finishedVersion: tables.limits.version });
}
