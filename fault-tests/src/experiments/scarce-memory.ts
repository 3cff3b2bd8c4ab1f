/**
 * Floods a server that has a small heap with large payloads. The server must reject requests with an HTTP status, keep its
 * memory bounded and not crash.
 */
import { setTimeout as wait } from "node:timers/promises";

import {
  byLength,
  vacuous,
  withEngine,
  type Experiment,
  type Finding,
  type RunContext,
} from "../experiment.ts";
import { peakResidentBytes } from "../process/resident-bytes.ts";
import { Flood } from "../workload/flood.ts";
import { healthOf } from "../workload/health.ts";
import { Testbed } from "../workload/testbed.ts";

const MIB = 1024 * 1024;
const HEAP_MIB = 96;
/** Covers the heap, off-heap buffers, and accepted data that is not yet durable. */
const RESIDENT_BYTES_MAX = 640 * MIB;
/** Large bodies wait for validation and then for the disk. Either queue can fill first, so both are limited. */
const SETTINGS = {
  "ingress.receivingBytesMax": 16 * MIB,
  "batch.pendingBytesMax": 16 * MIB,
  "checkpoint.interval": 500,
};
/** On a busy machine, the flood may take a long time to exceed the server's write rate. */
const PRESSED_MS_MAX = 20_000;
const ACKNOWLEDGEMENTS_MIN = 20;

export const scarceMemory: Experiment = {
  name: "memory",
  tries: `Floods a server that has a ${HEAP_MIB} MiB heap with payloads of 1 MiB and 11 MiB`,
  minutes: 0.5,
  needs: ["linux"],
  run,
};

async function run(scope: RunContext): Promise<Finding> {
  await using testbed = await Testbed.begin({ directory: scope.directory, random: scope.random });
  const { verifier, acknowledgements } = testbed;
  const options = {
    data: testbed.data,
    settings: SETTINGS,
    nodeFlags: [`--max-old-space-size=${HEAP_MIB}`],
  };
  let peakBytes = 0;
  const refused = { tooLarge: 0, tooMuch: 0 };
  const summaries: string[] = [];
  await withEngine(options, async (engine) => {
    await testbed.register(engine);
    for (const [callers, bodyBytes] of [
      [32, MIB],
      [8, 11 * MIB],
    ] as const) {
      const flood = new Flood({ ingressUrl: engine.ingressUrl, acknowledgements, callers, bodyBytes });
      const load = testbed.load(engine, { clients: 2 });
      const startedAt = performance.now();
      const floodMs = byLength(scope, { short: 1_500, long: 8_000 });
      const isPressed = (): boolean =>
        refused.tooMuch + countOverloaded(flood) > 0 &&
        acknowledgements.accepted.length > ACKNOWLEDGEMENTS_MIN;
      for (;;) {
        const elapsedMs = performance.now() - startedAt;
        if (elapsedMs > (isPressed() ? floodMs : Math.max(floodMs, PRESSED_MS_MAX))) break;
        if (engine.exit !== undefined) break;
        peakBytes = Math.max(peakBytes, peakResidentBytes(engine.pid));
        if ((await healthOf(engine.adminUrl)) === "silent")
          verifier.report({ kind: "stuck", text: "/health did not respond during a flood" });
        await wait(100);
      }
      await Promise.all([flood.stop(2_000), load.stop(5_000)]);
      refused.tooLarge += flood.statuses.get(413) ?? 0;
      refused.tooMuch += countOverloaded(flood);
      summaries.push(`${bodyBytes / MIB} MiB: ${flood.summary()}`);
    }
    if (engine.exit !== undefined)
      verifier.report({
        kind: "stuck",
        text: `the server exited during a flood: ${engine.output.slice(-1_000)}`,
      });
  });
  // The server must restart with the same small heap. Replaying the flood from the log must not cause a crash loop.
  await withEngine(options, (engine) => verifier.settle(engine.ingressUrl));
  if (peakBytes > RESIDENT_BYTES_MAX)
    verifier.report({ kind: "stuck", text: `the server used ${(peakBytes / MIB).toFixed(0)} MiB of memory` });
  return {
    rounds: 2,
    faults: refused.tooLarge + refused.tooMuch,
    verified: verifier.verified,
    violations: verifier.violations,
    notes: [...summaries, `at most ${(peakBytes / MIB).toFixed(0)} MiB resident`],
    vacuous: vacuous(
      [refused.tooLarge > 0, "no request was rejected as too large"],
      [refused.tooMuch > 0, "no request was rejected because of overload: the flood was too light"],
      [verifier.verified > ACKNOWLEDGEMENTS_MIN, `only ${verifier.verified} acknowledgements`],
    ),
  };
}

function countOverloaded({ statuses }: Flood): number {
  return (statuses.get(429) ?? 0) + (statuses.get(503) ?? 0);
}
