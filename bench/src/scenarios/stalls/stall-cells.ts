/** The `stall` scenarios, which measure how long a large workload delays other calls, at a tenth of its size and at full size. */
import { join } from "node:path";
import { fileURLToPath } from "node:url";

import { holdfastProcesses } from "../../contenders/holdfast.ts";
import { startHandlers } from "../../contenders/processes.ts";
import { mainThreadCpuMs, usageOf } from "../../machine/usage.ts";
import type { Cell, CellContext } from "../cell.ts";
import type { Measurement } from "../measurement.ts";
import { warmUp } from "../warm-up.ts";
import { StallClient } from "./stall-client.ts";
import { measureStalls, type Stalls } from "./stall-probe.ts";
import { WORKLOADS, type Workload } from "./workloads.ts";

const HANDLERS = fileURLToPath(new URL("../../handlers/holdfast-stalls.ts", import.meta.url));
const MIB = 1024 * 1024;

export const stallCells: readonly Cell[] = WORKLOADS.map((workload) => ({
  scenario: `stall-${workload.name}`,
  title: `longest stall during ${workload.title}`,
  group: "stall",
  connections: 0,
  unit: "ms",
  better: "lower",
  quickRoundsMax: 1,
  ignoresDuration: true,
  isOptIn: true,
  contenders: ["holdfast"],
  lacks: () => (process.platform === "linux" ? undefined : "measuring thread CPU time requires Linux"),
  measure: (stage) => measure(stage, workload),
}));

async function measure(stage: CellContext, workload: Workload): Promise<Measurement> {
  const size = (workload.size * stage.stallPercent) / 100;
  const tenth = await measureSize(stage, workload, size / 10);
  const { stallMs, ...details } = await measureSize(stage, workload, size);
  return {
    value: stallMs,
    extra: { size, tenthStallMs: tenth.stallMs, growth: stallMs / tenth.stallMs, ...details },
  };
}

/** Runs a workload on a new server. The workload has its own handler process, and the usual process serves the bystander. */
async function measureSize(
  stage: CellContext,
  workload: Workload,
  size: number,
): Promise<Stalls & { readonly residentMiB: number }> {
  await using stack = new AsyncDisposableStack();
  const running = stack.adopt(await stage.fresh(), (started) => started.stop());
  const { ingress, admin } = running;
  const [pid] = running.pids("server");
  if (admin === undefined || pid === undefined) throw new Error("the scenario requires a Holdfast server");
  const handlers = await startHandlers(
    { ...holdfastProcesses, handlers: HANDLERS },
    { ingressPort: ingress.port, adminPort: admin.port },
    join(stage.directory, "stall-handlers.log"),
  );
  stack.defer(async () => void (await handlers.child.stop()));
  const client = new StallClient(ingress, admin, handlers.controlPort);
  // Code that is not yet optimized stalls for longer, so the server gets only a short warm-up.
  await warmUp(running, { load: stage.load, quick: true });
  const stalls = await measureStalls(
    { call: () => client.call("/bench/empty"), threadCpuMs: () => mainThreadCpuMs(pid) },
    await workload.prepare(client, size),
  );
  return { ...stalls, residentMiB: usageOf([pid]).residentBytes / MIB };
}
