/**
 * Measures how much the console's overview and plots slow down calls when many invocations are stored or in flight. Also
 * measures the cost of incident detection.
 */
import { setTimeout as wait } from "node:timers/promises";

import type { RunningContender } from "../contenders/contender.ts";
import { usageOf } from "../machine/usage.ts";
import { median } from "../report/ratio.ts";
import type { Cell, Stage } from "./cell.ts";
import { measureLoad } from "./measure-load.ts";
import type { Measurement } from "./measurement.ts";
import { fill, QUICK_STORED, STORED } from "./stored.ts";
import { warmUp } from "./warm-up.ts";

const CONNECTIONS = 50;
const OPEN_SHARE = 0.1;
const TURNS = 4;
const WARM_UP_MS = 2_000;
/** A shorter polling interval than the console uses. */
const ASK_MS = 1_000;
/** `SETTLE_MS` is long enough for the last checkpoint to finish. `IDLE_MS` covers several incident checks. */
const SETTLE_MS = 15_000;
const IDLE_MS = 120_000;
const QUICK_MS = 1_000;

const call = { request: { method: "POST", path: "/bench/empty" }, expect: '"ok"' } as const;

/** Maps each figure name to a request path and its interval in seconds. The overview refreshes its counts every ten seconds. */
const PAGES: Readonly<Record<string, readonly [path: string, every: number]>> = {
  incidents: ["/incidents", 1],
  counts: [
    "/invocations/count?by=reason&status=scheduled,queued,ready,running,suspended,backing-off,paused",
    10,
  ],
  plots: ["/history?last=7d", 1],
};

export const pageCells: readonly Cell[] = [
  {
    scenario: "pages",
    title:
      "empty handler with a million stored and 100,000 in-flight invocations: throughput while the overview and charts are polled, relative to no polling",
    connections: CONNECTIONS,
    unit: "ratio",
    better: "higher",
    roundsMax: 1,
    isApart: true,
    lacks: (name) => (name === "holdfast" ? undefined : "this scenario measures Holdfast's console"),
    measure: (stage) => measurePages(stage, stage.stored ?? (stage.quick ? QUICK_STORED : STORED)),
  },
];

async function measurePages(stage: Stage, stored: number): Promise<Measurement> {
  const running = await stage.fresh();
  await running.killServer();
  await fill(stage, running.dataDirectory, stored);
  await running.restartServer();
  const open = 2 * Math.ceil((stored * OPEN_SHARE) / 2);
  // Both rounds use the same keys.
  for (let round = 0; round < 2; round++) await sendTroubled(stage, running, open / 2);
  await wait(stage.quick ? QUICK_MS : SETTLE_MS);
  const idleMs = stage.quick ? QUICK_MS : IDLE_MS;
  const before = usageOf(running.pids("server")).cpuMicros;
  await wait(idleMs);
  const idleCpuPercent = (100 * (usageOf(running.pids("server")).cpuMicros - before)) / (idleMs * 1_000);
  await warmUp(running, stage.load, WARM_UP_MS);

  const rates = { beside: [] as number[], alone: [] as number[] };
  const p99s = { beside: [] as number[], alone: [] as number[] };
  const times = new Map(Object.keys(PAGES).map((name) => [name, [] as number[]]));
  for (let turn = 0; turn < TURNS; turn++) {
    for (const name of turn % 2 === 0 ? (["beside", "alone"] as const) : (["alone", "beside"] as const)) {
      const over = new AbortController();
      const tagged = { ...stage, tag: `${stage.tag}${name}${turn}-` };
      const [{ measurement }] = await Promise.all([
        measureLoad(tagged, { ...call, connections: CONNECTIONS, running }).finally(() => over.abort()),
        name === "beside" ? askForPages(running, times, over.signal) : undefined,
      ]);
      rates[name].push(measurement.value);
      p99s[name].push(measurement.latency?.p99 ?? 0);
    }
  }
  return {
    value: median(rates.beside.map((rate, turn) => rate / (rates.alone[turn] ?? Number.NaN))),
    extra: {
      stored,
      open,
      perSecond: median(rates.beside),
      alonePerSecond: median(rates.alone),
      callsP99Ms: median(p99s.beside),
      aloneP99Ms: median(p99s.alone),
      ...Object.fromEntries([...times].map(([name, ms]) => [`${name}Ms`, median(ms)])),
      slowestPageMs: Math.max(...[...times.values()].flat()),
      idleCpuPercent,
    },
  };
}

async function sendTroubled(stage: Stage, running: RunningContender, keys: number): Promise<void> {
  await measureLoad(
    { ...stage, tag: "" },
    {
      running,
      request: { method: "POST", path: "/troubled/{key}/pay/send", body: '"{key}"' },
      connections: CONNECTIONS,
      pace: { kind: "closed", warmupMs: 0, durationMs: 0, operationsMin: 0, operationsExactly: keys },
    },
  );
}

async function askForPages(
  { admin }: RunningContender,
  times: ReadonlyMap<string, number[]>,
  over: AbortSignal,
): Promise<void> {
  if (admin === undefined) throw new Error("the contender has no admin API");
  for (let round = 0; !over.aborted; round++) {
    for (const [name, [path, every]] of Object.entries(PAGES)) {
      if (round % every !== 0) continue;
      const startedAt = performance.now();
      const response = await fetch(`http://${admin.host}:${admin.port}${path}`);
      const text = await response.text();
      times.get(name)?.push(performance.now() - startedAt);
      if (!response.ok || (name === "incidents" && !text.includes("troubled/pay")))
        throw new Error(`${path} returned ${response.status}: ${text}`);
    }
    await wait(ASK_MS, undefined, { signal: over }).catch(() => {});
  }
}
