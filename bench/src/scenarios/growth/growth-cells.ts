/** The `growth` scenarios, which compare the costs of an operation at a tenth of a workload's size and at its full size. */
import { join } from "node:path";

import { postgresPrograms } from "@holdfast/testkit";

import { NO_POSTGRES } from "../../contenders/holdfast-clusters.ts";
import { exactly } from "../../load/plan.ts";
import type { Cell, CellContext } from "../cell.ts";
import { latencyOf, measureLoad } from "../measure-load.ts";
import type { Measurement } from "../measurement.ts";
import { CostMeter } from "./cost-meter.ts";
import { measureFanOut } from "./fetch-fan-out.ts";
import { fillObject, readsOfAllEntries, updatesOfOneEntry, type StateCalls } from "./large-state.ts";
import { runPollingLoop } from "./polling-loop.ts";
import { CHECKPOINT_ENTRIES, measureSharedLog } from "./shared-log.ts";

/** The costs at one size, by name. `bytes` is the scenario's result. */
type Costs = Readonly<Record<string, number>> & { readonly bytes: number };

interface Workload extends Pick<Cell, "scenario" | "title" | "roundsMax" | "contenders" | "lacks"> {
  readonly size: number;
  measure(stage: CellContext, size: number): Promise<Costs>;
}

/** The first wake-ups coincide with the checkpoint of the earlier steps. The others span three checkpoint intervals. */
const WAKE_UPS = { discarded: 2, measured: 5 };
const QUICK_WAKE_UPS = { discarded: 0, measured: 1 };

const WORKLOADS: readonly Workload[] = [
  {
    scenario: "growth-state-update",
    title: "bytes that the handlers receive per update of one of 10,000 state entries",
    size: 10_000,
    measure: (stage, entries) => measureState(stage, entries, updatesOfOneEntry),
  },
  {
    scenario: "growth-state-read",
    title: "bytes that the handlers receive per call that reads all of 10,000 state entries",
    size: 10_000,
    measure: (stage, entries) => measureState(stage, entries, readsOfAllEntries),
  },
  {
    scenario: "growth-polling",
    title: "bytes that the handlers receive per wake-up of a polling loop after 10,000 steps",
    size: 10_000,
    roundsMax: 1,
    measure: measurePolling,
  },
  {
    scenario: "growth-fetch-fan-out",
    title: "bytes that a request-response caller receives per call of a staggered fan-out of 1,000",
    size: 1_000,
    roundsMax: 1,
    measure: async (stage, calls) => measureFanOut(await stage.fresh(), stage.directory, calls),
  },
  {
    scenario: "growth-shared-log",
    title: "bytes that PostgreSQL writes per step with 200 MB stored, at a tenth of the checkpoint trigger",
    size: 200_000_000,
    roundsMax: 1,
    contenders: ["holdfast"],
    lacks: () => (postgresPrograms() === undefined ? NO_POSTGRES : undefined),
    measure: ({ directory, tag, quick }, storedBytes) =>
      measureSharedLog({
        directory: join(directory, `${tag}${storedBytes}`),
        storedBytes,
        checkpointEntries: quick ? CHECKPOINT_ENTRIES / 10 : CHECKPOINT_ENTRIES,
      }),
  },
];

export const growthCells: readonly Cell[] = WORKLOADS.map((workload) => ({
  contenders: ["holdfast", "restate"],
  ...workload,
  group: "growth",
  connections: 0,
  unit: "bytes",
  better: "lower",
  quickRoundsMax: 1,
  ignoresDuration: true,
  isOptIn: true,
  lacks: (name, quick) =>
    process.platform === "linux" ? workload.lacks?.(name, quick) : "measuring CPU time requires Linux",
  measure: (stage) => measureBothSizes(stage, workload),
}));

async function measureBothSizes(stage: CellContext, workload: Workload): Promise<Measurement> {
  const size = stage.quick ? workload.size / 10 : workload.size;
  const tenth = await workload.measure(stage, size / 10);
  const full = await workload.measure(stage, size);
  const extra: Record<string, number> = { size };
  for (const [name, cost] of Object.entries(full)) {
    const atTenth = tenth[name] ?? Number.NaN;
    Object.assign(extra, { [`${name}AtTenth`]: atTenth, [name]: cost, [`${name}Growth`]: cost / atTenth });
  }
  return { value: full.bytes, extra };
}

async function measureState(
  stage: CellContext,
  entries: number,
  callsOf: (key: string, entries: number) => StateCalls,
): Promise<Costs> {
  const running = await stage.running();
  const key = `${stage.tag}${entries}`;
  const calls = { ...callsOf(key, entries), connections: 1 };
  await fillObject(running, key, entries);
  // An engine may load the state once.
  await measureLoad(stage, { ...calls, pace: exactly(1) });
  // A call can take seconds, so the meter covers all calls. The measurement phase would start and end during a call.
  const meter = new CostMeter(running);
  await meter.start();
  const { result } = await measureLoad(stage, calls);
  await meter.stop();
  return { ...meter.perOperation(result.operationsInAll), latencyMs: latencyOf(result).p50 };
}

async function measurePolling(stage: CellContext, steps: number): Promise<Costs> {
  const running = await stage.running();
  const wakeUps = stage.quick ? QUICK_WAKE_UPS : WAKE_UPS;
  const meter = new CostMeter(running);
  const options = { key: `${stage.tag}${steps}`, directory: stage.directory, steps, ...wakeUps };
  await runPollingLoop(running, options, meter);
  return meter.perOperation(wakeUps.measured);
}
