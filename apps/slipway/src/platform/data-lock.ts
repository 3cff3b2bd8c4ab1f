/**
 * Allows one Slipway per data directory. It uses a lock of the operating system on a file, held by a transaction that is never
 * committed. So the lock ends with the process, even after a crash.
 */

import { chmodSync, existsSync, mkdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";

import { properties } from "../model/properties.ts";
import { CONFIG_FILE } from "./config-file.ts";

const LOCK_FILE = "lock.db";
const RUN_FILE = "run.json";
const SQLITE_BUSY = 5;
const PRIMARY_CODE = 0xff;

/** Facts about a running Slipway, for other processes. */
export interface RunFacts {
  readonly pid: number;
  readonly startedAt: string;
  /** URL for commands. Undefined while it starts. */
  readonly control?: string;
  /** Lets commands of the same user in. */
  readonly token?: string;
  /** While it starts: why it waits for its database. */
  readonly waitsFor?: string;
}

export class DataLockedError extends Error {
  override readonly name = "DataLockedError";
  /** Undefined if it has not written its facts yet. */
  readonly holder: RunFacts | undefined;

  constructor(directory: string, holder: RunFacts | undefined) {
    super(
      `Slipway is already running on ${directory}${holder === undefined ? "" : ` (process ${holder.pid})`}.`,
    );
    this.holder = holder;
  }
}

export interface DataLock {
  /** Updates the facts for other processes. */
  describe(facts: RunFacts): void;
  release(): void;
}

/** Makes the directory and takes its lock. Throws `DataLockedError` at once when another process has it. */
export function lockData(directory: string, facts: RunFacts): DataLock {
  // It has the applications' secrets.
  mkdirSync(directory, { recursive: true, mode: 0o700 });
  // Whoever has made it by hand, for its configuration file, has left it open to all.
  const isPrepared = existsSync(join(directory, CONFIG_FILE)) && !existsSync(join(directory, LOCK_FILE));
  if (isPrepared && statSync(directory).uid === process.getuid?.()) chmodSync(directory, 0o700);
  // Keeps the directory out of git.
  writeFileSync(join(directory, ".gitignore"), "*\n");
  const database = new DatabaseSync(join(directory, LOCK_FILE), { timeout: 0 });
  try {
    database.exec("BEGIN EXCLUSIVE");
  } catch (error) {
    database.close();
    if (isBusy(error)) throw new DataLockedError(directory, readRunFacts(directory));
    throw error;
  }
  const describe = (more: RunFacts): void => {
    const path = join(directory, RUN_FILE);
    writeFileSync(path, "", { mode: 0o600 });
    chmodSync(path, 0o600); // It may be older than this rule.
    writeFileSync(path, `${JSON.stringify(more)}\n`);
  };
  describe(facts);
  // The listener also keeps the connection reachable: collected as garbage, it would take the lock with it.
  const release = (): void => {
    process.off("exit", release);
    if (database.isOpen) database.close();
  };
  process.once("exit", release);
  return { describe, release };
}

/** Facts of the latest run, even if it has ended. */
export function readRunFacts(directory: string): RunFacts | undefined {
  try {
    const facts = properties(JSON.parse(readFileSync(join(directory, RUN_FILE), "utf8")));
    const { pid, startedAt, control, token, waitsFor } = facts;
    if (typeof pid !== "number" || typeof startedAt !== "string") return undefined;
    return {
      pid,
      startedAt,
      ...(typeof control === "string" ? { control } : {}),
      ...(typeof token === "string" ? { token } : {}),
      ...(typeof waitsFor === "string" ? { waitsFor } : {}),
    };
  } catch {
    return undefined; // Never started here, or writing it at this moment.
  }
}

/** Whether there is a process with this id: the one that wrote the facts, or one that has got its id since. */
export function isAlive(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return true;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === "EPERM";
  }
}

function isBusy(error: unknown): boolean {
  const { errcode } = properties(error);
  return typeof errcode === "number" && (errcode & PRIMARY_CODE) === SQLITE_BUSY;
}
