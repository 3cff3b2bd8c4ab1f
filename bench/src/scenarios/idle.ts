/** Measures a server's startup time, and its idle memory before and after the other scenarios. */
import { setTimeout as wait } from "node:timers/promises";

import type { RunningContender } from "../contenders/contender.ts";
import { usageOf } from "../machine/usage.ts";
import type { Cell, CellContext } from "./cell.ts";
import type { Measurement } from "./measurement.ts";

const MIB = 1024 * 1024;
const SETTLE_MS = 2_000;

export const idleCells: readonly Cell[] = [
  {
    scenario: "idle-memory",
    title: "resident memory of an idle server with registered handlers",
    connections: 0,
    unit: "MiB",
    better: "lower",
    roundsMax: 1,
    measure: measureMemory,
  },
  {
    scenario: "start-up",
    title: "time from server start on an empty data directory to the first response",
    connections: 0,
    unit: "ms",
    better: "lower",
    quickRoundsMax: 1,
    measure: measureStartUp,
  },
];

/** Measures the server that has handled all the earlier measurements. */
export const memoryAfterCells: readonly Cell[] = [
  {
    scenario: "memory-after",
    title: "resident memory of the server at the end of the benchmark",
    connections: 0,
    unit: "MiB",
    better: "lower",
    roundsMax: 1,
    measure: async (stage) => memoryOf(await stage.running()),
  },
];

async function measureMemory(stage: CellContext): Promise<Measurement> {
  return memoryOf(await stage.fresh());
}

async function memoryOf(running: RunningContender): Promise<Measurement> {
  await wait(SETTLE_MS);
  const server = usageOf(running.pids("server")).residentBytes;
  const handlers = usageOf(running.pids("handlers")).residentBytes;
  return { value: server / MIB, residentBytes: { server, handlers } };
}

async function measureStartUp(stage: CellContext): Promise<Measurement> {
  const running = await stage.fresh();
  const emptyMs = running.readyMs;
  await running.killServer();
  await running.restartServer();
  return { value: emptyMs, extra: { againMs: running.readyMs } };
}
