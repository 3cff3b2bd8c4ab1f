/** Measures latency under open-loop load at half of the contender's peak throughput. */
import type { RequestShape } from "../http/request-template.ts";
import type { Cell, CellContext } from "./cell.ts";
import { measureLoad } from "./measure-load.ts";
import type { Measurement } from "./measurement.ts";

const CONNECTIONS = 256;
const PEAK_CONNECTIONS = [50, 200];
const SHARE_OF_PEAK = 0.5;
const DURATION_MS = 5_000;
const QUICK_DURATION_MS = 4_000;
const WARMUP_MS = 1_000;

interface OpenLoopScenario {
  readonly name: string;
  readonly title: string;
  /** The scenario that provides the peak throughput. */
  readonly peakOf: string;
  readonly request: RequestShape;
  readonly expect: string;
}

const SCENARIOS: readonly OpenLoopScenario[] = [
  {
    name: "open-empty",
    title: "empty handler at half of the peak rate, p99",
    peakOf: "empty",
    request: { method: "POST", path: "/bench/empty" },
    expect: '"ok"',
  },
  {
    name: "open-steps-10",
    title: "workflow of 10 durable steps at half of the peak rate, p99",
    peakOf: "steps-10",
    request: { method: "POST", path: "/flow/{key}/run", body: "10" },
    expect: "55",
  },
];

export const openLoopCells: readonly Cell[] = SCENARIOS.map((scenario) => ({
  scenario: scenario.name,
  title: scenario.title,
  connections: CONNECTIONS,
  unit: "ms, p99",
  better: "lower",
  quickRoundsMax: 1,
  measure: (stage) => measureOpenLoop(stage, scenario),
}));

async function measureOpenLoop(stage: CellContext, scenario: OpenLoopScenario): Promise<Measurement> {
  const perSecond = Math.max(1, (await peakOf(stage, scenario)) * SHARE_OF_PEAK);
  const { measurement } = await measureLoad(stage, {
    request: scenario.request,
    expect: scenario.expect,
    connections: CONNECTIONS,
    pace: {
      kind: "open",
      perSecond,
      warmupMs: WARMUP_MS,
      durationMs: stage.quick ? QUICK_DURATION_MS : DURATION_MS,
    },
  });
  return { ...measurement, value: measurement.latency?.p99 ?? 0, extra: { perSecond } };
}

/** Returns the peak throughput from an earlier cell, or measures it now if that cell was not run. */
async function peakOf(stage: CellContext, scenario: OpenLoopScenario): Promise<number> {
  const known = PEAK_CONNECTIONS.map(
    (connections) => stage.figuresOf(scenario.peakOf, connections)?.median ?? 0,
  );
  const peak = Math.max(...known);
  if (peak > 0) return peak;
  const { measurement } = await measureLoad(
    { ...stage, tag: `${stage.tag}peak-` },
    { request: scenario.request, expect: scenario.expect, connections: Math.max(...PEAK_CONNECTIONS) },
  );
  return measurement.value;
}
