import { readdirSync, readlinkSync } from "node:fs";

import { portGuessText } from "../../model/image-ports.ts";
import type { SlipwayClock } from "../../model/interfaces/clock.ts";
import type { HostPort, InstanceSpec } from "../../model/interfaces/region.ts";
import { findOwnedProcesses, listPids, readProcessGroupId, readProcFile } from "../../processes/orphans.ts";
import { portsWithLsof } from "../../processes/ps-and-lsof.ts";
import type { ContainerHealthcheck } from "../containers/container-healthcheck.ts";
import { probeHealth } from "./health-probe.ts";

const LISTENING = "0A";
const HEX = 16;
const PROBE_INTERVAL_MS = 25;
/**
 * The delay between startup checks, as a fraction of the elapsed startup time. It is small because requests may be held
 * until the instance is healthy.
 */
const PROBE_INTERVAL_SHARE = 0.05;
/** The interval between scans for other ports that the program listens on, in milliseconds. */
const PORTS_INTERVAL_MS = 1_000;
const PROBE_INTERVAL_MS_MAX = 500;
/** An instance counts as hung after this many consecutive checks without a response. */
const SILENT_CHECKS_MAX = 3;
/** A worker counts as started after it has run for this many milliseconds. */
const WORKER_START_MS = 1_000;
/** The interval between runs of an image's HEALTHCHECK until it first passes, in milliseconds. */
const FIRST_PASS_MS = 2_000;
const DROPPED = ["ECONNRESET", "EPIPE"];

export interface HealthTimings {
  /** The interval between health checks once an instance has been healthy, in milliseconds. */
  readonly checkMs: number;
  /** A program that listens on other ports but not on its assigned port counts as broken after this many milliseconds. */
  readonly otherPortMs: number;
}

interface WatchOptions {
  readonly clock: SlipwayClock;
  readonly times: HealthTimings;
  readonly ended: AbortSignal;
}

export interface HealthWatchTarget {
  readonly spec: InstanceSpec;
  readonly port: number;
  readonly ownPort: number;
  /** The leader of the program's process group. Undefined for a container. */
  readonly pid: number | undefined;
  /** The instance's directory. Its processes have this path in their environment. */
  readonly home: string;
  readonly healthcheck?: ContainerHealthcheck | undefined;
}

export interface InstanceHealthCallbacks {
  /** Called when the program becomes healthy. A worker has no address. */
  readonly onHealthy: (address: HostPort | undefined) => void;
  /** Called with the reason the program is not healthy yet. `isUnrecoverable` is true if waiting will not help. */
  readonly onReason: (reason: string, isUnrecoverable: boolean, isEngineGone?: boolean) => void;
  /** Called with a non-fatal problem of the image's HEALTHCHECK, and with undefined when it is resolved. */
  readonly onNote: (note: string | undefined) => void;
}

/**
 * Checks a program's health until the signal aborts. If the program hangs after it has been healthy, resolves with the
 * reason.
 */
export async function watchHealth(
  program: HealthWatchTarget,
  listener: InstanceHealthCallbacks,
  { clock, times, ended }: WatchOptions,
): Promise<string | undefined> {
  const sleep = (ms: number): Promise<void> => clock.sleep(ms, ended).catch(() => undefined);
  if (program.spec.worker !== undefined) {
    await sleep(WORKER_START_MS);
    if (!ended.aborted) listener.onHealthy(undefined);
    return undefined;
  }
  await untilHealthy(program, listener, { clock, times, ended, sleep });
  if (program.healthcheck !== undefined)
    void repeatHealthcheck(program.healthcheck, listener, { ended, sleep });
  for (let silent = 0; silent < SILENT_CHECKS_MAX;) {
    await sleep(times.checkMs);
    if (ended.aborted) return undefined;
    const { kind } = await check(program);
    silent = kind === "silent" || kind === "absent" ? silent + 1 : 0;
  }
  return ended.aborted ? undefined : `it did not respond to ${SILENT_CHECKS_MAX} consecutive health checks`;
}

async function untilHealthy(
  program: HealthWatchTarget,
  listener: InstanceHealthCallbacks,
  { clock, times, ended, sleep }: WatchOptions & Pace,
): Promise<void> {
  const { onHealthy, onReason } = listener;
  const { pid, home, spec } = program;
  const { portGuess } = spec;
  const advice = portGuess?.port === program.ownPort ? `. ${portGuessText(portGuess)}` : "";
  let elsewhereSince: number | undefined = undefined;
  let others: readonly number[] = [];
  const startedAt = clock.now();
  for (let searchedAt = startedAt; !ended.aborted;) {
    const result = await check(program, true);
    if (ended.aborted) return;
    if (result.kind === "healthy") {
      if (program.healthcheck !== undefined)
        await untilPassed(program.healthcheck, listener, { ended, sleep });
      const { port, ownPort } = program;
      if (!ended.aborted)
        onHealthy(result.address && { ...result.address, ...(ownPort !== port && { ownPort }) });
      return;
    }
    // The engine's port proxy accepts every connection, and drops it if nothing is listening in the container.
    const isDropped =
      program.spec.image !== undefined && result.kind === "silent" && DROPPED.includes(result.code);
    if (result.kind === "absent" || isDropped) {
      if (clock.now() - searchedAt >= PORTS_INTERVAL_MS)
        [others, searchedAt] = [
          await (pid === undefined ? portsOfContainer(home) : portsOfGroup(pid)),
          clock.now(),
        ];
      if (ended.aborted) return;
      elsewhereSince = others.length === 0 ? undefined : (elsewhereSince ?? clock.now());
      const isUnrecoverable =
        elsewhereSince !== undefined && clock.now() - elsewhereSince >= times.otherPortMs;
      onReason(portProblem(program.ownPort, others) + advice, isUnrecoverable);
    } else onReason(result.reason + advice, false);
    const wait = (clock.now() - startedAt) * PROBE_INTERVAL_SHARE;
    await sleep(Math.min(Math.max(wait, PROBE_INTERVAL_MS), PROBE_INTERVAL_MS_MAX));
  }
}

