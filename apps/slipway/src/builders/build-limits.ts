import { lstat, readdir } from "node:fs/promises";
import { totalmem } from "node:os";
import { dirname, join } from "node:path";

import { TerminalError } from "@holdfast/sdk/v1";

import { listPids, readProcessGroupId, readProcFile } from "../processes/orphans.ts";
import { memoryWithPs } from "../processes/ps-and-lsof.ts";
import { requireFreeSpace } from "../storage/free-space.ts";

const MB = 1024 * 1024;
const MINUTE_MS = 60_000;
/** The interval between free-space checks. It is short because a build can fill a disk within seconds. */
const FREE_SPACE_INTERVAL_MS = 200;
/**
 * Memory and directory size are expensive to measure, so they are checked less often. Measuring takes at most a tenth of the
 * elapsed time.
 */
const MEASURE_INTERVAL_MS = 1_000;
const MEASURE_PAUSE = 10;
const BYTES_PER_BLOCK = 512;
const BYTES_PER_KB = 1024;

export interface BuildLimits {
  readonly timeMs: number;
  readonly logBytes: number;
  /** The maximum disk usage of a build's directory. */
  readonly diskBytes: number;
  /** The maximum combined memory of a build's processes. Not enforced on Windows. */
  readonly memoryBytes: number;
  /**
   * The maximum number of concurrent builds. A build that has run longer than `sliceMs` no longer counts toward this limit
   * for other projects.
   */
  readonly atOnce: number;
  /** The maximum total number of concurrent builds. */
  readonly atMost: number;
  /** How long a build may block the builds of other projects. */
  readonly sliceMs: number;
  /** How long to keep retrying when the registry does not accept the built image. */
  readonly registryMs: number;
}

export const BUILD_LIMITS: BuildLimits = {
  timeMs: 20 * MINUTE_MS,
  logBytes: 10 * MB,
  diskBytes: 6 * 1024 * MB,
  memoryBytes: Math.min(totalmem(), process.constrainedMemory() || totalmem()) * 0.75,
  atOnce: 2,
  // Leaves two free slots even if all production and preview builds of two projects hang.
  atMost: 10,
  sliceMs: 15_000,
  registryMs: 12 * MINUTE_MS,
};

/** Aborts `signal` with an error when a build exceeds a limit. Dispose of it when the build finishes. */
export class BuildLimitMonitor implements Disposable {
  readonly groups = new Set<number>();
  readonly #directory: string;
  readonly #limits: BuildLimits;
  readonly #exceeded = new AbortController();
  readonly #timers: readonly NodeJS.Timeout[];
  #memoryBytes = 0;
  #measureAt = 0;
  #isChecking = false;

  constructor(directory: string, limits: BuildLimits) {
    this.#directory = directory;
    this.#limits = limits;
    const minutes = Math.round(limits.timeMs / MINUTE_MS);
    const late = (): void =>
      this.#end(
        "build_timeout",
        `The build timed out after ${minutes === 0 ? `${limits.timeMs} ms` : `${minutes} minute${minutes === 1 ? "" : "s"}`}.`,
      );
    this.#timers = [
      setTimeout(late, limits.timeMs),
      setInterval(
        () => void this.#check().catch((error: unknown) => this.#exceeded.abort(error)),
        FREE_SPACE_INTERVAL_MS,
      ),
    ];
  }

  get signal(): AbortSignal {
    return this.#exceeded.signal;
  }

  /** The memory usage of the build's processes at the last measurement. */
  get memoryBytes(): number {
    return this.#memoryBytes;
  }

  [Symbol.dispose](): void {
    for (const timer of this.#timers) clearTimeout(timer);
  }

  async #check(): Promise<void> {
    const { diskBytes, memoryBytes } = this.#limits;
    if (this.#isChecking) return;
    this.#isChecking = true;
    try {
      await requireFreeSpace(dirname(this.#directory), 0);
      const begin = performance.now();
      if (begin < this.#measureAt) return;
      this.#memoryBytes =
        process.platform === "darwin" ? await memoryWithPs(this.groups) : measureMemory(this.groups);
      if (this.#memoryBytes > memoryBytes) {
        this.#end(
          "build_oom",
          `The build was killed for exceeding its memory limit of ${formatMegabytes(memoryBytes)}.`,
        );
      }
      if ((await sizeOnDisk(this.#directory)) > diskBytes) {
        this.#end(
          "build_too_large",
          `The build was killed for exceeding its disk limit of ${formatMegabytes(diskBytes)}.`,
        );
      }
      const end = performance.now();
      this.#measureAt = end + Math.max(MEASURE_INTERVAL_MS, MEASURE_PAUSE * (end - begin));
    } finally {
      this.#isChecking = false;
    }
  }

  #end(code: string, message: string): void {
    this.#exceeded.abort(new TerminalError(message, { code, status: 422 }));
  }
}

function formatMegabytes(bytes: number): string {
  return `${Math.round(bytes / MB).toLocaleString("en-US")} MB`;
}

/** Returns a directory's disk usage. Files deleted during the scan count as zero. */
export async function sizeOnDisk(folder: string): Promise<number> {
  let bytes = 0;
  for (const entry of await readdir(folder, { withFileTypes: true }).catch(() => [])) {
    const path = join(folder, entry.name);
    if (entry.isDirectory()) bytes += await sizeOnDisk(path);
    else if (entry.isFile())
      bytes += ((await lstat(path).catch(() => undefined))?.blocks ?? 0) * BYTES_PER_BLOCK;
  }
  return bytes;
}

/** Returns the anonymous (not file-backed) resident memory of the processes in these groups. */
function measureMemory(groups: ReadonlySet<number>): number {
  if (process.platform !== "linux") return 0;
  return listPids()
    .filter((name) => groups.has(readProcessGroupId(name)))
    .map((pid) => Number(/^RssAnon:\s*(\d+)/m.exec(readProcFile(pid, "status"))?.[1] ?? 0) * BYTES_PER_KB)
    .reduce((sum, bytes) => sum + bytes, 0);
}
