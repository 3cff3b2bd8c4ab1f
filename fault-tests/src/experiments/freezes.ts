/**
 * Sends SIGSTOP and later SIGCONT to the engine or the handler process under load. This simulates a suspended machine or a
 * swapping process. The resumed process must catch up, and must not act on attempts that were abandoned in the meantime.
 */
import { setTimeout as wait } from "node:timers/promises";

import { EngineProcess, EngineStartError } from "@holdfast/testkit";

import {
  byLength,
  vacuous,
  withEngine,
  type Experiment,
  type Finding,
  type RunContext,
} from "../experiment.ts";
import { Testbed } from "../workload/testbed.ts";

const LOAD_MS = 300;
const EXIT_DIRECTORY_LOCKED = 11;
/** The maximum time from SIGCONT until all accepted invocations have completed. */
const CATCH_UP_MS_MAX = 180_000;

export const freezes: Experiment = {
  name: "freeze",
  tries: "Freezes the engine or the handlers with SIGSTOP for 1–60 s under load",
  minutes: 2,
  needs: [],
  run,
};

async function run(scope: RunContext): Promise<Finding> {
  await using testbed = await Testbed.begin({ directory: scope.directory, random: scope.random });
  const { verifier } = testbed;
  const frozen = byLength(scope, {
    short: [
      ["engine", 1_000],
      ["handlers", 1_000],
    ] as const,
    long: [
      ["engine", 1_000],
      ["handlers", 1_000],
      ["engine", 5_000],
      ["handlers", 15_000],
      ["engine", 60_000],
      ["handlers", 5_000],
      ["engine", 2_000],
    ] as const,
  });
  const options = { data: testbed.data };
  let catchUpMs = 0;
  let rejections = 0;
  await withEngine(options, async (engine) => {
    await testbed.register(engine);
    for (const [who, ms] of frozen) {
      const load = testbed.load(engine);
      await load.waitInFlight(LOAD_MS, 20);
      const target = who === "engine" ? engine : testbed.handlers;
      target.freeze();
      // Simulate an operator who assumes that the frozen engine is dead and starts another one on the same directory.
      if (who === "engine") rejections += await secondStart(testbed);
      await wait(ms);
      target.thaw();
      const thawedAt = performance.now();
      await wait(LOAD_MS);
      await load.stop(10_000);
      await verifier.settle(engine.ingressUrl);
      catchUpMs = Math.max(catchUpMs, performance.now() - thawedAt);
    }
  });
  if (catchUpMs > CATCH_UP_MS_MAX)
    verifier.report({ kind: "stuck", text: `catching up took ${catchUpMs.toFixed(0)} ms` });
  const engines = frozen.filter(([who]) => who === "engine").length;
  return {
    rounds: frozen.length,
    faults: frozen.length,
    verified: verifier.verified,
    violations: verifier.violations,
    notes: [
      frozen.map(([who, ms]) => `${who} ${ms / 1_000} s`).join(", "),
      `caught up after at most ${(catchUpMs / 1_000).toFixed(1)} s`,
      `a second engine was denied the frozen engine's data directory ${rejections} of ${engines} times`,
    ],
    vacuous: vacuous([verifier.verified > frozen.length * 5, `only ${verifier.verified} acknowledgements`]),
  };
}

/** Starts a second engine on the same directory. Returns 1 if it failed to start, as it must. */
async function secondStart({ data, verifier }: Testbed): Promise<number> {
  try {
    const second = await EngineProcess.start({ data });
    await second.kill();
    verifier.report({
      kind: "wrong",
      text: "a second engine started on the data directory of a frozen engine",
    });
    return 0;
  } catch (error) {
    if (error instanceof EngineStartError && error.exit?.code === EXIT_DIRECTORY_LOCKED) return 1;
    throw error;
  }
}