interface Pace {
  readonly ended: AbortSignal;
  readonly sleep: (ms: number) => Promise<void>;
}

async function untilPassed(
  healthcheck: ContainerHealthcheck,
  listener: InstanceHealthCallbacks,
  { ended, sleep }: Pace,
): Promise<void> {
  while (!ended.aborted && !healthcheck.hasPassed) {
    const { kind, reason } = await healthcheck.run(ended);
    if (kind === "passed" || kind === "unusable") {
      listener.onNote(kind === "passed" ? undefined : `The image's HEALTHCHECK cannot run (${reason}).`);
      return healthcheck.markPassed();
    }
    if (!ended.aborted)
      listener.onReason(
        `the image's HEALTHCHECK failed (${reason}). To replace it, set "health" in slipway.json`,
        false,
        kind === "unknown",
      );
    await sleep(FIRST_PASS_MS);
  }
}

/** Repeats the image's HEALTHCHECK. As in Docker, a container that becomes unhealthy is reported but keeps running. */
async function repeatHealthcheck(
  healthcheck: ContainerHealthcheck,
  listener: InstanceHealthCallbacks,
  { ended, sleep }: Pace,
): Promise<void> {
  const { intervalMs, retries } = healthcheck.settings;
  for (let failures = 0; ;) {
    await sleep(Math.max(intervalMs, PROBE_INTERVAL_MS_MAX));
    if (ended.aborted) return;
    const { kind, reason } = await healthcheck.run(ended);
    if (ended.aborted) return;
    if (kind === "unusable") return listener.onNote(`The image's HEALTHCHECK cannot run (${reason}).`);
    if (kind === "unknown") continue;
    failures = kind === "passed" ? 0 : failures + 1;
    if (failures === 0) listener.onNote(undefined);
    if (failures === retries) listener.onNote(`The image's HEALTHCHECK is failing (${reason}).`);
  }
}

function check({ spec, port }: HealthWatchTarget, isStarting = false): ReturnType<typeof probeHealth> {
  return probeHealth({ port, host: spec.host, path: spec.health, protocol: spec.protocol, isStarting });
}

function portProblem(port: number, others: readonly number[]): string {
  if (others.includes(port))
    return `it is listening on port ${port}, but not on the address in the HOST environment variable`;
  if (others.length === 0)
    return `nothing is listening on port ${port}, the value of the PORT environment variable`;
  const list = others.join(" and ");
  return `it is listening on port ${list}. It must listen on the port in the PORT environment variable, which is ${port}`;
}

/** Returns the ports that any process in the group listens on, in ascending order. Finds none on Windows. */
async function portsOfGroup(leader: number): Promise<readonly number[]> {
  if (process.platform === "darwin") return portsWithLsof(leader);
  if (process.platform !== "linux") return [];
  return listeningPorts(listPids().filter((pid) => readProcessGroupId(pid) === leader));
}

/** Returns the ports that an instance's container listens on, as seen from inside the container. Finds none on macOS. */
function portsOfContainer(home: string): readonly number[] {
  if (process.platform !== "linux") return [];
  return listeningPorts(findOwnedProcesses(home).map(String).filter(isInContainer));
}

/** Excludes the supervisor, which has the same directory in its environment but runs outside the container. */
function isInContainer(pid: string): boolean {
  return readLink(`/proc/${pid}/ns/pid`) !== readLink("/proc/self/ns/pid");
}

function listeningPorts(pids: readonly string[]): readonly number[] {
  const sockets = new Set(pids.flatMap(listSockets));
  const ports = ["net/tcp", "net/tcp6"].flatMap((table) =>
    readProcFile(pids[0] ?? "self", table)
      .split("\n")
      .map((line) => line.trim().split(/\s+/))
      .filter((fields) => fields[3] === LISTENING && sockets.has(`socket:[${fields[9]}]`))
      .map((fields) => Number.parseInt(fields[1]?.split(":")[1] ?? "", HEX)),
  );
  return [...new Set(ports)].toSorted((one, other) => one - other);
}

function listSockets(pid: string): readonly string[] {
  try {
    return readdirSync(`/proc/${pid}/fd`).map((file) => readLink(`/proc/${pid}/fd/${file}`));
  } catch {
    return []; // The process has exited, or belongs to another user.
  }
}

function readLink(path: string): string {
  try {
    return readlinkSync(path);
  } catch {
    return ""; // The file was closed in the meantime.
  }
}
