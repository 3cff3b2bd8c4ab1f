/**
 * Opens the data directory of a server in a cluster. The directory holds only a copy of the shared data, so a second server
 * on the same machine can simply use another directory.
 */

import { randomBytes } from "node:crypto";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { hostname } from "node:os";
import { join } from "node:path";

import { redactUrl } from "@holdfast/protocol";
import { isDirectoryMoved, markDirectoryMoved } from "@holdfast/storage/backup";
import { DirectoryLockedError, readLayoutFile, validateDataPaths } from "@holdfast/storage/data-directory";
import { lockDirectory, type DirectoryLock, NodeDisk } from "@holdfast/storage/internals";

import { configError } from "../../base/index.ts";
import type { LoadedConfig } from "./config.ts";

/** The maximum number of servers on one machine that can start without an explicit data directory. */
const SERVERS_MAX = 9;
const NAME_FILE = "server-name";
/**
 * The size of a name's random suffix. A server that finds its own name on the log's last entry takes over at once, so a second
 * server with the leader's name would depose it. Directories of release 0.6.0 and earlier keep their suffix of two bytes.
 */
const SUFFIX_BYTES = 4;
const LOG_FILE = "shared-log";
const FILE_MODE = 0o600;

export type MemberDataDirectory = {
  readonly path: string;
  readonly lock: DirectoryLock;
  /** The server's name, which is unique to this directory. */
  readonly name: string;
};

/**
 * Opens and locks a data directory. Fails with `DirectoryLockedError` if an explicitly configured directory is in use. Skips
 * the default directory if its data was copied into a shared log. `name` is set for a partition, which has the name of its
 * server and never uses another directory.
 */
export async function openMemberDirectory(
  { values, sources }: LoadedConfig,
  name?: string,
): Promise<MemberDataDirectory> {
  const isDefault = sources.data === "default" && name === undefined;
  for (let number = 1; ; number++) {
    const path = number === 1 ? values.data : `${values.data}-${number}`;
    validateDataPaths(path);
    new NodeDisk().makeDirectory(path);
    try {
      const lock = await lockDirectory(path);
      const hasOwnLog = existsSync(join(path, "log")) || readLayoutFile(path) !== undefined;
      if (hasOwnLog && isDirectoryMoved(path) && isDefault) {
        await lock.release();
        continue;
      }
      if (!hasOwnLog) markDirectoryMoved(path, redactUrl(values["log.url"]));
      return { path, lock, name: name ?? nameOf(path, values["cluster.name"]) };
    } catch (error) {
      const mayMove = error instanceof DirectoryLockedError && isDefault;
      if (!mayMove || number === SERVERS_MAX) throw error;
    }
  }
}

/**
 * Rejects a directory that holds a copy of a different shared log. If the server used that directory, the configured log
 * would appear to have lost entries. The copy is not overwritten, because it might be the only remaining copy if the
 * database was lost.
 */
export function requireSameLog(logId: string, directory: string): void {
  const path = join(directory, LOG_FILE);
  if (!existsSync(path)) writeFileSync(path, logId, { mode: FILE_MODE });
  if (readFileSync(path, "utf8") === logId) return;
  const message = `${directory} contains a copy of a different shared log than the one at this address`;
  const hint = "Check the address, or choose another directory with --data.";
  throw configError(message, hint);
}

/** Returns the server's name. A random suffix distinguishes two servers that were given the same name. */
function nameOf(directory: string, input: string): string {
  const path = join(directory, NAME_FILE);
  if (!existsSync(path)) writeFileSync(path, randomBytes(SUFFIX_BYTES).toString("hex"), { mode: FILE_MODE });
  const name = (input || hostname()).replaceAll(/[^\w.-]/g, "-").slice(0, 50);
  return `${name}-${readFileSync(path, "utf8").trim()}`;
}
