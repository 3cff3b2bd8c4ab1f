/** Monitors the disk that holds the data directory: how full it is and how much of it the data uses. */

import { formatBytes } from "@holdfast/protocol";

import { type DiskSpace, type DiskUsage, readDiskUsage, type ServerProblem } from "../../base/index.ts";

/** The interval between checks. A check reads the names and sizes of a few dozen files, off the engine's thread. */
const INTERVAL_MS = 10_000;
/** A disk is nearly full if less than this fraction is free and the free space is also below `FREE_BYTES_MIN`. */
const FREE_PART_MIN = 0.1;
/** A disk with at least this much free space is never considered nearly full. */
const FREE_BYTES_MIN = 5 * 1024 ** 3;

export class DiskWatch {
  readonly #directory: string;
  readonly #timer: NodeJS.Timeout;
  #usage: DiskUsage | undefined;

  private constructor(directory: string) {
    this.#directory = directory;
    this.#timer = setInterval(() => void this.#refresh(), INTERVAL_MS).unref();
  }

  /** Starts monitoring, and resolves once the first check has finished. */
  static async start(directory: string): Promise<DiskWatch> {
    const watch = new DiskWatch(directory);
    await watch.#refresh();
    return watch;
  }

  /** The disk usage as of the latest check. Undefined if the system does not report it. */
  get use(): DiskUsage | undefined {
    return this.#usage;
  }

  problems(): readonly ServerProblem[] {
    const usage = this.#usage;
    return usage === undefined || !isDiskNearlyFull(usage) ? [] : [nearlyFull(this.#directory, usage)];
  }

  close(): void {
    clearInterval(this.#timer);
  }

  async #refresh(): Promise<void> {
    this.#usage = await readDiskUsage(this.#directory);
  }
}

export function isDiskNearlyFull({ totalBytes, freeBytes }: DiskSpace): boolean {
  return freeBytes < Math.min(FREE_BYTES_MIN, totalBytes * FREE_PART_MIN);
}

function nearlyFull(directory: string, { totalBytes, freeBytes, usedBytes }: DiskUsage): ServerProblem {
  return {
    code: "disk-nearly-full",
    message:
      `The disk that contains ${directory} has ${formatBytes(freeBytes)} of ${formatBytes(totalBytes)} free, and Holdfast uses ` +
      `${formatBytes(usedBytes)}. When the disk is full, new calls are rejected: free some space. holdfast health shows which data uses it`,
  };
}
