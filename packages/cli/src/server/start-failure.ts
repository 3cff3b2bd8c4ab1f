/** Converts server startup errors (data directory, addresses) to a message, a hint and an exit code. */
import {
  DirectoryLockedError,
  DirectoryMovedError,
  DirectoryObstructedError,
  LogCorruptError,
  LogMovedError,
  LogUnreachableError,
  LogVersionError,
  RecordVersionError,
  SHARED_LOG,
  StoreCorruptError,
  StoreFormatError,
  StoreUpgradeError,
} from "@holdfast/server";

import { CliError } from "../cli-error.ts";
import { ExitCode } from "../exit-code.ts";

const OF_ANOTHER_VERSION = [LogVersionError, RecordVersionError, StoreFormatError];

const DOCTOR_HINT =
  "Nothing was changed. Copy the directory before you do anything else. holdfast doctor DIR shows what is damaged. " +
  "If the files were copied from a running server, use holdfast backup instead.";
const IN_THE_WAY = ["EISDIR", "ENOTDIR", "ELOOP"];
const SQLITE_READ_ONLY = 8;
const SQLITE_IO_ERROR = 10;
const SQLITE_CORRUPT = 11;
const SQLITE_FULL = 13;
const SQLITE_CANNOT_OPEN = 14;
const SQLITE_NOT_A_DATABASE = 26;

/** Converts a known startup error to a `CliError` and returns other errors unchanged. `directory` is the data directory. */
export function startFailure(cause: unknown, directory: string): unknown {
  if (!(cause instanceof Error)) return cause;
  if (cause instanceof DirectoryLockedError) return locked(cause);
  if (cause instanceof DirectoryMovedError) {
    return new CliError("data-moved", cause.message, {
      exitCode: ExitCode.conflict,
      hint: "Start the server with --log and that address.",
      cause,
    });
  }
  if (cause instanceof DirectoryObstructedError)
    return new CliError("data-not-accessible", cause.message, { exitCode: ExitCode.engineFailed, cause });
  const shared = sharedLogFailure(cause);
  if (shared !== undefined) return shared;
  if (isDamage(cause)) {
    return new CliError("data-damaged", `The data directory is damaged: ${cause.message}`, {
      exitCode: ExitCode.dataDamaged,
      hint: DOCTOR_HINT,
      cause,
    });
  }
  if (OF_ANOTHER_VERSION.some((kind) => cause instanceof kind)) {
    return new CliError("data-unsupported", cause.message, {
      exitCode: ExitCode.dataUnsupported,
      hint:
        "Nothing was changed. Use the version of Holdfast that wrote the data, or a newer one. " +
        "This older one can only open a backup from before the upgrade.",
      cause,
    });
  }
  if (cause instanceof StoreUpgradeError) {
    return new CliError("data-not-upgraded", cause.message, {
      exitCode: ExitCode.engineFailed,
      hint: "The old store is unchanged. Remove the reason, and start again.",
      cause,
    });
  }
  if (sqliteCode(cause) === SQLITE_FULL || isOutOfSpace(cause)) {
    return new CliError("disk-full", `The disk with the data directory ${directory} is full`, {
      exitCode: ExitCode.engineFailed,
      hint: "Free some space there, and start again: nothing that was acknowledged is lost. df -h shows how full the disks are.",
      cause,
    });
  }
  if (sqliteCode(cause) === SQLITE_IO_ERROR || (cause as NodeJS.ErrnoException).code === "EIO") {
    return new CliError("disk-failed", `The disk with the data directory has an error: ${cause.message}`, {
      exitCode: ExitCode.engineFailed,
      hint: "Check the system's log (dmesg). Move the directory to a working disk, and start again: everything that was acknowledged is recovered.",
      cause,
    });
  }
  if (isForbidden(cause)) {
    return new CliError("data-not-accessible", `Cannot use the data in ${directory}: ${cause.message}`, {
      exitCode: ExitCode.engineFailed,
      hint: "All files there must belong to the user that runs the server: chown -R changes that.",
      cause,
    });
  }
  if (IN_THE_WAY.includes((cause as NodeJS.ErrnoException).code ?? "")) {
    return new CliError("data-not-accessible", `Cannot use the data in ${directory}: ${cause.message}`, {
      exitCode: ExitCode.engineFailed,
      hint: "A folder is where a file is needed, or the other way round. Move away what Holdfast has not made there.",
      cause,
    });
  }
  return systemFailure(cause);
}

