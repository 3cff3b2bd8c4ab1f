/** Delays every sync. The server must report the slow disk, keep responding to operators and keep its memory bounded. */
import { setTimeout as wait } from "node:timers/promises";

import { EngineProcess } from "@holdfast/testkit";

import {
  byLength,
  vacuous,
  withEngine,
  type Experiment,
  type Finding,
  type RunContext,
} from "../experiment.ts";
import { peakResidentBytes } from "../process/resident-bytes.ts";
import { watchingTracer } from "../process/tracer.ts";
import { Flood } from "../workload/flood.ts";
import { healthOf } from "../workload/health.ts";
import { Testbed } from "../workload/testbed.ts";

const MIB = 1024 * 1024;
/** Low enough that the flood reaches the limit during a single sync. */
const PENDING_BYTES_MAX = 4 * MIB;
const SETTINGS = { "batch.pendingBytesMax": PENDING_BYTES_MAX };
/** Startup performs a few dozen syncs, which this experiment does not delay. */
const FIRST_SLOW = 30;
/** The limit on the server's total memory, under any load. */
const RESIDENT_BYTES_MAX = 512 * MIB;
/** The server considers an append stuck after this time. */
const DEGRADED_FROM_MS = 3_000;

export const slowSyncs: Experiment = {
  name: "slow-sync",
  tries: "Delays every fdatasync by 200 ms, 5 s or 60 s under heavy load",
  minutes: 2,
  needs: ["strace"],
  run,
};

async function run(scope: RunContext): Promise<Finding> {
  await using testbed = await Testbed.begin({ directory: scope.directory, random: scope.random });
  const { verifier } = testbed;
  const delays = byLength(scope, { short: [200, 4_000], long: [200, 5_000, 60_000] });
  const notes: string[] = [];
  let hit = 0;
  let overloads = 0;
  await withEngine({ data: testbed.data, settings: SETTINGS }, (engine) => testbed.register(engine));
  for (const delayMs of delays) {
    const injection = {
      action: `delay_enter=${delayMs * 1_000}`,
      syscalls: ["fdatasync"],
      when: `${FIRST_SLOW}+`,
    };
    const wrapper = watchingTracer(scope.directory.file(`slow-${delayMs}.trace`), ["fdatasync"], [injection]);
    const engine = await EngineProcess.start({
      data: testbed.data,
      settings: SETTINGS,
      wrapper,
      detectsSlowLog: true,
    });
    try {
      const flood = new Flood({ ...floodOf(testbed, engine), callers: 200, bodyBytes: 64 * 1024 });
      const seen = await watch(engine, Math.max(3_000, delayMs * 1.2));
      await engine.kill();
      await flood.stop(0);
      hit += 1;
      overloads += flood.refusals.get("overloaded") ?? 0;
      notes.push(
        `${delayMs} ms: health ${[...seen.statuses].join(", ")}, at most ${(seen.peakBytes / MIB).toFixed(0)} MiB, ${flood.summary()}`,
      );
      if (seen.statuses.has("silent"))
        verifier.report({
          kind: "stuck",
          text: `/health did not respond with a sync delay of ${delayMs} ms`,
        });
      if (delayMs >= DEGRADED_FROM_MS && !seen.statuses.has("degraded"))
        verifier.report({
          kind: "wrong",
          text: `/health did not report degraded with a sync delay of ${delayMs} ms`,
        });
      if (seen.peakBytes > RESIDENT_BYTES_MAX)
        verifier.report({
          kind: "stuck",
          text: `the server used ${seen.peakBytes} bytes of memory with a sync delay of ${delayMs} ms`,
        });
    } finally {
      await engine.kill();
    }
    await withEngine({ data: testbed.data, settings: SETTINGS }, (again) =>
      verifier.settle(again.ingressUrl),
    );
  }
  return {
    rounds: delays.length,
    faults: hit,
    verified: verifier.verified,
    violations: verifier.violations,
    notes,
    vacuous: vacuous(
      [overloads > 0, "the flood never reached the limit on pending bytes"],
      [verifier.verified > 0, "nothing was acknowledged"],
    ),
  };
}

function floodOf(testbed: Testbed, engine: EngineProcess) {
  return { ingressUrl: engine.ingressUrl, acknowledgements: testbed.acknowledgements };
}

async function watch(
  engine: EngineProcess,
  ms: number,
): Promise<{ readonly statuses: ReadonlySet<string>; readonly peakBytes: number }> {
  const statuses = new Set<string>();
  let peakBytes = 0;
  for (const end = performance.now() + ms; performance.now() < end && engine.exit === undefined;) {
    statuses.add(await healthOf(engine.adminUrl));
    peakBytes = Math.max(peakBytes, peakResidentBytes(engine.pid));
    await wait(100);
  }
  return { statuses, peakBytes };
}
