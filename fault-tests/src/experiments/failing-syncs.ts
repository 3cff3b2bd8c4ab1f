/**
 * Makes the nth sync fail with EIO, for many values of n and in any thread. If a log sync fails, the process must exit
 * immediately without sending another response, because the data that the kernel returns for that file may not be on disk.
 */
import { existsSync, readFileSync, rmSync } from "node:fs";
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
import { tracedCalls, type TracedCall } from "../process/traced-calls.ts";
import { watchingTracer } from "../process/tracer.ts";
import { Testbed } from "../workload/testbed.ts";

const SETTINGS = { "checkpoint.interval": 150, "checkpoint.dirtyRows": 50, "log.segmentBytes": 262_144 };
/** The exit code that docs/reference/cli.md specifies for an engine failure. */
const EXIT_ENGINE_FAILED = 70;
/** The maximum time from the failure to process exit. It is generous because the tracer is slow and the machine may be too. */
const END_MS_MAX = 60_000;
/** The grace period for responses that were already in flight when the sync failed. */
const IN_TRANSIT_MS = 5_000;
/** The maximum time that the load runs while waiting for the targeted sync. */
const LIFE_MS_MAX = 15_000;
const POLL_MS = 200;
/** How long the load continues after a failure that the server may survive. */
const AFTERLIFE_MS = 1_000;

export const failingSyncs: Experiment = {
  name: "failing-sync",
  tries: "Fails the nth fdatasync or fsync of the log or the store with EIO",
  minutes: 1.5,
  needs: ["strace"],
  run,
};

type Tally = { log: number; store: number; start: number; slowest: number };

async function run(scope: RunContext): Promise<Finding> {
  await using testbed = await Testbed.begin({ directory: scope.directory, random: scope.random });
  await withEngine({ data: testbed.data, settings: SETTINGS }, (engine) => testbed.register(engine));
  // Startup performs about 20 syncs on the main thread. Log and store syncs are counted separately, per thread.
  const ordinals = byLength(scope, {
    short: [2, 40],
    long: [1, 2, 3, 4, 5, 7, 10, 15, 20, 23, 26, 29, 32, 35, 40, 50, 60, 80, 100],
  });
  const faults = [
    ...ordinals.map((ordinal) => ({ syscall: "fdatasync", ordinal })),
    ...byLength(scope, { short: [2], long: [1, 2, 3, 4, 6, 8, 10, 12] }).map((ordinal) => ({
      syscall: "fsync",
      ordinal,
    })),
  ];
  const tally: Tally = { log: 0, store: 0, start: 0, slowest: 0 };
  let injected = 0;
  for (const { syscall, ordinal } of faults) {
    if (await failOne(scope, testbed, { syscall, ordinal }, tally)) injected += 1;
    await withEngine({ data: testbed.data, settings: SETTINGS }, (engine) =>
      testbed.verifier.settle(engine.ingressUrl),
    );
  }
  const { verified, violations } = testbed.verifier;
  return {
    rounds: faults.length,
    faults: injected,
    verified,
    violations,
    notes: [
      `${tally.start} × refused to start, ${tally.log} × exited while serving (slowest after ${tally.slowest.toFixed(0)} ms), ${tally.store} × the failed sync was outside the log`,
    ],
    vacuous: vacuous(
      [injected >= faults.length * 0.7, `only ${injected} of ${faults.length} syncs failed`],
      [tally.log > 0, "no log sync failed while the server was serving requests"],
      [verified > faults.length, `only ${verified} acknowledgements`],
    ),
  };
}

