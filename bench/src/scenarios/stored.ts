/**
 * Does a store with very many completed invocations slow down? Small calls on it and on an empty one, in turns, and lists
 * over the admin API while calls run.
 */
import { join } from "node:path";
import { fileURLToPath } from "node:url";

import { Child } from "@holdfast/testkit";

import type { RunningContender } from "../contenders/contender.ts";
import { directoryBytes } from "../machine/directory-bytes.ts";
import { usageOf } from "../machine/usage.ts";
import { median } from "../report/ratio.ts";
import type { Cell, Stage } from "./cell.ts";
import { measureLoad } from "./measure-load.ts";
import type { Measurement } from "./measurement.ts";
import { warmUp } from "./warm-up.ts";

const FILL = fileURLToPath(new URL("../handlers/holdfast-fill.ts", import.meta.url));
const STORED = 1_000_000;
const QUICK_STORED = 20_000;
const CONNECTIONS = 50;
const PAGE = 50;
const TURNS = 4;
const WARM_UP_MS = 2_000;
const LISTS_MS = 5_000;
const QUICK_LISTS_MS = 1_000;
const SHARE_OF_PEAK = 0.5;
const MIB = 1024 * 1024;
const MS_PER_SECOND = 1_000;

const call = { request: { method: "POST", path: "/bench/empty" }, expect: '"ok"' } as const;

interface ListPage {
  readonly items: readonly unknown[];
  readonly nextCursor?: string;
}

/** By the name of its figure, what is asked for. */
const LISTS: Readonly<Record<string, string>> = {
  newest: "",
  longest: "sort=duration",
  byStatus: "status=completed",
  byService: "service=mails&status=completed",
  byResult: "result=failure",
};

export const storedCells: readonly Cell[] = [
  {
    scenario: "stored",
    title: "empty handler with a million completed invocations in the store, as a share of the rate without",
    connections: CONNECTIONS,
    unit: "ratio",
    better: "higher",
    roundsMax: 1,
    lacks: (name) => (name === "holdfast" ? undefined : "filling its store would take hours"),
    measure: (stage) => measureStored(stage, stage.stored ?? (stage.quick ? QUICK_STORED : STORED)),
  },
];

async function measureStored(stage: Stage, stored: number): Promise<Measurement> {
  const full = await stage.fresh();
  await full.killServer();
  const bytesBefore = directoryBytes(full.dataDirectory);
  const fillMs = await fill(stage, full.dataDirectory, stored);
  const bytes = directoryBytes(full.dataDirectory) - bytesBefore;
  await full.restartServer();
  const empty = await stage.fresh();
  for (const running of [full, empty]) await warmUp(running, stage.load, WARM_UP_MS);

  const rates = { full: [] as number[], empty: [] as number[] };
  for (let turn = 0; turn < TURNS; turn++) {
    const order = turn % 2 === 0 ? (["full", "empty"] as const) : (["empty", "full"] as const);
    for (const name of order) {
      const running = name === "full" ? full : empty;
      const tagged = { ...stage, tag: `${stage.tag}${name}${turn}-` };
      const { measurement } = await measureLoad(tagged, { ...call, connections: CONNECTIONS, running });
      rates[name].push(measurement.value);
    }
  }
  const perSecond = median(rates.full);
  const lists = await measureLists(stage, full, perSecond * SHARE_OF_PEAK);
  return {
    value: median(rates.full.map((rate, turn) => rate / (rates.empty[turn] ?? Number.NaN))),
    extra: {
      stored,
      perSecond,
      emptyPerSecond: median(rates.empty),
      ...lists,
      residentMiB: usageOf(full.pids("server")).residentBytes / MIB,
      readyMs: full.readyMs,
      bytesOnDiskEach: bytes / stored,
      filledPerSecond: (stored / fillMs) * MS_PER_SECOND,
    },
  };
}

async function fill({ directory, tag }: Stage, dataDirectory: string, stored: number): Promise<number> {
  const startedAt = performance.now();
  await using program = new Child({
    command: process.execPath,
    args: [FILL, dataDirectory, String(stored)],
    logFile: join(directory, `${tag}fill.log`),
    hasChannel: true,
  });
  await program.message();
  await program.exited;
  return performance.now() - startedAt;
}

/** The median time of each list, and the longest of all, while calls come at this rate. */
async function measureLists(
  stage: Stage,
  running: RunningContender,
  perSecond: number,
): Promise<Readonly<Record<string, number>>> {
  let isOver = false;
  const durationMs = stage.quick ? QUICK_LISTS_MS : LISTS_MS;
  const calls = measureLoad(
    { ...stage, tag: `${stage.tag}lists-` },
    {
      ...call,
      connections: CONNECTIONS,
      running,
      pace: { kind: "open", perSecond, warmupMs: 0, durationMs },
    },
  ).finally(() => {
    isOver = true;
  });
  const times = new Map(Object.keys(LISTS).map((name) => [name, [] as number[]]));
  const ask = async (): Promise<void> => {
    do {
      for (const [name, query] of Object.entries(LISTS))
        times.get(name)?.push(await timeOfList(running, query));
    } while (!isOver);
  };
  const [{ measurement }] = await Promise.all([calls, ask()]);
  return {
    ...Object.fromEntries([...times].map(([name, ms]) => [`${name}Ms`, median(ms)])),
    slowestListMs: Math.max(...[...times.values()].flat()),
    callsP99Ms: measurement.latency?.p99 ?? 0,
  };
}

/** Until there are as many as wanted: a page may be shorter, and still have a next one. */
async function timeOfList({ admin }: RunningContender, query: string): Promise<number> {
  if (admin === undefined) throw new Error("it has no admin API");
  const startedAt = performance.now();
  let found = 0;
  for (let cursor = ""; found < PAGE;) {
    const address = `http://${admin.host}:${admin.port}/invocations?limit=${PAGE - found}&${query}${cursor}`;
    const response = await fetch(address);
    if (!response.ok) throw new Error(`a list answered ${response.status}: ${await response.text()}`);
    const { items, nextCursor } = (await response.json()) as ListPage;
    found += items.length;
    if (nextCursor === undefined) break;
    cursor = `&cursor=${encodeURIComponent(nextCursor)}`;
  }
  if (found < PAGE) throw new Error(`a list has ${found} invocations: ${query}`);
  return performance.now() - startedAt;
}
