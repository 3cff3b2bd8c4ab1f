/** Sends `kill -9` to the engine, the handler process or both, at random times under load. */
import { setTimeout as wait } from "node:timers/promises";
import { fileURLToPath } from "node:url";

import { EngineProcess } from "@holdfast/testkit";

import { byLength, vacuous, type Experiment, type Finding, type RunContext } from "../experiment.ts";
import { between, oneOf } from "../workload/random.ts";
import { checkRecordedSleeps } from "../workload/sleep-checks.ts";
import { Testbed } from "../workload/testbed.ts";

const LIFE_MS_MIN = 5;
const LIFE_MS_MAX = 500;
/** All invocations are run to completion after this many kills, and after the last kill. */
const SETTLE_EVERY = 100;
const SETTINGS = {
  // Small segments and frequent checkpoints, so that even a short-lived process rolls the log, trims it and writes the
  // store.
  "log.segmentBytes": 262_144,
  "checkpoint.interval": 200,
  "checkpoint.dirtyRows": 500,
  // The kills are external. By default, a workflow that is in flight during 20 crashes would be held back as their suspected
  // cause.
  "retry.crashesMax": 1_000_000,
};

type Victim = "engine" | "handlers" | "both";

export const kills: Experiment = {
  name: "kill-9",
  tries: "Kills the engine, the handlers or both with kill -9 after 5–500 ms of load",
  minutes: 11,
  needs: [],
  run: (scope) => run(scope),
};

const APP = fileURLToPath(new URL("../workload/app-program.ts", import.meta.url));

export const killsOfApps: Experiment = {
  name: "kill-9-app",
  tries: "Repeats kill-9 with handlers in a web app, where each attempt is a request",
  minutes: 11,
  needs: [],
  run: (scope) => run(scope, { program: APP }),
};

async function run(scope: RunContext, handlers: { readonly program?: string } = {}): Promise<Finding> {
  const { random, directory, say } = scope;
  const rounds = scope.rounds ?? byLength(scope, { short: 100, long: 1_000 });
  await using testbed = await Testbed.begin({ directory, random, ...handlers });
  const { verifier, acknowledgements } = testbed;
  const options = { data: testbed.data, settings: SETTINGS };
  const killed: Record<Victim, number> = { engine: 0, handlers: 0, both: 0 };
  const restarts: number[] = [];
  let underLoad = 0;
  let engine = await EngineProcess.start(options);
  try {
    await testbed.register(engine);
    for (let round = 1; round <= rounds; round++) {
      const load = testbed.load(engine);
      // Squaring favors early kills, because most interesting events happen shortly after startup.
      const lifeMs = LIFE_MS_MIN + random() ** 2 * (LIFE_MS_MAX - LIFE_MS_MIN);
      // On a slow machine a process may be killed before any request completes, so every second round waits for one to
      // succeed.
      await (round % 2 === 0 ? load.waitInFlight(lifeMs) : wait(lifeMs));
      const victim = oneOf(random, ["engine", "engine", "engine", "handlers", "both"] as const);
      if (load.isInFlight) underLoad += 1;
      killed[victim] += 1;
      if (victim === "handlers") {
        await testbed.handlers.restart();
        await wait(between(random, 0, 50));
        await load.stop(2_000);
      } else {
        await Promise.all([engine.kill(), victim === "both" ? testbed.handlers.kill() : undefined]);
        await load.stop(0);
        const [restarted] = await Promise.all([
          EngineProcess.start(options),
          victim === "both" ? testbed.handlers.start() : undefined,
        ]);
        engine = restarted;
        restarts.push(engine.startMs);
      }
      await verifier.checkAccepted(engine.ingressUrl);
      if (round % SETTLE_EVERY === 0) {
        await verifier.settle(engine.ingressUrl);
        say(`${round} kills, ${verifier.verified} acknowledgements verified`);
      }
    }
    await verifier.settle(engine.ingressUrl);
    await checkRecordedSleeps(engine.adminUrl, acknowledgements, verifier);
  } finally {
    await engine.kill();
  }
  const { executions, naps } = verifier.seen;
  return {
    rounds,
    faults: underLoad,
    verified: verifier.verified,
    violations: verifier.violations,
    notes: [
      `${killed.engine} × engine, ${killed.handlers} × handlers, ${killed.both} × both`,
      `${acknowledgements.count} acknowledgements, ${executions} steps, ${naps} timers`,
      `restart: ${restartTimes(restarts)}`,
    ],
    vacuous: vacuous(
      [verifier.verified >= rounds, `only ${verifier.verified} acknowledgements for ${rounds} kills`],
      [executions > rounds && naps > 0, "too few steps or timers ran"],
    ),
  };
}

function restartTimes(times: readonly number[]): string {
  const sorted = times.toSorted((a, b) => a - b);
  const at = (share: number): string => (sorted[Math.floor(share * (sorted.length - 1))] ?? 0).toFixed(0);
  return `median ${at(0.5)} ms, p99 ${at(0.99)} ms, longest ${at(1)} ms`;
}
