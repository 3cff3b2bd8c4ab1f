/**
 * Lets a repeated copy of a directory recognize its shared log. The log keeps a list of the attempts to fill it. An attempt starts
 * only while the log is empty, so the data in a log belongs to its last attempt.
 */

import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";

import { NodeDisk } from "@holdfast/storage/internals";
import type { SharedLogStore } from "@holdfast/storage/shared";

/** Written before the directory is marked as moved, and never changed while it is marked. */
const ATTEMPT_FILE = "copied-to-log";

export type CopyAttempt = { readonly id: string; readonly position: number; readonly bytes: number };

export function saveCopyAttempt(directory: string, attempt: CopyAttempt): void {
  writeFileSync(join(directory, ATTEMPT_FILE), JSON.stringify(attempt), { mode: 0o600, flush: true });
  new NodeDisk().syncDirectory(directory);
}

export function readCopyAttempt(directory: string): CopyAttempt | undefined {
  const path = join(directory, ATTEMPT_FILE);
  return existsSync(path) ? (JSON.parse(readFileSync(path, "utf8")) as CopyAttempt) : undefined;
}

/** Returns the IDs of the attempts, oldest first. */
export async function listCopyAttempts(entries: SharedLogStore): Promise<string[]> {
  for (const ids: string[] = []; ;) {
    const id = await entries.recall(`copy attempt ${ids.length}`);
    if (id === undefined) return ids;
    ids.push(Buffer.from(id).toString());
  }
}

/** Returns false if a concurrent copy has taken this index. */
export async function addCopyAttempt(entries: SharedLogStore, index: number, id: string): Promise<boolean> {
  return Buffer.from(id).equals(await entries.agree(`copy attempt ${index}`, Buffer.from(id)));
}
