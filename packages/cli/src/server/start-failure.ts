/** Converts server startup errors (data directory, addresses) to a message, a hint and an exit code. */
import { PartitionStartError } from "@holdfast/server/partitions";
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
} from "@holdfast/server/serve";

import { CliError } from "../cli-error.ts";
import { ExitCode } from "../exit-code.ts";

const VERSION_ERRORS = [LogVersionError, RecordVersionError, StoreFormatError];

const DOCTOR_HINT =
  "Nothing was changed. Copy the directory before you do anything else, then run holdfast doctor DIR for details. " +
  "If the files were copied from a running server, use holdfast backup instead.";
const WRONG_FILE_TYPE = ["EISDIR", "ENOTDIR", "ELOOP"];
const SQLITE_READ_ONLY = 8;
const SQLITE_IO_ERROR = 10;
const SQLITE_CORRUPT = 11;
const SQLITE_FULL = 13;
const SQLITE_CANNOT_OPEN = 14;
const SQLITE_NOT_A_DATABASE = 26;

/** Converts a known startup error to a `CliError` and returns other errors unchanged. `directory` is the data directory. */
export function toStartupError(cause: unknown, directory: string): unknown {
  if (!(cause instanceof Error)) return cause;
  if (cause instanceof PartitionStartError) return partitionFailure(cause);
  if (cause instanceof DirectoryLockedError) return lockedError(cause);
  if (cause instanceof DirectoryMovedError) {
    return new CliError("data-moved", cause.message, {
      exitCode: ExitCode.conflict,
      hint: "Start the server with --log and the URL of the shared log.",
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
  if (VERSION_ERRORS.some((kind) => cause instanceof kind)) {
    return new CliError("data-unsupported", cause.message, {
      exitCode: ExitCode.dataUnsupported,
      hint:
        "Nothing was changed. Use the version of Holdfast that wrote the data, or a newer one. " +
        "This version can only open a backup taken before the upgrade.",
      cause,
    });
  }
  if (cause instanceof StoreUpgradeError) {
    return new CliError("data-not-upgraded", cause.message, {
      exitCode: ExitCode.engineFailed,
      hint: "The old store is unchanged. Fix the cause and restart the server.",
      cause,
    });
  }
  if (sqliteCode(cause) === SQLITE_FULL || isOutOfSpace(cause)) {
    return new CliError("disk-full", `The disk that contains the data directory ${directory} is full`, {
      exitCode: ExitCode.engineFailed,
      hint: "Free up disk space and restart the server. No acknowledged data was lost. Run df -h to check disk usage.",
      cause,
    });
  }
  if (sqliteCode(cause) === SQLITE_IO_ERROR || (cause as NodeJS.ErrnoException).code === "EIO") {
    return new CliError("disk-failed", `I/O error on the data directory's disk: ${cause.message}`, {
      exitCode: ExitCode.engineFailed,
      hint: "Check the system log (dmesg). Move the directory to a working disk and restart the server. All acknowledged data will be recovered.",
      cause,
    });
  }
  if (isForbidden(cause)) {
    return new CliError("data-not-accessible", `Cannot use the data in ${directory}: ${cause.message}`, {
      exitCode: ExitCode.engineFailed,
      hint: "All files in the directory must be owned by the user that runs the server. Use chown -R to change the owner.",
      cause,
    });
  }
  if (WRONG_FILE_TYPE.includes((cause as NodeJS.ErrnoException).code ?? "")) {
    return new CliError("data-not-accessible", `Cannot use the data in ${directory}: ${cause.message}`, {
      exitCode: ExitCode.engineFailed,
      hint: "A directory exists where a file is expected, or vice versa. Move anything that Holdfast did not create out of the data directory.",
      cause,
    });
  }
  return systemFailure(cause);
}

/** The partition's process has already converted its error. */
function partitionFailure({ message, failure: { error, hint, exitCode } }: PartitionStartError): CliError {
  return new CliError(error, message, {
    exitCode: exitCode as ExitCode,
    ...(hint === undefined ? {} : { hint }),
  });
}

/** Converts an error about a shared log. Returns undefined for other errors. */
function sharedLogFailure(cause: Error): CliError | undefined {
  if (cause instanceof LogUnreachableError) {
    return new CliError("log-unreachable", cause.message, {
      exitCode: ExitCode.engineFailed,
      hint: cause.hint,
      cause,
    });
  }
  if (cause instanceof LogMovedError) {
    return new CliError("data-moved", cause.message, {
      exitCode: ExitCode.conflict,
      hint: "Start a server with --data and that directory. To create a new shared log, use a different URL.",
      cause,
    });
  }
  if (cause instanceof LogCorruptError && cause.report.file === SHARED_LOG) {
    return new CliError("data-damaged", cause.message, {
      exitCode: ExitCode.dataDamaged,
      hint:
        "The system that stores the log has lost entries or was restored to an earlier state. If a leader is still running, keep it running, and retry after it has repaired the log. " +
        "Otherwise, restore the system to a newer state and start all servers together, or restore a Holdfast backup into a new log. If a replaced database is running again, stop it. " +
        "If only the newest entries are missing and you accept their loss, stop all servers and move their data directories aside. See docs/operations/high-availability.md.",
      cause,
    });
  }
  return undefined;
}

/** Returns the exit code for an engine that failed while running. A restart helps unless the data is damaged. */
export function engineFailureExitCode(reason: Error): ExitCode {
  return isDamage(reason) ? ExitCode.dataDamaged : ExitCode.engineFailed;
}

/** True if the data on disk is damaged. */
function isDamage(cause: Error): boolean {
  return cause instanceof LogCorruptError || cause instanceof StoreCorruptError || isDamagedDatabase(cause);
}

function lockedError({ directory, holder, pid }: DirectoryLockedError): CliError {
  return new CliError("directory-locked", `The data directory ${directory} is in use by ${holder}`, {
    exitCode: ExitCode.directoryLocked,
    hint: "Stop that process, or choose another directory with --data.",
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
    return new CliError("address-in-use", `Another program is already listening on ${where}`, {
      exitCode: ExitCode.addressUnavailable,
      hint: "Stop that program, or choose another port with --ingress-port, --admin-port or the cluster.port setting. Port 0 picks a free port.",
      cause,
    });
  }
  if (syscall === "listen" || syscall === "bind") {
    return new CliError("address-unavailable", `Cannot listen on ${where}: ${code}`, {
      exitCode: ExitCode.addressUnavailable,
      hint: "Use an address that belongs to this machine. Ports below 1024 require root.",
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
