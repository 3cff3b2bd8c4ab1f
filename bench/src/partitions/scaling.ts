// Measures how a server scales with its number of partitions. docs/internals/benchmarks.md describes the method.
//
//   node bench/src/partitions/scaling.ts [--only throughput|cpu|calls] [--rounds 5] [--seconds 20]

import { execFileSync } from "node:child_process";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";

import { evenLayout, routeToPartition } from "@holdfast/server/internals";
import { Child, EngineProcess, TemporaryDirectory } from "@holdfast/testkit";

import { LoadGenerator } from "../load/load-generator.ts";
import { usageOf } from "../machine/usage.ts";
import { median } from "../report/ratio.ts";
import { capCpu } from "./cpu-cap.ts";

const BUILD = fileURLToPath(new URL("../../../tools/package/library.mjs", import.meta.url));
const HANDLERS = fileURLToPath(new URL("handlers.ts", import.meta.url));
const CONNECTIONS_PER_PARTITION = 50;
/** Every process compiles its own code. The compiler threads are nearly idle after about this many workflows. */
const WARM_UP_PER_PARTITION = 30_000;
/** The caps of a server's partitions add up to this many cores, which leaves one core to the handlers and the load generator. */
const CAPPED_CORES = 1;
const CALLS_WARM_UP_MS = 15_000;
const CHECKPOINT_POLL_MS = 2_000;
const CALLS = 20;

const { values } = parseArgs({
  options: {
    only: { type: "string" },
    rounds: { type: "string", default: "5" },
    seconds: { type: "string", default: "20" },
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

type Load = { readonly operations: number; readonly elapsedMs: number };
type Sample = { readonly perSecond: number; readonly cpuMicros: number };

const MEASUREMENTS: Readonly<Record<string, () => Promise<void>>> = {
  throughput: () => compareWorkflows(4, { alsoUncapped: false }),
  cpu: () => compareWorkflows(8, { alsoUncapped: true }),
  calls: compareCalls,
};
for (const [name, run] of Object.entries(MEASUREMENTS)) if (name === (values.only ?? name)) await run();

async function start(count: number): Promise<EngineProcess> {
  const data = directory.file(`data-${names++}`);
  // V8 discards optimized code when a process is idle, and each server is idle while the other one is measured.
  const nodeFlags = ["--no-memory-reducer"];
  const server = await EngineProcess.start({ data, nodeFlags, settings: { "partitions.count": count } });
  await server.register(handlersUrl);
  return server;
}

/**
 * Measures a load until its last checkpoint is complete. A checkpoint runs up to ten seconds after the changes that it
 * stores, so a fixed window would include a varying part of its CPU time.
 * The server's CPU time includes the supervisor and all forwarding.
 */
async function measure(server: EngineProcess, load: () => Promise<Load>): Promise<Sample> {
  const cpuBefore = usageOf([server.pid]).cpuMicros;
  const { operations, elapsedMs } = await load();
  while (await hasPendingCheckpoint(server)) await sleep(CHECKPOINT_POLL_MS);
  const cpuMicros = usageOf([server.pid]).cpuMicros - cpuBefore;
  return { perSecond: (1_000 * operations) / elapsedMs, cpuMicros: cpuMicros / operations };
}

async function hasPendingCheckpoint(server: EngineProcess): Promise<boolean> {
  const metrics = await (await fetch(`${server.adminUrl}/metrics`)).text();
  const ages = [...metrics.matchAll(/^holdfast_checkpoint_age_seconds\S* (\S+)$/gm)];
  return ages.length < Math.max(1, server.partitionPids.length) || ages.some(([, age]) => Number(age) > 0);
}

/** Runs ten-step workflows with distinct keys. */
function runWorkflows(server: EngineProcess, operationsExactly?: number): Promise<Sample> {
  const { hostname: host, port } = new URL(server.ingressUrl);
  return measure(server, () =>
    generator.run({
      target: { host, port: Number(port) },
      request: { method: "POST", path: "/flow/{key}/run", body: "10" },
      expect: "55",
      connections: CONNECTIONS_PER_PARTITION * Math.max(1, server.partitionPids.length),
      keyPrefix: `${names++}-`,
      pace: {
        kind: "closed",
        warmupMs: 0,
        durationMs,
        operationsMin: 1,
        ...(operationsExactly === undefined ? {} : { operationsExactly }),
      },
    }),
  );
}

async function compareWorkflows(
  count: number,
  { alsoUncapped }: { readonly alsoUncapped: boolean },
): Promise<void> {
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
  // The capped rounds come first, because they keep the stores of all partitions at about the same size.
  {
    using caps = new DisposableStack();
    const [first = 0, ...others] = several.partitionPids;
    // The supervisor shares the cap of partition 0.
    for (const pids of [[one.pid], [first, several.pid], ...others.map((pid) => [pid])])
      caps.use(capCpu(pids, CAPPED_CORES / count));
    await compareAs(`each capped at ${CAPPED_CORES / count} cores`);
  }
  if (alsoUncapped) await compareAs("without caps");
}

/** Compares calls within a partition with calls between two partitions, on the same server. */
async function compareCalls(): Promise<void> {
  await using server = await start(2);
  const layout = evenLayout(2);
  const keyIn = (partition: number): string => {
    for (;;) if (routeToPartition(layout, `key-${++names}`) === partition) return `key-${names}`;
  };
  const call = async (callers: number, isRemote: boolean, ms: number): Promise<Load> => {
    const startedAt = performance.now();
    let calls = 0;
    const repeat = async (home: number): Promise<void> => {
      const url = `${server.ingressUrl}/caller/${keyIn(home)}/call`;
      const body = JSON.stringify({ key: keyIn(isRemote ? 1 - home : home), calls: CALLS });
      for (; performance.now() - startedAt < ms; calls += CALLS) {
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
    return { operations: calls, elapsedMs: performance.now() - startedAt };
  };
  const run = (callers: number, isRemote: boolean, ms = durationMs / 4): Promise<Sample> =>
    measure(server, () => call(callers, isRemote, ms));
  for (const isRemote of [false, true]) await run(100, isRemote, CALLS_WARM_UP_MS);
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
