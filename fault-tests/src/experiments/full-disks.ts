/**
 * Fills the disk under load, keeps it full for a while and then frees space. Rounds alternate between no restart and a `kill
 * -9` while the disk is full.
 */
import { setTimeout as wait } from "node:timers/promises";

import { EngineProcess } from "@holdfast/testkit";

import { byLength, vacuous, type Experiment, type Finding, type RunContext } from "../experiment.ts";
import { SmallFileSystem } from "../process/small-file-system.ts";
import { Flood } from "../workload/flood.ts";
import { ADMIN_MS_MAX, healthOf } from "../workload/health.ts";
import { get, post } from "../workload/http.ts";
import { Testbed } from "../workload/testbed.ts";

const MIB = 1024 * 1024;
const DISK_BYTES = 48 * MIB;
const SETTINGS = {
  "log.segmentBytes": 1 * MIB,
  "checkpoint.interval": 500,
};
/** How long the disk stays full after the server has detected it. */
const FULL_MS = 2_000;
/** The time allowed for the server to detect the full disk, which happens when it has filled its current segment. */
const NOTICE_MS_MAX = 120_000;
/** The time allowed for the server to accept calls again once the disk has space. */
const RECOVER_MS_MAX = 60_000;

export const fullDisks: Experiment = {
  name: "disk-full",
  tries: "Fills a 48 MiB file system under load, and then frees the space",
  minutes: 1,
  needs: ["linux", "root"],
  run,
};

async function run(scope: RunContext): Promise<Finding> {
  const { directory, random } = scope;
  const rounds = byLength(scope, { short: 2, long: 8 });
  using disk = new SmallFileSystem(directory.make("disk"), DISK_BYTES);
  await using testbed = await Testbed.begin({ directory, random, data: `${disk.path}/data` });
  const { verifier } = testbed;
  const options = { data: testbed.data, settings: SETTINGS };
  let engine = await EngineProcess.start(options);
  let refused = 0;
  let fulls = 0;
  const counts: RequestCounts = { asked: 0, answered: 0, refused: 0 };
  const resumed: number[] = [];
  try {
    await testbed.register(engine);
    for (let round = 0; round < rounds; round++) {
      const load = testbed.load(engine);
      await load.waitInFlight(500, 20);
      disk.fill();
      const flood = new Flood({
        ingressUrl: engine.ingressUrl,
        acknowledgements: testbed.acknowledgements,
        callers: 8,
        bodyBytes: 32 * 1024,
      });
      if (await watch(testbed, engine, counts)) fulls += 1;
      refused += flood.refusals.get("disk-full") ?? 0;
      await flood.stop(0);
      if (round % 2 === 1) {
        // Free space first, because the server may fail to start on a full disk.
        await engine.kill();
        await load.stop(0);
        disk.free();
        engine = await EngineProcess.start(options);
      } else {
        disk.free();
        resumed.push(await untilAccepting(testbed, engine));
        await load.stop(5_000);
      }
      await verifier.settle(engine.ingressUrl);
    }
  } finally {
    await engine.kill();
  }
  return {
    rounds,
    faults: fulls,
    verified: verifier.verified,
    violations: verifier.violations,
    notes: [
      `${refused + counts.refused} requests rejected as disk-full`,
      `accepted calls again without a restart after at most ${Math.max(0, ...resumed).toFixed(0)} ms`,
      `${counts.answered} of ${counts.asked} admin and read requests got a response while the disk was full`,
    ],
    vacuous: vacuous(
      [fulls === rounds, `the server detected the full disk in only ${fulls} of ${rounds} rounds`],
      [counts.refused > 0, "no request was rejected"],
      [verifier.verified > rounds * 10, `only ${verifier.verified} acknowledgements`],
    ),
  };
}

/** `refused` is the number of calls that were rejected while the disk was known to be full. */
type RequestCounts = { asked: number; answered: number; refused: number };

/**
 * Checks that admin and read requests are served and calls are rejected while the disk is full. Returns true if the server
 * detected the full disk.
 */
async function watch(testbed: Testbed, engine: EngineProcess, counts: RequestCounts): Promise<boolean> {
  let noticedAt: number | undefined;
  const startedAt = performance.now();
  for (;;) {
    const now = performance.now();
    if (noticedAt === undefined ? now > startedAt + NOTICE_MS_MAX : now > noticedAt + FULL_MS) break;
    const status = await healthOf(engine.adminUrl);
    if (engine.exit !== undefined) {
      testbed.verifier.report({
        kind: "stuck",
        text: `the server exited while the disk was full: ${engine.output}`,
      });
      break;
    }
    counts.asked += 1;
    if (status !== "silent") counts.answered += 1;
    else testbed.verifier.report({ kind: "stuck", text: "/health did not respond while the disk was full" });
    await read(testbed, engine, counts);
    if (status === "degraded") {
      noticedAt ??= now;
      await call(testbed, engine, counts);
    }
    await wait(100);
  }
  return noticedAt !== undefined;
}

async function read(
  { verifier, acknowledgements }: Testbed,
  engine: EngineProcess,
  counts: RequestCounts,
): Promise<void> {
  const known = acknowledgements.accepted[0];
  if (known === undefined) return;
  const url = `${engine.ingressUrl}/restate/invocation/${known.id}/output`;
  const response = await get(url, AbortSignal.timeout(ADMIN_MS_MAX)).catch((error: unknown) => String(error));
  counts.asked += 1;
  if (typeof response !== "string") counts.answered += 1;
  else
    verifier.report({
      kind: "stuck",
      text: `a read request received no response while the disk was full: ${response}`,
    });
}

/**
 * Sends a call while the disk is full. The server rejects calls once it has detected the full disk. An earlier call may have
 * to wait for space.
 */
async function call(
  { acknowledgements }: Testbed,
  { ingressUrl }: EngineProcess,
  counts: RequestCounts,
): Promise<void> {
  const path = "flow/swallow";
  const signal = AbortSignal.timeout(ADMIN_MS_MAX);
  const response = await post(`${ingressUrl}/${path}/send`, { body: "small", signal }).catch(() => undefined);
  if (response?.status === 507) counts.refused += 1;
  if (response?.status !== 202) return;
  const { invocationId: id } = JSON.parse(response.text) as { readonly invocationId: string };
  acknowledgements.accepted.push({ id, path, client: "latecomer" });
}

/** Waits until the server is healthy again and returns the elapsed milliseconds. */
async function untilAccepting({ verifier }: Testbed, engine: EngineProcess): Promise<number> {
  const startedAt = performance.now();
  while (performance.now() - startedAt < RECOVER_MS_MAX) {
    if ((await healthOf(engine.adminUrl)) === "ok") return performance.now() - startedAt;
    await wait(50);
  }
  verifier.report({
    kind: "stuck",
    text: `the server did not recover within ${RECOVER_MS_MAX} ms after disk space was freed`,
  });
  return RECOVER_MS_MAX;
}
