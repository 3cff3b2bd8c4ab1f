/** The `streams` scenario, which measures the time from `write` in a step until a reader has the item. */
import { setTimeout as wait } from "node:timers/promises";

import type { Feed } from "../../handlers/holdfast-streams.ts";
import { Histogram } from "../../load/histogram.ts";
import { usageOf } from "../../machine/usage.ts";
import type { Cell, CellContext } from "../cell.ts";
import type { Measurement } from "../measurement.ts";
import { post } from "../post.ts";
import { StreamReader } from "./stream-reader.ts";
import { startStreamServer, type StreamServer } from "./stream-server.ts";

const ITEMS_PER_SECOND = 20;
/** A full run spans at least two checkpoints at the default `checkpoint.interval`. */
const FULL = { share: 1, warmupSeconds: 5, seconds: 30 };
const QUICK = { share: 1 / 20, warmupSeconds: 1, seconds: 2 };
/** An item is lost if it has not arrived this long after all writers have completed. */
const LOST_AFTER_MS = 10_000;
const NANOS_PER_MS = 1e6;
const CHECKPOINTS = "holdfast_checkpoint_seconds_count";

export const streamsCells: readonly Cell[] = [500, 1_000].map((streams) => ({
  scenario: "streams",
  title: "Streams of 20 items per second: p99 latency from the write to the reader",
  connections: streams,
  unit: "ms",
  better: "lower",
  quickRoundsMax: 1,
  ignoresDuration: true,
  isOptIn: true,
  contenders: ["holdfast"],
  measure: (stage) => measure(stage, streams),
}));

async function measure(stage: CellContext, fullStreams: number): Promise<Measurement> {
  const { share, warmupSeconds, seconds } = stage.quick ? QUICK : FULL;
  const streams = fullStreams * share;
  await using server = await startStreamServer(stage);
  // V8 discards optimized code when the first streams end, so one warm-up would leave the server recompiling.
  for (const run of ["warm-up-a-", "warm-up-b-"]) await runStreams(server, run, streams, warmupSeconds);
  return await runStreams(server, "measured-", streams, seconds);
}

async function runStreams(
  server: StreamServer,
  run: string,
  streams: number,
  seconds: number,
): Promise<Measurement> {
  const { running, serverPid, handlersPid } = server;
  const items = seconds * ITEMS_PER_SECOND;
  const written = streams * items;
  const latencies = new Histogram();
  using stack = new DisposableStack();
  const readers: StreamReader[] = [];
  for (let stream = 0; stream < streams; stream++) {
    const reader = stack.use(new StreamReader(running.ingress, `${run}${stream}`, latencies));
    readers.push(reader);
    await reader.opened;
  }

  const checkpointsBefore = await server.metric(CHECKPOINTS);
  const before = { server: usageOf([serverPid]), handlers: usageOf([handlersPid]), own: process.cpuUsage() };
  const lags = await Promise.all(
    readers.map(async (_reader, stream) => {
      const feed: Feed = { run, stream, streams, items, intervalMs: 1_000 / ITEMS_PER_SECOND };
      return Number(await post(running, "/feed/write", JSON.stringify(feed)));
    }),
  );
  const deadline = performance.now() + LOST_AFTER_MS;
  while (latencies.total < written && performance.now() < deadline) await wait(10);
  const { user, system } = process.cpuUsage(before.own);
  const after = { server: usageOf([serverPid]), handlers: usageOf([handlersPid]) };

  const misordered = readers.reduce((sum, reader) => sum + reader.misordered, 0);
  if (misordered > 0) throw new Error(`${misordered} items were duplicated or out of order`);
  if (latencies.total === 0) throw new Error("no item reached a reader");
  const msAt = (share: number): number => latencies.percentile(share) / NANOS_PER_MS;
  return {
    value: msAt(0.99),
    operations: written,
    latency: { p50: msAt(0.5), p99: msAt(0.99), p999: msAt(0.999), max: msAt(1) },
    cpuMicrosPerOp: {
      server: (after.server.cpuMicros - before.server.cpuMicros) / written,
      handlers: (after.handlers.cpuMicros - before.handlers.cpuMicros) / written,
    },
    generatorCpuMicrosPerOp: (user + system) / written,
    residentBytes: { server: after.server.residentBytes, handlers: after.handlers.residentBytes },
    extra: {
      streams,
      lost: written - latencies.total,
      maxMs: msAt(1),
      writerLagMs: Math.max(...lags),
      checkpoints: (await server.metric(CHECKPOINTS)) - checkpointsBefore,
    },
  };
}
