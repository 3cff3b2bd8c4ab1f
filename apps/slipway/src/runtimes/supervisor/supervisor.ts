// The parent process of an application instance. The supervisor and its instance outlive Slipway (`processes/detached-process-socket.ts`). The
// supervisor writes the instance's log, records its exit, and restarts it while Slipway is not running.
//
//   node supervisor.ts SOCKET LINGER_MS FILE [container]
//
// The command arrives over the socket, because it contains secrets and every local user can read command lines. Nothing runs
// before the command arrives, so a supervisor that Slipway never reached has no effect.

import { rmSync, writeFileSync } from "node:fs";
import type { Socket } from "node:net";
import { setTimeout as delay } from "node:timers/promises";

import { DetachedProcessSocket } from "../../processes/detached-process-socket.ts";
import { onJsonLine, sendJsonLine } from "../../processes/json-lines.ts";
import { ProcessGroup } from "../../processes/process-group.ts";
import { RotatingLog } from "../../processes/rotating-log.ts";
import type {
  SupervisorReport,
  ProgramExit,
  SupervisorSpec,
  SupervisorRestartInfo,
  AppSupervisorCommand,
} from "./supervisor-messages.ts";

/**
 * The path of this module. Slipway imports the constant, which puts the module in Node's compile cache before the first
 * supervisor starts. Without the cache, a supervisor strips the TypeScript types itself and uses more than twice the memory
 * for its whole lifetime.
 */
export const SUPERVISOR_PATH = import.meta.filename;

/** How long connected Slipway processes have to read the last message, in milliseconds. */
const EXIT_DELAY_MS = 5_000;
/** The delay before a restart, in milliseconds. It doubles after each run that is shorter than the maximum delay. */
const BACKOFF_MS = 200;
const BACKOFF_MS_MAX = 10_000;

const holders = new Set<Socket>();
let lifeline: DetachedProcessSocket | undefined = undefined;
let state: SupervisorReport = { kind: "idle" };
let program: Pick<ProcessGroup, "pid" | "exited" | "end"> | undefined = undefined;
/** Aborts the delay between two runs of the program. */
let pause: AbortController | undefined = undefined;
let graceMs = 0;
let isEnding = false;

/** Loaded on demand, to save memory in supervisors of plain processes. */
let containers: typeof import("../container-engine/container-run.ts") | undefined = undefined;

if (process.argv[1] === SUPERVISOR_PATH) {
  if (process.argv.at(-1) === "container") containers = await import("../container-engine/container-run.ts");
  lifeline = await DetachedProcessSocket.open({
    words: process.argv.slice(2),
    onHolder: hold,
    onAbandoned: () => end(graceMs),
  });
  // Service managers may signal all processes of a service.
  for (const signal of ["SIGTERM", "SIGINT", "SIGHUP"] as const) process.on(signal, () => end(graceMs));
}

function hold(holder: Socket): void {
  holders.add(holder);
  holder.once("close", () => holders.delete(holder));
  onJsonLine(holder, (message) => handleCommand(message as AppSupervisorCommand));
  sendJsonLine(holder, state);
  pause?.abort(); // Slipway now knows about the exit, and restarts the program itself.
}

function handleCommand(message: AppSupervisorCommand): void {
  if (message.kind === "end") end(message.graceMs);
  else if (state.kind === "idle" && !isEnding) void supervise(message.run); // `supervise` handles its own errors.
}

function end(withinMs: number): void {
  isEnding = true;
  pause?.abort();
  if (state.kind === "idle") shutDown();
  else program?.end(withinMs);
}

async function supervise(run: SupervisorSpec): Promise<void> {
  ({ graceMs } = run);
  let revivals: SupervisorRestartInfo | undefined;
  for (let count = 1, pauseMs = 0; ; count++) {
    const begin = performance.now();
    const exit = await runOnce(run, revivals);
    // A program with a linger time of 0 is a one-off command, which is expected to exit.
    if (isEnding || holders.size > 0 || lifeline?.lingerMs === 0) break;
    const wasShort = performance.now() - begin < BACKOFF_MS_MAX;
    pauseMs = wasShort ? Math.min(2 * pauseMs || BACKOFF_MS, BACKOFF_MS_MAX) : 0;
    const { signal } = (pause = new AbortController());
    await delay(pauseMs, undefined, { signal }).catch(() => undefined);
    if (signal.aborted) break;
    revivals = { count, at: exit.at, reason: exit.reason };
  }
  shutDown();
}

async function runOnce(
  run: SupervisorSpec,
  revivals: SupervisorRestartInfo | undefined,
): Promise<ProgramExit> {
  const { note, exitFile } = run;
  const log = new RotatingLog(run.log);
  if (revivals !== undefined) {
    log.note(`${new Date().toISOString()} restarting the instance while Slipway is not running`);
    ignoreErrors(() => rmSync(exitFile, { force: true }));
  }
  program =
    run.container === undefined || containers === undefined
      ? ProcessGroup.start({ ...run, onOutput: (data) => log.write(data, Date.now()) })
      : new containers.ContainerRun(run.container, {
          onOutput: ({ data }) => log.write(data, Date.now()),
          onNote: (text) => log.note(`${new Date().toISOString()} ${text}`),
        });
  broadcast({ kind: "running", pid: program.pid, graceMs, startedAt: Date.now(), note, revivals });
  const end = await program.exited;
  program = undefined;
  const exit: ProgramExit = { ...end, at: Date.now(), wasAsked: isEnding, note };
  if (!isEnding) log.note(`${new Date(exit.at).toISOString()} ${end.reason}`);
  log.close();
  // Write the exit file before sending the message. If Slipway dies in between, it finds the file at its next start.
  ignoreErrors(() => writeFileSync(exitFile, JSON.stringify(exit), { mode: 0o600 }));
  broadcast({ kind: "exited", exit });
  return exit;
}

function ignoreErrors(write: () => void): void {
  try {
    write();
  } catch {
    // The disk is full, or the instance's directory is gone. A connected Slipway is still notified.
  }
}

function broadcast(message: SupervisorReport): void {
  state = message;
  for (const holder of holders) sendJsonLine(holder, message);
}

function shutDown(): void {
  lifeline?.close();
  setTimeout(() => process.exit(), EXIT_DELAY_MS).unref();
}
