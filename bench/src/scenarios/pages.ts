/**
 * Measures how much the console's pages slow down calls when many invocations are stored or in flight. Also
 * measures the cost of incident detection.
 */
import { setTimeout as wait } from "node:timers/promises";

import type { RunningContender } from "../contenders/contender.ts";
import { exactly } from "../load/plan.ts";
import { usageOf } from "../machine/usage.ts";
import { median } from "../report/ratio.ts";
import type { Cell, CellContext } from "./cell.ts";
import { measureLoad } from "./measure-load.ts";
import type { Measurement } from "./measurement.ts";
import { post } from "./post.ts";
import { fillStore, QUICK_STORED_COUNT, STORED_COUNT } from "./stored.ts";
import { warmUp } from "./warm-up.ts";

const CONNECTIONS = 50;
const OPEN_SHARE = 0.1;
/** The number of callees in the polled call tree. */
const FAN_OUT = 5_000;
const TURNS = 4;
/** A shorter polling interval than the console uses. */
const ASK_MS = 1_000;
/** `SETTLE_MS` is long enough for the last checkpoint to finish. `IDLE_MS` covers several incident checks. */
const SETTLE_MS = 15_000;
const IDLE_MS = 120_000;
const QUICK_MS = 1_000;

const KINDS = "calls,failed,retries,duration,backlog";

const call = { request: { method: "POST", path: "/bench/empty" }, expect: '"ok"' } as const;

/** Maps each figure name to a request path, its interval in seconds, and a string that the response must contain. */
type Pages = Readonly<Record<string, readonly [path: string, every: number, expected: string]>>;

/** The overview refreshes its counts every ten seconds, and the navigation every five. */
function pagesOf(incident: string, fanOut: string): Pages {
  return {
    incidents: ["/incidents", 1, "troubled/pay"],
    counts: [
      "/invocations/count?by=reason&status=scheduled,queued,ready,running,suspended,backing-off,paused",
      10,
      '"items"',
    ],
    charts: [`/history?last=7d&by=server&points=100&kinds=${KINDS}`, 1, '"series"'],
    sparklines: [`/history?last=1h&by=service&points=32&kinds=${KINDS}`, 1, '"series"'],
    navigation: ["/counts", 5, '"inFlight"'],
    // The first string is a prefix of most tags. The second matches nothing, so no limit on results ends the search early.
    search: ["/search?q=c", 2, '"tag"'],
    searchMiss: ["/search?q=nothing-like-this", 2, '"isUnconfirmed"'],
    tree: [`/invocations/${fanOut}/tree`, 1, '"moreChildren"'],
    incident: [`/incidents/${incident}`, 1, '"timeline"'],
  };
}

export const pageCells: readonly Cell[] = [
  {
    scenario: "pages",
    title:
      "empty handler with a million stored and 100,000 in-flight invocations: throughput while the overview and charts are polled, relative to no polling",
    connections: CONNECTIONS,
    unit: "ratio",
    better: "higher",
    roundsMax: 1,
    isOptIn: true,
    lacks: (name) => (name === "holdfast" ? undefined : "this scenario measures Holdfast's console"),
    measure: (stage) =>
      measurePages(stage, stage.stored ?? (stage.quick ? QUICK_STORED_COUNT : STORED_COUNT)),
  },
];

async function measurePages(stage: CellContext, stored: number): Promise<Measurement> {
  const running = await stage.fresh();
  await running.killServer();
  await fillStore(stage, running.dataDirectory, stored);
  await running.restartServer();
  const open = 2 * Math.ceil((stored * OPEN_SHARE) / 2);
  // Both rounds use the same keys.
  for (let round = 0; round < 2; round++) await sendTroubled(stage, running, open / 2);
  const sent = await post(running, "/bench/park/send", String(FAN_OUT));
  await wait(stage.quick ? QUICK_MS : SETTLE_MS);
  const idleMs = stage.quick ? QUICK_MS : IDLE_MS;
  const before = usageOf(running.pids("server")).cpuMicros;
  await wait(idleMs);
  const idleCpuPercent = (100 * (usageOf(running.pids("server")).cpuMicros - before)) / (idleMs * 1_000);
  await warmUp(running, stage);
  const { invocationId } = JSON.parse(sent) as { invocationId: string };
  const pages = pagesOf(await troubledIncident(running), invocationId);

  const rates = { beside: [] as number[], alone: [] as number[] };
  const p99s = { beside: [] as number[], alone: [] as number[] };
  const times = new Map(Object.keys(pages).map((name) => [name, [] as number[]]));
  for (let turn = 0; turn < TURNS; turn++) {
    for (const name of turn % 2 === 0 ? (["beside", "alone"] as const) : (["alone", "beside"] as const)) {
      const over = new AbortController();
      const tagged = { ...stage, tag: `${stage.tag}${name}${turn}-` };
      const [{ measurement }] = await Promise.all([
        measureLoad(tagged, { ...call, connections: CONNECTIONS, running }).finally(() => over.abort()),
        name === "beside" ? requestPages(running, pages, times, over.signal) : undefined,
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

async function sendTroubled(stage: CellContext, running: RunningContender, keys: number): Promise<void> {
  await measureLoad(
    { ...stage, tag: "" },
    {
      running,
      request: { method: "POST", path: "/troubled/{key}/pay/send", body: '"{key}"' },
      connections: CONNECTIONS,
      pace: exactly(keys),
    },
  );
}

async function troubledIncident(running: RunningContender): Promise<string> {
  const report = await getPage(running, "/incidents", "troubled/pay");
  const { open } = JSON.parse(report) as { open: ReadonlyArray<{ id: string; service?: string }> };
  const incident = open.find(({ service }) => service === "troubled");
  if (incident === undefined) throw new Error(`the failing calls have no incident: ${report}`);
  return incident.id;
}

async function requestPages(
  running: RunningContender,
  pages: Pages,
  times: ReadonlyMap<string, number[]>,
  over: AbortSignal,
): Promise<void> {
  for (let round = 0; !over.aborted; round++) {
    for (const [name, [path, every, expected]] of Object.entries(pages)) {
      if (round % every !== 0) continue;
      const startedAt = performance.now();
      await getPage(running, path, expected);
      times.get(name)?.push(performance.now() - startedAt);
    }
    await wait(ASK_MS, undefined, { signal: over }).catch(() => {});
  }
}

async function getPage({ admin }: RunningContender, path: string, expected: string): Promise<string> {
  if (admin === undefined) throw new Error("the contender has no admin API");
  const response = await fetch(`http://${admin.host}:${admin.port}${path}`);
  const text = await response.text();
  if (!response.ok || !text.includes(expected))
    throw new Error(`${path} returned ${response.status}: ${text}`);
  return text;
}
