// Measures how a server scales with its number of partitions. docs/internals/benchmarks.md describes the method.
//
//   node bench/src/partitions/scaling.ts [--only capped|cpu|calls] [--rounds 3] [--seconds 10]

import { execFileSync } from "node:child_process";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";

import { evenLayout, partitionOfPlace } from "@holdfast/server/internals";
import { Child, EngineProcess, TemporaryDirectory } from "@holdfast/testkit";

import { LoadGenerator } from "../load/load-generator.ts";
import { usageOf } from "../machine/usage.ts";
import { capCpu } from "./cpu-cap.ts";

const BUILD = fileURLToPath(new URL("../../../tools/package/library.mjs", import.meta.url));
const HANDLERS = fileURLToPath(new URL("handlers.ts", import.meta.url));
const CONNECTIONS_PER_PARTITION = 50;
/** The compiler has optimized the hot paths after about this many workflows. */
const WARM_UP_PER_PARTITION = 12_000;
const CAP_CORES = 0.25;
const CALLS = 20;

const { values } = parseArgs({
  options: {
    only: { type: "string" },
    rounds: { type: "string", default: "3" },
    seconds: { type: "string", default: "10" },
  },
});
const [rounds, durationMs] = [Number(values.rounds), Number(values.seconds) * 1_000];

execFileSync(process.execPath, [BUILD], { stdio: ["ignore", "ignore", "inherit"] });
await using opened = new AsyncDisposableStack();
const directory = opened.use(new TemporaryDirectory());
const handlers = opened.use(new Child({ command: process.execPath, args: [HANDLERS] }));
const [, handlersUrl = ""] = await handlers.says(/serving (\S+)/);
const generator = opened.adopt(new LoadGenerator(directory.path), (each) => each.stop());
let names = 0;

type Sample = { readonly perSecond: number; readonly cpuMicros: number };

const MEASUREMENTS: Readonly<Record<string, () => Promise<void>>> = {
  capped: () => compareWorkflows(4, true),
  cpu: () => compareWorkflows(8, false),
  calls: compareCalls,
};
for (const [name, measure] of Object.entries(MEASUREMENTS))
  if (name === (values.only ?? name)) await measure();

async function start(count: number): Promise<EngineProcess> {
  const data = directory.file(`data-${names++}`);
  const server = await EngineProcess.start({ data, settings: { "partitions.count": count } });
  await server.register(handlersUrl);
  return server;
}

/** Runs ten-step workflows with distinct keys. The server's CPU time includes the supervisor and all forwarding. */
async function runWorkflows(server: EngineProcess, operationsExactly?: number): Promise<Sample> {
  const { hostname: host, port } = new URL(server.ingressUrl);
  let cpuMicros = 0;
  const { operations, elapsedMs } = await generator.run(
    {
      target: { host, port: Number(port) },
      request: { method: "POST", path: "/flow/{key}/run", body: "10" },
      expect: "55",
      connections: CONNECTIONS_PER_PARTITION * Math.max(1, server.partitionPids.length),
      keyPrefix: `${names++}-`,
      pace: {
        kind: "closed",
        warmupMs: 1_000,
        durationMs,
        operationsMin: 1,
        ...(operationsExactly === undefined ? {} : { operationsExactly }),
      },
    },
    {
      onMeasuring: () => (cpuMicros -= usageOf([server.pid]).cpuMicros),
      onMeasured: () => (cpuMicros += usageOf([server.pid]).cpuMicros),
    },
  );
  return { perSecond: (1_000 * operations) / elapsedMs, cpuMicros: cpuMicros / operations };
}

async function compareWorkflows(count: number, isCapped: boolean): Promise<void> {
  await using one = await start(1);
  await using several = await start(count);
  await runWorkflows(one, WARM_UP_PER_PARTITION);
  await runWorkflows(several, count * WARM_UP_PER_PARTITION);
  using caps = new DisposableStack();
  if (isCapped) {
    const [first = 0, ...others] = several.partitionPids;
    // The supervisor shares the cap of partition 0.
    for (const pids of [[one.pid], [first, several.pid], ...others.map((pid) => [pid])])
      caps.use(capCpu(pids, CAP_CORES));
  }
  console.log(
    `Ten-step workflows on 1 and ${count} partitions${isCapped ? `, each capped at ${CAP_CORES} cores` : ""}`,
  );
  for (let round = 0; round < rounds; round++) report(await runWorkflows(one), await runWorkflows(several));
}

/** Compares calls within a partition with calls between two partitions, on the same server. */
async function compareCalls(): Promise<void> {
  await using server = await start(2);
  const layout = evenLayout(2);
  const keyIn = (partition: number): string => {
    for (;;) if (partitionOfPlace(layout, `key-${++names}`) === partition) return `key-${names}`;
  };
  const run = async (callers: number, isRemote: boolean): Promise<Sample> => {
    const [begun, cpuBefore] = [performance.now(), usageOf([server.pid]).cpuMicros];
    let calls = 0;
    const repeat = async (home: number): Promise<void> => {
      const url = `${server.ingressUrl}/caller/${keyIn(home)}/call`;
      const body = JSON.stringify({ key: keyIn(isRemote ? 1 - home : home), calls: CALLS });
      for (; performance.now() - begun < durationMs / 2; calls += CALLS) {
        const response = await fetch(url, {
          method: "POST",
          headers: { "content-type": "application/json" },
          body,
        });
        if ((await response.text()) !== '"ok"')
          throw new Error(`A call failed with status ${response.status}`);
      }
    };
    await Promise.all(Array.from({ length: callers }, (_, index) => repeat(index % 2)));
    const cpuMicros = (usageOf([server.pid]).cpuMicros - cpuBefore) / calls;
    return { perSecond: (1_000 * calls) / (performance.now() - begun), cpuMicros };
  };
  for (const isRemote of [false, true]) await run(100, isRemote);
  for (const callers of [1, 100]) {
    console.log(`Calls within a partition and between partitions, from ${callers} concurrent callers`);
    for (let round = 0; round < rounds; round++) report(await run(callers, false), await run(callers, true));
  }
}

function report(base: Sample, other: Sample): void {
  const pair = (field: keyof Sample): string =>
    `${Math.round(base[field])} and ${Math.round(other[field])} (ratio ${(other[field] / base[field]).toFixed(2)})`;
  console.log(`  per second: ${pair("perSecond")}; server CPU µs each: ${pair("cpuMicros")}`);
}
