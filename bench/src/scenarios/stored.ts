/**
 * Checks whether a store with many completed invocations is slower. Alternates small calls between a full store and an empty
 * one, and times admin API list queries under load.
 */
import { join } from "node:path";
import { fileURLToPath } from "node:url";

import { Child } from "@holdfast/testkit";

import type { RunningContender } from "../contenders/contender.ts";
import { directoryBytes } from "../machine/directory-bytes.ts";
import { usageOf } from "../machine/usage.ts";
import { median } from "../report/ratio.ts";
import type { Cell, CellContext } from "./cell.ts";
import { measureLoad } from "./measure-load.ts";
import type { Measurement } from "./measurement.ts";
import { warmUp } from "./warm-up.ts";

const FILL = fileURLToPath(new URL("../handlers/holdfast-fill.ts", import.meta.url));
export const STORED_COUNT = 1_000_000;
export const QUICK_STORED_COUNT = 20_000;
const CONNECTIONS = 50;
const PAGE = 50;
const TURNS = 4;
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

/** Maps each figure name to the query string of a list request. */
const LISTS: Readonly<Record<string, string>> = {
  newest: "",
  longest: "sort=duration",
  byStatus: "status=completed",
  byService: "service=mails&status=completed",
  byResult: "result=failure",
};

/** The queries by tag, which are not indexed. Customer "c0" has 100 orders, some or all of which have failed. */
const BY_TAG: Readonly<Record<string, (running: RunningContender) => Promise<number>>> = {
  byTag: (running) => timeOfList(running, "tags=customer=c0"),
  countOfTag: (running) => timeOfGroups(running, "count?tags=customer=c0"),
  countByTag: (running) => timeOfGroups(running, "count?by=tag:customer"),
  failuresOfTag: (running) => timeOfGroups(running, "failures?tags=customer=c0"),
  failuresByTag: (running) => timeOfGroups(running, "failures"),
};

export const storedCells: readonly Cell[] = [
  {
    scenario: "stored",
    title:
      "empty handler: throughput with a million completed invocations in the store, relative to an empty store",
    connections: CONNECTIONS,
    unit: "ratio",
    better: "higher",
    roundsMax: 1,
    lacks: (name) => (name === "holdfast" ? undefined : "filling its store would take hours"),
    measure: (stage) =>
      measureStored(stage, stage.stored ?? (stage.quick ? QUICK_STORED_COUNT : STORED_COUNT)),
  },
];

async function measureStored(stage: CellContext, stored: number): Promise<Measurement> {
  const full = await stage.fresh();
  await full.killServer();
  const bytesBefore = directoryBytes(full.dataDirectory);
  const fillMs = await fillStore(stage, full.dataDirectory, stored);
  const bytes = directoryBytes(full.dataDirectory) - bytesBefore;
  await full.restartServer();
  const empty = await stage.fresh();
  for (const running of [full, empty]) await warmUp(running, stage);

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
  const background = { running: full, perSecond: perSecond * SHARE_OF_PEAK };
  const lists = await measureQueries(
    stage,
    { ...background, tag: "lists-" },
    Object.entries(LISTS).map(([name, query]) => [name, () => timeOfList(full, query)]),
  );
  const tags = await measureQueries(
    stage,
    { ...background, tag: "tags-" },
    Object.entries(BY_TAG).map(([name, ask]) => [name, () => ask(full)]),
  );
  return {
    value: median(rates.full.map((rate, turn) => rate / (rates.empty[turn] ?? Number.NaN))),
    extra: {
      stored,
      perSecond,
      emptyPerSecond: median(rates.empty),
      ...lists.medians,
      slowestListMs: lists.slowestMs,
      callsP99Ms: lists.callsP99Ms,
      ...tags.medians,
      callsBesideTagsP99Ms: tags.callsP99Ms,
      residentMiB: usageOf(full.pids("server")).residentBytes / MIB,
      readyMs: full.readyMs,
      bytesOnDiskEach: bytes / stored,
      filledPerSecond: (stored / fillMs) * MS_PER_SECOND,
    },
  };
}

export async function fillStore(
  { directory, tag }: CellContext,
  dataDirectory: string,
  stored: number,
): Promise<number> {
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

interface BackgroundLoad {
  readonly running: RunningContender;
  readonly perSecond: number;
  readonly tag: string;
}

interface QueryTimes {
  readonly medians: Readonly<Record<string, number>>;
  readonly slowestMs: number;
  readonly callsP99Ms: number;
}

/** Runs the queries while calls arrive at the given rate. Returns the median time of each query and the overall maximum. */
async function measureQueries(
  stage: CellContext,
  { running, perSecond, tag }: BackgroundLoad,
  queries: ReadonlyArray<readonly [name: string, time: () => Promise<number>]>,
): Promise<QueryTimes> {
  let isOver = false;
  const durationMs = stage.quick ? QUICK_LISTS_MS : LISTS_MS;
  const calls = measureLoad(
    { ...stage, tag: stage.tag + tag },
    {
      ...call,
      connections: CONNECTIONS,
      running,
      pace: { kind: "open", perSecond, warmupMs: 0, durationMs },
    },
  ).finally(() => {
    isOver = true;
  });
  const times = new Map(queries.map(([name]) => [name, [] as number[]]));
  const ask = async (): Promise<void> => {
    do {
      for (const [name, time] of queries) times.get(name)?.push(await time());
    } while (!isOver);
  };
  const [{ measurement }] = await Promise.all([calls, ask()]);
  return {
    medians: Object.fromEntries([...times].map(([name, ms]) => [`${name}Ms`, median(ms)])),
    slowestMs: Math.max(...[...times.values()].flat()),
    callsP99Ms: measurement.latency?.p99 ?? 0,
  };
}

/** Times fetching `PAGE` invocations. This may take several requests, because a short page can still have a next page. */
async function timeOfList(running: RunningContender, query: string): Promise<number> {
  const startedAt = performance.now();
  let found = 0;
  for (let cursor = ""; found < PAGE;) {
    const { items, nextCursor } = await pageOf(running, `?limit=${PAGE - found}&${query}${cursor}`);
    found += items.length;
    if (nextCursor === undefined) break;
    cursor = `&cursor=${encodeURIComponent(nextCursor)}`;
  }
  if (found < PAGE) throw new Error(`the list contains only ${found} invocations: ${query}`);
  return performance.now() - startedAt;
}

async function timeOfGroups(running: RunningContender, path: string): Promise<number> {
  const startedAt = performance.now();
  if ((await pageOf(running, `/${path}`)).items.length === 0) throw new Error(`${path} returned no results`);
  return performance.now() - startedAt;
}

async function pageOf({ admin }: RunningContender, rest: string): Promise<ListPage> {
  if (admin === undefined) throw new Error("the contender has no admin API");
  const response = await fetch(`http://${admin.host}:${admin.port}/invocations${rest}`);
  if (!response.ok) throw new Error(`${rest} returned ${response.status}: ${await response.text()}`);
  return (await response.json()) as ListPage;
}
