/**
 * Stores the last shared log entry that a server saw, in its data directory. If the log's backend loses entries or is rolled
 * back while all servers are stopped, only this file reveals it, because the servers' checkpoints may predate the lost
 * entries.
 */

import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";

import type { SharedLog } from "@holdfast/storage/shared";

const FILE = "last-entry";
const FILE_MODE = 0o600;
const TEXT = /^(\d{1,16}) ([0-9a-f]{32})\n$/;

export function saveLastSeenLogEntry(directory: string, log: SharedLog): void {
  const position = log.tail();
  const mark = Buffer.from(log.markOf(position)).toString("hex");
  writeFileSync(join(directory, FILE), `${position} ${mark}\n`, { mode: FILE_MODE });
}

/**
 * Throws `LogCorruptError` if the log's history differs from the one that this server has seen. Returns false if the log has
 * been trimmed too far for a comparison.
 */
export async function verifyLastSeenLogEntry(directory: string, log: SharedLog): Promise<boolean> {
  let text: string;
  try {
    text = readFileSync(join(directory, FILE), "utf8");
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return true;
    throw error;
  }
  // Ignore a file that was truncated by a crash.
  const [, position, mark = ""] = TEXT.exec(text) ?? [];
  return position === undefined || (await log.continues(Number(position), Buffer.from(mark, "hex")));
}
