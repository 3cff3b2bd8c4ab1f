/** Reads the resource usage of processes from /proc. On systems other than Linux, all values are zero or unknown. */
import { execFileSync } from "node:child_process";
import { readdirSync, readFileSync } from "node:fs";

export interface Usage {
  readonly cpuMicros: number;
  readonly residentBytes: number;
}

const MICROS_PER_SECOND = 1e6;
const NANOS_PER_MS = 1e6;
const NANOS_PER_MICRO = 1e3;
const BYTES_PER_KIB = 1_024;
/** Field indexes in /proc/PID/stat, counted from the field after the program name, which may contain spaces. */
const FIELD_PARENT = 1;
const FIELD_USER_TIME = 11;
const FIELD_SYSTEM_TIME = 12;
const FIELD_CHILDREN_USER_TIME = 13;
const FIELD_CHILDREN_SYSTEM_TIME = 14;

const ticksPerSecond = process.platform === "linux" ? Number(execFileSync("getconf", ["CLK_TCK"])) : 100;

/** Returns the total usage of these processes and all their descendants, including descendants that have exited. */
export function usageOf(pids: readonly number[]): Usage {
  let cpuMicros = 0;
  let residentBytes = 0;
  for (const pid of withDescendants(pids)) {
    cpuMicros += cpuMicrosOf(pid);
    residentBytes += statusBytes(pid, /^VmRSS:\s+(\d+)/m);
  }
  return { cpuMicros, residentBytes };
}

/** Returns the sum of the highest resident memory that each of these processes has had. */
export function peakResidentBytes(pids: readonly number[]): number {
  return pids.reduce((sum, pid) => sum + statusBytes(pid, /^VmHWM:\s+(\d+)/m), 0);
}

/** Returns the CPU time of a process's main thread. The kernel updates it at every scheduler tick and context switch. */
export function mainThreadCpuMs(pid: number): number {
  const [nanoseconds] = read(`/proc/${pid}/task/${pid}/schedstat`).split(" ");
  if (nanoseconds === "") throw new Error(`cannot read the CPU time of process ${pid}`);
  return Number(nanoseconds) / NANOS_PER_MS;
}

/** Returns the CPU time of a process's current threads, with the same precision as `mainThreadCpuMs`. */
export function allThreadsCpuMs(pid: number): number {
  let nanoseconds = 0;
  for (const thread of readdirSync(`/proc/${pid}/task`))
    nanoseconds += Number(read(`/proc/${pid}/task/${thread}/schedstat`).split(" ")[0]);
  return nanoseconds / NANOS_PER_MS;
}

export interface ThreadUsage {
  readonly name: string;
  readonly isMain: boolean;
  readonly cpuMicros: number;
  /** The bytes that the thread has passed to write calls. */
  readonly writtenBytes: number;
}

/** Returns the usage of each current thread of a process. */
export function threadsOf(pid: number): readonly ThreadUsage[] {
  return readdirSync(`/proc/${pid}/task`).map((thread) => {
    const file = (name: string): string => read(`/proc/${pid}/task/${thread}/${name}`);
    return {
      name: file("comm").trim(),
      isMain: thread === String(pid),
      cpuMicros: Number(file("schedstat").split(" ")[0]) / NANOS_PER_MICRO,
      writtenBytes: Number(/^wchar: (\d+)/m.exec(file("io"))?.[1] ?? 0),
    };
  });
}

export function openDescriptors(pid: number): number {
  return readdirSync(`/proc/${pid}/fd`).length;
}

function cpuMicrosOf(pid: number): number {
  const fields = statOf(pid);
  const ticks = [
    FIELD_USER_TIME,
    FIELD_SYSTEM_TIME,
    FIELD_CHILDREN_USER_TIME,
    FIELD_CHILDREN_SYSTEM_TIME,
  ].reduce((sum, field) => sum + Number(fields[field] ?? 0), 0);
  return (ticks / ticksPerSecond) * MICROS_PER_SECOND;
}

function statusBytes(pid: number, field: RegExp): number {
  return Number(field.exec(read(`/proc/${pid}/status`))?.[1] ?? 0) * BYTES_PER_KIB;
}

function withDescendants(roots: readonly number[]): ReadonlySet<number> {
  const found = new Set(roots);
  if (process.platform !== "linux") return found;
  const parents = new Map<number, number>();
  for (const name of readdirSync("/proc")) {
    if (/^\d+$/.test(name)) parents.set(Number(name), Number(statOf(Number(name))[FIELD_PARENT] ?? 0));
  }
  for (let before = -1; before !== found.size;) {
    before = found.size;
    for (const [pid, parent] of parents) if (found.has(parent)) found.add(pid);
  }
  return found;
}

function statOf(pid: number): readonly string[] {
  const text = read(`/proc/${pid}/stat`);
  return text.slice(text.lastIndexOf(")") + 2).split(" ");
}

function read(path: string): string {
  try {
    return readFileSync(path, "utf8");
  } catch {
    return ""; // The process has exited, or we lack permission to inspect it.
  }
}
