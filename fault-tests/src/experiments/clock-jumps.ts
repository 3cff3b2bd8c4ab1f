/**
 * Changes the wall clock after each `kill -9`, then restarts the engine and handlers with timers and retries pending. A
 * third phase changes the clock while the engine is running. No timer may fire early, and every timer must fire once it is
 * due.
 */
import { renameSync, writeFileSync } from "node:fs";

import { EngineProcess } from "@holdfast/testkit";

import {
  byLength,
  vacuous,
  withEngine,
  type Experiment,
  type Finding,
  type RunContext,
} from "../experiment.ts";
import { faketimeLibrary } from "../requirements.ts";
import { checkRecordedSleeps } from "../workload/sleep-checks.ts";
import { Testbed } from "../workload/testbed.ts";

/** In seconds, the unit of libfaketime offsets. */
const HOUR = 3_600;
const DAY = 24 * HOUR;
const YEAR = 365 * DAY;
/** A retention period longer than any clock jump. Expired data would otherwise be reported as lost. */
const FOR_EVER = `${90 * 365}d`;
const SETTINGS = {
  "retention.journal": FOR_EVER,
  "retention.idempotency": FOR_EVER,
  "retention.workflow": FOR_EVER,
  // Frequent enough that the engine's clock reaches the store, not only the log.
  "checkpoint.interval": 200,
};
const ZONES = ["UTC", "Pacific/Kiritimati", "America/New_York"] as const;
const LOAD_MS = 500;
/** The interval between clock changes while the engine is running. */
const RUNNING_MS = 700;
/** The backward jumps come last, because timers set under the later clock must still fire. */
const RUNNING_JUMPS = [HOUR, -HOUR, DAY, 10 * YEAR, YEAR, -DAY] as const;

/** About one request in seven starts a timer, and each trial needs several timers. */
const REQUESTS_MIN = 120;

export const clockJumps: Experiment = {
  name: "clock",
  tries:
    "Changes the time zone and moves the clock (-1 h, -1 d, +1 h, +1 d, +10 y) with timers and retries pending, while the engine is stopped or running",
  minutes: 0.5,
  needs: ["faketime"],
  run,
};

async function run(scope: RunContext): Promise<Finding> {
  // In the backward phase, the last process has an earlier clock than its predecessors. Their invocations must still
  // complete.
  const forward = await jump(
    scope,
    "forward",
    byLength(scope, { short: [0, 10 * YEAR], long: [0, HOUR, DAY, 10 * YEAR] }),
  );
  const back = await jump(
    scope,
    "back",
    byLength(scope, { short: [0, -DAY], long: [0, -HOUR, -DAY, -DAY - HOUR] }),
  );
  const running = await jumpWhileRunning(scope);
  const all = [forward, back, running];
  const sum = (read: (jumped: Jumped) => number): number =>
    all.reduce((total, jumped) => total + read(jumped), 0);
  const jumps = sum((jumped) => jumped.jumps);
  return {
    rounds: jumps,
    faults: jumps,
    verified: sum(({ testbed }) => testbed.verifier.verified),
    violations: all.flatMap(({ testbed }) => testbed.verifier.violations),
    notes: [
      `${sum(({ naps }) => naps)} timers`,
      `${running.jumps} of the jumps occurred while the engine was running`,
      "a timer that was set before the clock went back fires after its original duration",
    ],
    vacuous: vacuous([all.every(({ naps }) => naps > 3), "too few timers fired"]),
  };
}

/** Preloads libfaketime. The monotonic clock is unaffected, just as when an operator sets the wall clock. */
const WALL_CLOCK_ONLY = {
  LD_PRELOAD: faketimeLibrary() ?? "",
  DONT_FAKE_MONOTONIC: "1",
  FAKETIME_DONT_FAKE_MONOTONIC: "1",
};

function offsetText(seconds: number): string {
  return `${seconds >= 0 ? "+" : ""}${seconds}`;
}

type Jumped = { readonly testbed: Testbed; readonly jumps: number; readonly naps: number };

async function jump(scope: RunContext, name: string, offsets: readonly number[]): Promise<Jumped> {
  const { directory, random } = scope;
  await using testbed = await Testbed.begin({ directory, random, name, checkWakeUps: false });
  let naps = 0;
  for (const [index, offset] of offsets.entries()) {
    const isLast = index === offsets.length - 1;
    const environment = {
      ...WALL_CLOCK_ONLY,
      FAKETIME: offsetText(offset),
      TZ: ZONES[index % ZONES.length] ?? "UTC",
    };
    await testbed.handlers.restart(environment);
    const engine = await EngineProcess.start({ data: testbed.data, settings: SETTINGS, environment });
    try {
      if (index === 0) await testbed.register(engine);
      else await testbed.verifier.checkAccepted(engine.ingressUrl);
      const load = testbed.load(engine);
      await load.waitInFlight(LOAD_MS, isLast ? REQUESTS_MIN : 1);
      if (!isLast) await engine.kill();
      await load.stop(isLast ? 5_000 : 0);
      if (!isLast) continue;
      await testbed.verifier.settle(engine.ingressUrl);
      naps = await checkRecordedSleeps(engine.adminUrl, testbed.acknowledgements, testbed.verifier);
    } finally {
      await engine.kill();
    }
  }
  return { testbed, jumps: offsets.length - 1, naps };
}

/** Changes the clock of a running engine. The engine and handlers share one clock, as they would on one machine. */
async function jumpWhileRunning(scope: RunContext): Promise<Jumped> {
  const { directory, random } = scope;
  await using testbed = await Testbed.begin({ directory, random, name: "running", checkWakeUps: false });
  const clock = directory.file("clock");
  const setClock = (offset: number): void => {
    // Replace the file atomically: libfaketime reads it on each request for the time.
    writeFileSync(`${clock}.new`, `${offsetText(offset)}\n`);
    renameSync(`${clock}.new`, clock);
  };
  setClock(0);
  // Without `FAKETIME_NO_CACHE`, libfaketime rereads the file only every ten seconds.
  const environment = { ...WALL_CLOCK_ONLY, FAKETIME_TIMESTAMP_FILE: clock, FAKETIME_NO_CACHE: "1" };
  const options = { data: testbed.data, settings: SETTINGS, environment };
  await testbed.handlers.restart(environment);
  return await withEngine(options, async (engine) => {
    await testbed.register(engine);
    const load = testbed.load(engine);
    for (const offset of RUNNING_JUMPS) {
      await load.waitInFlight(RUNNING_MS);
      setClock(offset);
    }
    await load.waitInFlight(RUNNING_MS, REQUESTS_MIN);
    await load.stop(5_000);
    await testbed.verifier.settle(engine.ingressUrl);
    const naps = await checkRecordedSleeps(engine.adminUrl, testbed.acknowledgements, testbed.verifier);
    return { testbed, jumps: RUNNING_JUMPS.length, naps };
  });
}
