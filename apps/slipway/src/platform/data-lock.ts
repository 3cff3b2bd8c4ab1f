/** Allows only one Slipway per data directory. The lock is released when the process exits, even after a crash. */

import { chmodSync, existsSync, mkdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";

import { tryLockFile } from "@holdfast/primitives/file-lock";

import { asRecord } from "../model/as-record.ts";
import { CONFIG_FILE } from "./config-file.ts";

const LOCK_FILE = "lock.db";
const RUN_FILE = "run.json";

/** Information that a running Slipway publishes for other processes. */
export interface SlipwayProcessInfo {
  readonly pid: number;
  readonly startedAt: string;
  /** The URL that CLI commands connect to. Undefined while Slipway is starting. */
  readonly control?: string;
  /** The token that authenticates commands run by the same OS user. */
  readonly token?: string;
  /** The reason why Slipway is waiting for its database during startup. */
  readonly waitsFor?: string;
  /** True if commands may be carried out on another machine. */
  readonly isReplica?: boolean;
}

export class DataLockedError extends Error {
  override readonly name = "DataLockedError";
  /** The process that holds the lock. Undefined if it has not written its `SlipwayProcessInfo` yet. */
  readonly holder: SlipwayProcessInfo | undefined;

  constructor(directory: string, holder: SlipwayProcessInfo | undefined) {
    super(
      `Slipway is already running on ${directory}${holder === undefined ? "" : ` (process ${holder.pid})`}.`,
    );
    this.holder = holder;
  }
}

export interface DataDirectoryLock {
  /** Updates the information that is published for other processes. */
  describe(info: SlipwayProcessInfo): void;
  release(): void;
}

/** Creates the directory and acquires its lock. Throws `DataLockedError` immediately if another process holds it. */
export function lockDataDir(directory: string, info: SlipwayProcessInfo): DataDirectoryLock {
  // The directory contains the applications' secrets.
  mkdirSync(directory, { recursive: true, mode: 0o700 });
  // If the user created the directory to hold the configuration file, it is probably world-readable, so restrict its
  // permissions.
  const isPrepared = existsSync(join(directory, CONFIG_FILE)) && !existsSync(join(directory, LOCK_FILE));
  if (isPrepared && statSync(directory).uid === process.getuid?.()) chmodSync(directory, 0o700);
  // Keeps the directory out of git.
  writeFileSync(join(directory, ".gitignore"), "*\n");
  const release = tryLockFile(join(directory, LOCK_FILE));
  if (release === undefined) throw new DataLockedError(directory, readSlipwayProcessInfo(directory));
  const describe = (more: SlipwayProcessInfo): void => {
    const path = join(directory, RUN_FILE);
    writeFileSync(path, "", { mode: 0o600 });
    chmodSync(path, 0o600); // The file may have been created by an earlier version with wider permissions.
    writeFileSync(path, `${JSON.stringify(more)}\n`);
  };
  describe(info);
  return { describe, release };
}

/** Returns the `SlipwayProcessInfo` of the latest run, even if that process has exited. */
export function readSlipwayProcessInfo(directory: string): SlipwayProcessInfo | undefined {
  try {
    const info = asRecord(JSON.parse(readFileSync(join(directory, RUN_FILE), "utf8")));
    const { pid, startedAt, control, token, waitsFor, isReplica } = info;
    if (typeof pid !== "number" || typeof startedAt !== "string") return undefined;
    return {
      pid,
      startedAt,
      ...(typeof control === "string" ? { control } : {}),
      ...(typeof token === "string" ? { token } : {}),
      ...(typeof waitsFor === "string" ? { waitsFor } : {}),
      ...(isReplica === true ? { isReplica } : {}),
    };
  } catch {
    return undefined; // Slipway never ran here, or is writing the file right now.
  }
}

/** Returns whether a process with this PID exists. The PID may have been reused since the facts were written. */
export function isProcessAlive(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return true;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === "EPERM";
  }
}
