/**
 * Stops a container's processes from the host, so it needs no helper program in the image. Linux only.
 *
 * An engine signals only the main process. When that process exits, the container's init exits too, and the kernel kills all
 * remaining processes. A shell or npm exits without waiting for its child. This module therefore suspends init, signals the
 * main process, and then signals each process that loses its parent. A master process that waits for its children remains
 * their parent, so only the master signals them.
 *
 * A suspended init does not reap its children, so their pids cannot be reused. SIGKILL still kills init, and the container
 * with it.
 */

import { readdirSync, readFileSync, readlinkSync } from "node:fs";
import { setTimeout as delay } from "node:timers/promises";

import { findAllWithin } from "../../processes/leftovers.ts";

const POLL_MS = 20;
/** Matches init programs that forward signals to the whole process group. */
const SIGNALS_GROUP = /^[^\0]*(dumb-init[^\0/]*\0(?!-c\0|--single-child\0)|tini[^\0/]*\0(-\w+\0)*-\w*g)/;

/**
 * Resolves with true when no process is left. Resolves with false, without sending a stop signal, if the processes are
 * inaccessible.
 */
export async function stopGracefully(home: string, signal: number, graceMs: number): Promise<boolean> {
  const init = findAllWithin(home).find(isInit);
  if (init === undefined || !send(init, "SIGSTOP")) return false;
  try {
    // The kernel lists children in the order in which they were forked or adopted.
    const [main, ...daemons] = childrenOf(init);
    if (main === undefined) return false;
    const forwarded = new Map(forwardingTargetsOf(main, signal).map((pid) => [pid, activityOf(pid)]));
    const halfTime = performance.now() + graceMs / 2;
    const signalled = new Set<number>();
    for (let live = [main]; live.length > 0; live = await liveChildrenOf(init)) {
      for (const pid of live.filter((each) => !signalled.has(each))) {
        // The main process may need a daemon while it shuts down.
        if (daemons.includes(pid) && live.includes(main)) continue;
        // In `app | tee`, stopping the reader first would kill the program with SIGPIPE on its next write.
        if (live.some((other) => other !== pid && isPiped(other, pid))) continue;
        // Many programs abort on a second signal. A process that has not run since the first signal was sent cannot have
        // received it.
        const mayHaveSignal = forwarded.has(pid) && forwarded.get(pid) !== activityOf(pid);
        if (mayHaveSignal && performance.now() < halfTime) continue;
        signalled.add(pid);
        send(pid, signal);
      }
    }
    return true;
  } finally {
    send(init, "SIGCONT");
  }
}

async function liveChildrenOf(init: number): Promise<number[]> {
  await delay(POLL_MS);
  const live = (): number[] => childrenOf(init).filter(isAlive);
  const found = live();
  // If a process exits during the first listing, its children have been reparented by the second.
  return found.length > 0 ? found : live();
}

/** Returns the descendants to which an ancestor may forward the signal. */
function forwardingTargetsOf(pid: number, signal: number, isInGroup = false): readonly number[] {
  const hasHandler = ((BigInt(`0x0${fieldOf(pid, "SigCgt")}`) >> BigInt(signal - 1)) & 1n) === 1n;
  const signalsGroup = isInGroup || SIGNALS_GROUP.test(read(`/proc/${pid}/cmdline`));
  return childrenOf(pid).flatMap((child) => [
    ...(hasHandler || signalsGroup ? [child] : []),
    ...forwardingTargetsOf(child, signal, signalsGroup),
  ]);
}

function isPiped(writer: number, reader: number): boolean {
  try {
    const input = readlinkSync(`/proc/${reader}/fd/0`);
    return input.startsWith("pipe:") && input === readlinkSync(`/proc/${writer}/fd/1`);
  } catch {
    return false; // A process has exited, or has closed the descriptor.
  }
}

/** Returns a value that changes whenever the process's main thread has run. */
function activityOf(pid: number): string {
  const isRunning = fieldOf(pid, "State").startsWith("R");
  return isRunning ? String(performance.now()) : fieldOf(pid, "voluntary_ctxt_switches");
}

/** Returns true if the process is PID 1 of a nested PID namespace. */
function isInit(pid: number): boolean {
  return fieldOf(pid, "NSpid").endsWith("\t1");
}

/** A process whose main thread has exited is shown as a zombie while its other threads run. */
function isAlive(pid: number): boolean {
  return /^[^ZX]/.test(fieldOf(pid, "State")) || Number(fieldOf(pid, "Threads")) > 1;
}

function childrenOf(pid: number): readonly number[] {
  try {
    return readdirSync(`/proc/${pid}/task`)
      .flatMap((thread) => read(`/proc/${pid}/task/${thread}/children`).match(/\d+/g) ?? [])
      .map(Number);
  } catch {
    return []; // The process has exited.
  }
}

function fieldOf(pid: number, name: string): string {
  return new RegExp(`^${name}:\\t(.*)$`, "m").exec(read(`/proc/${pid}/status`))?.[1] ?? "";
}

function read(path: string): string {
  try {
    return readFileSync(path, "latin1");
  } catch {
    return ""; // The process has exited.
  }
}

function send(pid: number, signal: number | NodeJS.Signals): boolean {
  try {
    return process.kill(pid, signal);
  } catch {
    return false; // The process has exited, or belongs to another user.
  }
}
