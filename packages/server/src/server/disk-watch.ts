/** Monitors the disk that holds the data directory: how full it is and how much of it the data uses. */

import { shownBytes } from "@holdfast/protocol";

import type { Problem } from "../admin/problems.ts";
import { diskUse, type DiskSpace, type DiskUse } from "../base/disk-use.ts";

/** The interval between checks. A check reads the names and sizes of a few dozen files, off the engine's thread. */
const INTERVAL_MS = 10_000;
/** A disk is nearly full if less than this fraction is free and the free space is also below `FREE_BYTES_MIN`. */
const FREE_PART_MIN = 0.1;
/** A disk with at least this much free space is never considered nearly full. */
const FREE_BYTES_MIN = 5 * 1024 ** 3;

export class DiskWatch {
  readonly #directory: string;
  readonly #timer: NodeJS.Timeout;
  #use: DiskUse | undefined;

  private constructor(directory: string) {
    this.#directory = directory;
    this.#timer = setInterval(() => void this.#look(), INTERVAL_MS).unref();
  }

  /** Starts monitoring, and resolves once the first check has finished. */
  static async start(directory: string): Promise<DiskWatch> {
    const watch = new DiskWatch(directory);
    await watch.#look();
    return watch;
  }

  /** The disk usage as of the latest check. Undefined if the system does not report it. */
  get use(): DiskUse | undefined {
    return this.#use;
  }

  problems(): readonly Problem[] {
    const use = this.#use;
    return use === undefined || !isNearlyFull(use) ? [] : [nearlyFull(this.#directory, use)];
  }

  close(): void {
    clearInterval(this.#timer);
  }

  async #look(): Promise<void> {
    this.#use = await diskUse(this.#directory);
  }
}

export function isNearlyFull({ totalBytes, freeBytes }: DiskSpace): boolean {
  return freeBytes < Math.min(FREE_BYTES_MIN, totalBytes * FREE_PART_MIN);
}

function nearlyFull(directory: string, { totalBytes, freeBytes, usedBytes }: DiskUse): Problem {
  return {
    code: "disk-nearly-full",
    message:
      `The disk that contains ${directory} has ${shownBytes(freeBytes)} of ${shownBytes(totalBytes)} free, and Holdfast uses ` +
      `${shownBytes(usedBytes)}. When the disk is full, new calls are rejected: free some space. holdfast health shows which data uses it`,
  };
}
