// Measures how a server scales with its number of partitions. docs/internals/benchmarks.md describes the method.
//
//   node bench/src/partitions/scaling.ts [--only throughput|cpu|calls] [--rounds 7] [--seconds 5]

import { execFileSync } from "node:child_process";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";

import { evenLayout, partitionOfPlace } from "@holdfast/server/internals";
import { Child, EngineProcess, TemporaryDirectory } from "@holdfast/testkit";

import { LoadGenerator } from "../load/load-generator.ts";
import { usageOf } from "../machine/usage.ts";
import { median } from "../report/ratio.ts";
import { capCpu } from "./cpu-cap.ts";

const BUILD = fileURLToPath(new URL("../../../tools/package/library.mjs", import.meta.url));
const HANDLERS = fileURLToPath(new URL("handlers.ts", import.meta.url));
const CONNECTIONS_PER_PARTITION = 50;
/** Every process compiles its own code. The compiler threads are nearly idle after about this many workflows. */
const WARM_UP_PER_PARTITION = 24_000;
/** The caps of a server's partitions add up to this many cores, which leaves one core to the handlers and the load generator. */
const CAPPED_CORES = 1;
const CALLS_WARM_UP_ROUNDS = 3;
const CALLS = 20;

const { values } = parseArgs({
  options: {
    only: { type: "string" },
    rounds: { type: "string", default: "7" },
    seconds: { type: "string", default: "5" },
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
  throughput: () => compareWorkflows(4),
  cpu: () => compareWorkflows(8),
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

async function compareWorkflows(count: number): Promise<void> {
  await using one = await start(1);
  await using several = await start(count);
  await runWorkflows(one, WARM_UP_PER_PARTITION);
  await runWorkflows(several, count * WARM_UP_PER_PARTITION);
  const compareAs = (condition: string): Promise<void> =>
    compare(
      `Ten-step workflows on 1 and ${count} partitions, ${condition}`,
      () => runWorkflows(one),
      () => runWorkflows(several),
    );
  await compareAs("without caps");
  using caps = new DisposableStack();
  const [first = 0, ...others] = several.partitionPids;
  // The supervisor shares the cap of partition 0.
  for (const pids of [[one.pid], [first, several.pid], ...others.map((pid) => [pid])])
    caps.use(capCpu(pids, CAPPED_CORES / count));
  await compareAs(`each capped at ${CAPPED_CORES / count} cores`);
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
  for (let round = 0; round < CALLS_WARM_UP_ROUNDS; round++)
    for (const isRemote of [false, true]) await run(100, isRemote);
  for (const callers of [1, 100])
    await compare(
      `Calls within a partition and between partitions, from ${callers} concurrent callers`,
      () => run(callers, false),
      () => run(callers, true),
    );
}

/** Alternates two measurements. Ratios are taken within each round, because the speed of a shared machine drifts. */
async function compare(
  title: string,
  base: () => Promise<Sample>,
  other: () => Promise<Sample>,
): Promise<void> {
  const pairs: Array<readonly [Sample, Sample]> = [];
  for (let round = 0; round < rounds; round++) pairs.push([await base(), await other()]);
  const describe = (field: keyof Sample): string => {
    const [first, second] = [median(pairs.map(([a]) => a[field])), median(pairs.map(([, b]) => b[field]))];
    const ratios = pairs.map(([a, b]) => b[field] / a[field]);
    const all = ratios.map((ratio) => ratio.toFixed(2)).join(" ");
    return `${Math.round(first)} and ${Math.round(second)}, ratio ${median(ratios).toFixed(2)} (rounds: ${all})`;
  };
  console.log(
    `${title}\n  per second: ${describe("perSecond")}\n  server CPU µs each: ${describe("cpuMicros")}`,
  );
}
