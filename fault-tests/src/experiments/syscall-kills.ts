/**
 * Runs a fixed script and kills the server at each system call that changes a file or sends data: the first call of each
 * kind, then the second, and so on. The script starts with a recovery, rolls and trims the log, and ends with a clean
 * shutdown.
 */
import { cpSync, readFileSync, rmSync } from "node:fs";
import { setTimeout as wait } from "node:timers/promises";

import { EngineProcess, EngineStartError, type Exit } from "@holdfast/testkit";

import {
  byLength,
  vacuous,
  withEngine,
  type Experiment,
  type Finding,
  type RunContext,
} from "../experiment.ts";
import { HandlerProcess } from "../process/handler-process.ts";
import { tracedCalls } from "../process/traced-calls.ts";
import { watchingTracer } from "../process/tracer.ts";
import { Acknowledgements } from "../workload/acknowledgements.ts";
import { Caller } from "../workload/caller.ts";
import { Verifier } from "../workload/verifier.ts";
import type { Violation } from "../workload/violation.ts";

const SETTINGS = { "log.segmentBytes": 65_536, "checkpoint.interval": 100, "checkpoint.dirtyRows": 20 };
const SYSCALLS = [
  "openat",
  "pwrite64",
  "write",
  "writev",
  "ftruncate",
  "fdatasync",
  "fsync",
  "rename",
  "unlink",
  "mkdir",
];
/** Long enough that a few of these fill a segment. */
const LONG_TEXT = "x".repeat(12_000);
/** The time allowed for a checkpoint and the log trim that follows it. */
const CHECKPOINT_MS = 200;
/** The time allowed for a killed or stopped server to exit. */
const END_MS_MAX = 60_000;
/** The number of concurrent runs. Each run spends more time waiting than computing. */
const LANES = 3;
/** Timing-dependent calls from the rehearsal, such as checkpoint page writes, may not recur, so not every run ends in a kill. */
const KILLED_SHARE_MIN = 0.6;
/** The server writes this file at startup to measure the disk. It never reads the file. */
const PROBE_FILE = "probe.tmp";

export const syscallKills: Experiment = {
  name: "syscall-kill",
  tries: "Kills the server at every file and socket system call of a scripted run",
  minutes: 4,
  needs: ["strace"],
  run,
};

type Target = { readonly syscall: string; readonly ordinal: number };

async function run(scope: RunContext): Promise<Finding> {
  const { say } = scope;
  const lanes = await Promise.all(Array.from({ length: LANES }, (_, number) => Lane.open(scope, number)));
  try {
    const all = await findTargets(scope, lanes[0]);
    const stride = byLength(scope, { short: Math.ceil(all.length / 8), long: 1 });
    const targets = all.filter((_, index) => index % stride === 0);
    say(`${targets.length} of ${all.length} calls`);
    const queue = [...targets.entries()].reverse();
    await Promise.all(
      lanes.map(async (lane) => {
        for (let next = queue.pop(); next !== undefined; next = queue.pop()) {
          const [index, target] = next;
          await tryOne(scope, lane, target, index);
          if (index % 50 === 49) say(`${index + 1} kills`);
        }
      }),
    );
    const killed = lanes.reduce((sum, lane) => sum + lane.killed, 0);
    const verified = lanes.reduce((sum, lane) => sum + lane.verified, 0);
    return {
      rounds: targets.length,
      faults: killed,
      verified,
      violations: lanes.flatMap(({ violations }) => violations),
      notes: [`${all.length} kill points: ${countsOf(all)}`],
      vacuous: vacuous(
        [killed >= targets.length * KILLED_SHARE_MIN, `only ${killed} of ${targets.length} runs were killed`],
        [verified >= targets.length, `only ${verified} acknowledgements in ${targets.length} runs`],
      ),
    };
  } finally {
    await Promise.all(lanes.map(({ handlers }) => handlers.kill()));
  }
}

function countsOf(targets: readonly Target[]): string {
  const counted = SYSCALLS.map((name) => ({
    name,
    count: targets.filter(({ syscall }) => syscall === name).length,
  }));
  return counted
    .filter(({ count }) => count > 0)
    .map(({ name, count }) => `${count} ${name}`)
    .join(", ");
}

/** The resources shared by consecutive runs: the handlers, their ledger and the initial data directory. */
class Lane {
  readonly handlers: HandlerProcess;
  readonly ledger: string;
  /** The data directory of a killed server, with the handlers already registered. */
  readonly template: string;
  readonly violations: Violation[] = [];
  verified = 0;
  killed = 0;

