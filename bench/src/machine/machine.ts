import { readFileSync, statfsSync } from "node:fs";
import { cpus, loadavg, release, totalmem, type } from "node:os";

export interface Machine {
  readonly cpu: string;
  readonly cores: number;
  readonly memoryBytes: number;
  readonly kernel: string;
  readonly fileSystem: string;
  readonly node: string;
  /** The one-minute load average at the start of the run. A high value means that other processes were busy. */
  readonly loadBefore: number;
}

/** Describes the machine, including the file system that holds `directory`. */
export function describeMachine(directory: string): Machine {
  const processors = cpus();
  return {
    cpu: processors[0]?.model.trim() ?? "unknown",
    cores: processors.length,
    memoryBytes: totalmem(),
    kernel: `${type()} ${release()}`,
    fileSystem: fileSystemOf(directory),
    node: process.version,
    loadBefore: loadavg()[0] ?? 0,
  };
}

function fileSystemOf(directory: string): string {
  if (process.platform !== "linux") return `type ${statfsSync(directory).type}`;
  const mounts = readFileSync("/proc/self/mounts", "utf8")
    .split("\n")
    .map((line) => line.split(" "))
    .filter(([, path = ""]) => path !== "" && `${directory}/`.startsWith(path === "/" ? "/" : `${path}/`));
  const deepest = mounts.toSorted((a, b) => (b[1] ?? "").length - (a[1] ?? "").length)[0];
  return deepest?.[2] ?? "unknown";
}