/** Converts an error about a shared log. Returns undefined for other errors. */
function sharedLogFailure(cause: Error): CliError | undefined {
  if (cause instanceof LogUnreachableError) {
    return new CliError("log-unreachable", cause.message, {
      exitCode: ExitCode.engineFailed,
      hint: "Check the address and the network, or wait until it is there: a supervisor that starts the server again is right.",
      cause,
    });
  }
  if (cause instanceof LogMovedError) {
    return new CliError("data-moved", cause.message, {
      exitCode: ExitCode.conflict,
      hint: "Start a server there, with --data and that directory. A new log needs another address.",
      cause,
    });
  }
  if (cause instanceof LogCorruptError && cause.report.file === SHARED_LOG) {
    return new CliError("data-damaged", cause.message, {
      exitCode: ExitCode.dataDamaged,
      hint:
        "The log's system has lost entries, or was set back. Restore it to a newer state. If a database that was replaced runs again, stop it. " +
        "To go on from what is left, stop all servers and remove their data directories: docs/operations/high-availability.md says what to expect.",
      cause,
    });
  }
  return undefined;
}

/** Returns the exit code for an engine that failed while running. A restart helps unless the data is damaged. */
export function exitCodeOfFailure(reason: Error): ExitCode {
  return isDamage(reason) ? ExitCode.dataDamaged : ExitCode.engineFailed;
}

/** True if the data on disk is damaged. */
function isDamage(cause: Error): boolean {
  return cause instanceof LogCorruptError || cause instanceof StoreCorruptError || isDamagedDatabase(cause);
}

function locked({ message, pid }: DirectoryLockedError): CliError {
  return new CliError("directory-locked", message, {
    exitCode: ExitCode.directoryLocked,
    hint: "Only one process can use a data directory. Stop the other one, or choose another directory with --data.",
    ...(pid === undefined ? {} : { details: { pid } }),
  });
}

function systemFailure(cause: Error): unknown {
  const { code, syscall, address, port } = cause as NodeJS.ErrnoException & {
    readonly address?: string;
    readonly port?: number;
  };
  const where = port === undefined ? (address ?? "") : `${address ?? ""}:${port}`;
  if (code === "EADDRINUSE") {
    return new CliError("address-in-use", `Another program already listens on ${where}`, {
      exitCode: ExitCode.addressUnavailable,
      hint: "Stop that program, or choose another port: --ingress-port, --admin-port, or cluster.port between servers. 0 takes any free one.",
      cause,
    });
  }
  if (syscall === "listen" || syscall === "bind") {
    return new CliError("address-unavailable", `Cannot listen on ${where}: ${code}`, {
      exitCode: ExitCode.addressUnavailable,
      hint: "Use an address of this machine. Ports below 1024 need root.",
      cause,
    });
  }
  return cause;
}

/** Returns true if the database file is damaged, even if the store reports only that it does not recognize the format. */
function isDamagedDatabase(cause: Error): boolean {
  if (cause instanceof StoreFormatError)
    return cause.cause instanceof Error && isDamagedDatabase(cause.cause);
  const code = sqliteCode(cause);
  return code === SQLITE_CORRUPT || code === SQLITE_NOT_A_DATABASE;
}

function isOutOfSpace(cause: Error): boolean {
  const { code } = cause as NodeJS.ErrnoException;
  return code === "ENOSPC" || code === "EDQUOT";
}

/** Returns true if a data file belongs to another user or the disk is mounted read-only. */
function isForbidden(cause: Error): boolean {
  const { code, syscall } = cause as NodeJS.ErrnoException;
  if (code === "EACCES" || code === "EPERM" || code === "EROFS")
    return syscall !== "listen" && syscall !== "bind";
  return [SQLITE_CANNOT_OPEN, SQLITE_READ_ONLY].includes(sqliteCode(cause));
}

/** Returns SQLite's primary error code, or 0 if the error is not from SQLite. */
function sqliteCode(cause: Error): number {
  return "errcode" in cause && typeof cause.errcode === "number" ? cause.errcode & 0xff : 0;
}