  private constructor({ directory }: RunContext, number: number) {
    this.ledger = directory.file(`ledger-${number}`);
    this.template = directory.file(`template-${number}`);
    this.handlers = new HandlerProcess({ ledger: this.ledger });
  }

  static async open(scope: RunContext, number: number): Promise<Lane> {
    const lane = new Lane(scope, number);
    await lane.handlers.start();
    await withEngine({ data: lane.template, settings: SETTINGS }, (engine) =>
      engine.register(lane.handlers.url),
    );
    return lane;
  }
}

/** Runs the script. Rejects if the server dies before the script ends. */
async function runScript(
  engine: EngineProcess,
  acknowledgements: Acknowledgements,
  name: string,
): Promise<void> {
  const caller = new Caller({ ingressUrl: engine.ingressUrl, acknowledgements });
  await caller.call("flow/steps", `${name}-a`, name);
  for (let i = 0; i < 8; i++) await caller.send("client", `counter/${name}/add`, LONG_TEXT);
  await caller.passGate("client", name);
  await wait(CHECKPOINT_MS);
  await caller.send("client", "flow/nap", 10);
  await caller.call("flow/relay", `${name}-b`, name);
  await wait(CHECKPOINT_MS);
  await engine.stop();
}

/** Runs the script without faults to find the relevant system calls: those on sockets and on files in the data directory. */
async function findTargets(scope: RunContext, lane: Lane | undefined): Promise<Target[]> {
  if (lane === undefined) return [];
  const data = scope.directory.file("rehearsal");
  const trace = scope.directory.file("rehearsal.trace");
  cpSync(lane.template, data, { recursive: true });
  await withEngine({ data, settings: SETTINGS, wrapper: watchingTracer(trace, SYSCALLS) }, (engine) =>
    runScript(engine, new Acknowledgements(), "rehearsal"),
  );
  const places = new Set<string>();
  for (const { name, text, ordinal } of tracedCalls(readFileSync(trace, "utf8")))
    if (isRelevant(text, data)) places.add(`${name} ${ordinal}`);
  return [...places].map((place) => {
    const [syscall = "", ordinal] = place.split(" ");
    return { syscall, ordinal: Number(ordinal) };
  });
}

function isRelevant(text: string, data: string): boolean {
  if (text.includes(PROBE_FILE)) return false;
  return text.includes(data) || text.includes("<socket:") || text.includes("<TCP:");
}

async function tryOne(scope: RunContext, lane: Lane, target: Target, index: number): Promise<void> {
  const { syscall, ordinal } = target;
  const { template, ledger } = lane;
  const data = scope.directory.file(`run-${index}`);
  const name = `run${index}`;
  cpSync(template, data, { recursive: true });
  const acknowledgements = new Acknowledgements();
  const verifier = new Verifier({ acknowledgements, ledger, random: scope.random });
  const injection = { action: "signal=KILL", syscalls: [syscall], when: String(ordinal) };
  const trace = `${data}.trace`;
  const wrapper = watchingTracer(trace, [syscall], [injection]);
  const options = { data, settings: SETTINGS };
  try {
    const engine = await EngineProcess.start({ ...options, wrapper });
    await runScript(engine, acknowledgements, name).catch(() => undefined); // The server is expected to be killed partway through.
    const exit = await ended(engine);
    await engine.kill();
    if (exit?.signal === "SIGKILL") lane.killed += 1;
    else if (exit?.code !== 0)
      verifier.report({
        kind: "stuck",
        text: `the server was not killed, but did not shut down cleanly: ${engine.output}`,
      });
  } catch (error) {
    if (!(error instanceof EngineStartError)) throw error;
    if (error.exit?.signal === "SIGKILL") lane.killed += 1;
    else
      verifier.report({
        kind: "stuck",
        text: `the server was not killed, but failed to start: ${error.message}`,
      });
  }
  try {
    await withEngine(options, async (engine) => verifier.settle(engine.ingressUrl));
  } catch (error) {
    verifier.report({ kind: "stuck", text: String(error) });
  }
  lane.verified += verifier.verified;
  const what = `killed at ${syscall} number ${ordinal}`;
  lane.violations.push(...verifier.violations.map(({ kind, text }) => ({ kind, text: `${what}: ${text}` })));
  rmSync(data, { recursive: true });
  rmSync(trace);
}

/** Waits for the process to exit. strace exits with the same status as the traced process. */
async function ended(engine: EngineProcess): Promise<Exit | undefined> {
  await Promise.race([engine.exited, wait(END_MS_MAX, undefined, { ref: false })]);
  return engine.exit;
}
