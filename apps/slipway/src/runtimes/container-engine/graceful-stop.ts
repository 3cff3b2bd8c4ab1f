/**
 * Stops a container's processes from the host, so that the image needs no helper program. Linux only.
 *
 * An engine signals only the main process. When that process exits, the container's init exits too, and the kernel kills all
 * remaining processes. If the main process is a shell or npm, it exits without waiting for its child. This module therefore
 * suspends init, signals the main process, and then signals each process that becomes orphaned. The children of a master
 * process that waits for them are never orphaned, so they receive signals only from the master.
 *
 * A suspended init does not reap its children, so their PIDs cannot be reused. SIGKILL still kills init, which stops the
 * container.
 */

import { readdirSync, readlinkSync } from "node:fs";
import { setTimeout as delay } from "node:timers/promises";

import { findOwnedProcesses, readProcFile, signalProcess } from "../../processes/orphans.ts";

const POLL_MS = 20;
/** Matches init programs that forward signals to the whole process group. */
const SIGNALS_GROUP = /^[^\0]*(dumb-init[^\0/]*\0(?!-c\0|--single-child\0)|tini[^\0/]*\0(-\w+\0)*-\w*g)/;

/**
 * Stops the container's processes and resolves with true when none is left. If the processes are inaccessible, resolves with
 * false without sending a stop signal.
 */
export async function stopContainer(home: string, signal: number, graceMs: number): Promise<boolean> {
  const init = findOwnedProcesses(home).find(isInit);
  if (init === undefined || !signalProcess(init, "SIGSTOP")) return false;
  try {
    // The kernel lists children in the order in which they were forked or adopted.
    const [main, ...daemons] = childPids(init);
    if (main === undefined) return false;
    const forwarded = new Map(forwardingTargets(main, signal).map((pid) => [pid, activityStamp(pid)]));
    const halfTime = performance.now() + graceMs / 2;
    const signalled = new Set<number>();
    for (let live = [main]; live.length > 0; live = await liveChildren(init)) {
      for (const pid of live.filter((each) => !signalled.has(each))) {
        // The main process may need a daemon while it shuts down.
        if (daemons.includes(pid) && live.includes(main)) continue;
        // In `app | tee`, stopping the reader first would kill the program with SIGPIPE on its next write.
        if (live.some((other) => other !== pid && isPiped(other, pid))) continue;
        // Many programs abort on a second signal, so wait before signaling a process whose parent might have forwarded the
        // first one. If the process has not been scheduled since the first signal was sent, it cannot have received that
        // signal.
        const mayHaveSignal = forwarded.has(pid) && forwarded.get(pid) !== activityStamp(pid);
        if (mayHaveSignal && performance.now() < halfTime) continue;
        signalled.add(pid);
        signalProcess(pid, signal);
      }
    }
    return true;
  } finally {
    signalProcess(init, "SIGCONT");
  }
}

async function liveChildren(init: number): Promise<number[]> {
  await delay(POLL_MS);
  const live = (): number[] => childPids(init).filter(isAlive);
  const found = live();
  // List the children again before reporting that none is left. If a process exited during the first listing, its children
  // have been reparented to init by now.
  return found.length > 0 ? found : live();
}

/** Returns the descendants to which an ancestor may forward the signal. */
function forwardingTargets(pid: number, signal: number, isInGroup = false): readonly number[] {
  const hasHandler = ((BigInt(`0x0${readField(pid, "SigCgt")}`) >> BigInt(signal - 1)) & 1n) === 1n;
  const signalsGroup = isInGroup || SIGNALS_GROUP.test(readProcFile(pid, "cmdline"));
  return childPids(pid).flatMap((child) => [
    ...(hasHandler || signalsGroup ? [child] : []),
    ...forwardingTargets(child, signal, signalsGroup),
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
function activityStamp(pid: number): string {
  const isRunning = readField(pid, "State").startsWith("R");
  return isRunning ? String(performance.now()) : readField(pid, "voluntary_ctxt_switches");
}

/** Returns true if the process is PID 1 of a nested PID namespace. */
function isInit(pid: number): boolean {
  return readField(pid, "NSpid").endsWith("\t1");
}

/**
 * Returns whether the process is running. Also checks the thread count, because a process is shown as a zombie once its main
 * thread has exited, even if other threads still run.
 */
function isAlive(pid: number): boolean {
  return /^[^ZX]/.test(readField(pid, "State")) || Number(readField(pid, "Threads")) > 1;
}

function childPids(pid: number): readonly number[] {
  try {
    return readdirSync(`/proc/${pid}/task`)
      .flatMap((thread) => readProcFile(pid, `task/${thread}/children`).match(/\d+/g) ?? [])
      .map(Number);
  } catch {
    return []; // The process has exited.
  }
}

function readField(pid: number, name: string): string {
  return new RegExp(`^${name}:\\t(.*)$`, "m").exec(readProcFile(pid, "status"))?.[1] ?? "";
}
