/** Measures how fast one-way sends are accepted, and how fast they are executed. */
import { until } from "@holdfast/testkit";

import type { Cell, CellContext } from "./cell.ts";
import { measureLoad } from "./measure-load.ts";
import type { Measurement } from "./measurement.ts";

const CONNECTIONS = 50;
const DRAIN_MS_MAX = 120_000;
const MS_PER_SECOND = 1_000;

export const sendCells: readonly Cell[] = [
  {
    scenario: "send",
    title: "one-way sends, until every handler has run",
    connections: CONNECTIONS,
    unit: "executions/s",
    better: "higher",
    measure: measureSends,
  },
];

async function measureSends(stage: CellContext): Promise<Measurement> {
  const running = await stage.running();
  const executed = async (): Promise<number> => (await running.control()).counts["note"] ?? 0;
  const before = await executed();
  const startedAt = performance.now();
  const { result, measurement } = await measureLoad(stage, {
    request: { method: "POST", path: "/bench/note/send" },
    connections: CONNECTIONS,
  });
  // Count all sends, including the warm-up, because the backlog does not distinguish them from measured sends.
  const expected = before + result.operationsInAll;
  const enough = async (): Promise<number | undefined> => {
    const now = await executed();
    return now >= expected ? now : undefined;
  };
  const done = await until(enough, "all sends to execute", { msMax: DRAIN_MS_MAX });
  const seconds = (performance.now() - startedAt) / MS_PER_SECOND;
  return {
    ...measurement,
    value: result.operationsInAll / seconds,
    extra: { acceptedPerSecond: measurement.value, executedMoreThanOnce: done - expected },
  };
}
