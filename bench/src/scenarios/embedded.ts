/** Measures the embedded engine with on-disk storage, running 200 concurrent workflows of 10 steps each. */
import { mkdirSync } from "node:fs";
import { join } from "node:path";

import { Child } from "@holdfast/testkit";

import type { EmbeddedReport } from "../contenders/contender.ts";
import type { Cell, CellContext } from "./cell.ts";
import type { Measurement } from "./measurement.ts";

const CONCURRENCY = 200;
const MS_PER_SECOND = 1_000;

export const embeddedCells: readonly Cell[] = [
  {
    scenario: "embedded",
    title: "200 concurrent workflows of 10 steps, with the engine and handlers in one process",
    connections: CONCURRENCY,
    unit: "steps/s",
    better: "higher",
    measure: measureEmbedded,
  },
];

async function measureEmbedded(stage: CellContext): Promise<Measurement> {
  const { contender, directory, warmupMs, durationMs } = stage;
  if (contender.embedded === undefined) throw new Error(`${contender.name} has no embedded mode`);
  const place = join(directory, `${stage.tag}embedded`);
  mkdirSync(place);
  const program = await contender.embedded(place);
  try {
    const child = new Child({
      command: program.command,
      args: [...program.args, String(warmupMs), String(durationMs)],
      logFile: join(place, "program.log"),
      hasChannel: true,
    });
    try {
      const { steps, elapsedMs, cpuMicros } = await child.message<EmbeddedReport>();
      return {
        value: (steps / elapsedMs) * MS_PER_SECOND,
        operations: steps,
        cpuMicrosPerOp: { server: cpuMicros / steps, handlers: 0 },
      };
    } finally {
      await child.stop();
    }
  } finally {
    await program.stop();
  }
}