/** Injects one sync failure. Returns true if the failure occurred. */
async function failOne(
  scope: RunContext,
  testbed: Testbed,
  fault: { readonly syscall: string; readonly ordinal: number },
  tally: Tally,
): Promise<boolean> {
  const { syscall, ordinal } = fault;
  const trace = scope.directory.file("sync.trace");
  const injection = { action: "error=EIO", syscalls: [syscall], when: String(ordinal) };
  const wrapper = watchingTracer(trace, [syscall, "write", "writev"], [injection]);
  const what = `${syscall} number ${ordinal} failed`;
  try {
    const engine = await EngineProcess.start({ data: testbed.data, settings: SETTINGS, wrapper });
    const load = testbed.load(engine);
    for (let lived = 0; lived < LIFE_MS_MAX && injectedIn(callsIn(trace)).length === 0; lived += POLL_MS)
      await Promise.race([engine.exited, wait(POLL_MS)]);
    const hasLogFailed = (): boolean => logs(injectedIn(callsIn(trace))) !== undefined;
    if (!hasLogFailed()) await Promise.race([engine.exited, wait(AFTERLIFE_MS)]);
    // If a log sync failed, the process must exit. The log's thread can reach its failure after another thread has.
    const mustExit = hasLogFailed();
    if (mustExit) await Promise.race([engine.exited, wait(END_MS_MAX, undefined, { ref: false })]);
    const endedAt = Date.now();
    const { exit } = engine;
    await engine.kill();
    await load.stop(0);
    const calls = callsIn(trace);
    // A log sync that failed after the check above gave the process no time to exit before the kill.
    const isJudged = (call: TracedCall): boolean =>
      mustExit || exit !== undefined || logs([call]) === undefined;
    const failures = injectedIn(calls).filter(isJudged);
    if (failures.length === 0) return false;
    checkRun(testbed, { what, failures, exit: exit?.code, endedAt, calls }, tally);
  } catch (error) {
    if (!(error instanceof EngineStartError)) throw error;
    if (injectedIn(callsIn(trace)).length === 0) {
      testbed.verifier.report({
        kind: "stuck",
        text: `the server failed to start although no sync failed: ${error.message}`,
      });
      return false;
    }
    tally.start += 1;
    if (error.exit?.code !== EXIT_ENGINE_FAILED)
      testbed.verifier.report({ kind: "wrong", text: `${what}: ${error.message}` });
  } finally {
    rmSync(trace, { force: true });
  }
  return true;
}

function callsIn(trace: string): TracedCall[] {
  return existsSync(trace) ? tracedCalls(readFileSync(trace, "utf8")) : [];
}

/** Returns the calls into which strace injected a failure. */
function injectedIn(calls: readonly TracedCall[]): TracedCall[] {
  return calls.filter(({ text }) => text.includes("(INJECTED)"));
}

/** Returns the first failed log sync. */
function logs(failures: readonly TracedCall[]): TracedCall | undefined {
  return failures.find(({ text }) => /\.segment>|\.spare>|\/log>/.test(text));
}

type ProcessRun = {
  readonly what: string;
  /** One failure for each thread that reached the targeted sync. */
  readonly failures: readonly TracedCall[];
  /** The exit code, or `undefined` if the process was still running. */
  readonly exit: number | null | undefined;
  readonly endedAt: number;
  readonly calls: readonly TracedCall[];
};

function checkRun(
  { verifier }: Testbed,
  { what, failures, exit, endedAt, calls }: ProcessRun,
  tally: Tally,
): void {
  const ofLog = logs(failures);
  if (ofLog === undefined) {
    if (exit === undefined) tally.store += 1;
    // Exiting is not required in this case, but it is always safe.
    else if (exit === EXIT_ENGINE_FAILED) tally.store += 1;
    else
      verifier.report({
        kind: "wrong",
        text: `${what} (${failures[0]?.text}): the server exited with code ${exit}`,
      });
    return;
  }
  if (exit === undefined) {
    verifier.report({ kind: "stuck", text: `${what} (${ofLog.text}), but the server kept running` });
    return;
  }
  tally.log += 1;
  const endMs = endedAt - ofLog.at * 1_000;
  tally.slowest = Math.max(tally.slowest, endMs);
  if (exit !== EXIT_ENGINE_FAILED)
    verifier.report({ kind: "wrong", text: `${what} (${ofLog.text}): the server exited with code ${exit}` });
  if (endMs > END_MS_MAX)
    verifier.report({ kind: "stuck", text: `${what}: the server took ${endMs.toFixed(0)} ms to exit` });
  const isLate = ({ at, text }: TracedCall): boolean =>
    (at - ofLog.at) * 1_000 > IN_TRANSIT_MS && /"HTTP\/1\.1 20[02]/.test(text);
  const late = calls.find(isLate);
  if (late !== undefined)
    verifier.report({
      kind: "wrong",
      text: `${what} (${ofLog.text}), but the server later responded with ${late.text}`,
    });
}
