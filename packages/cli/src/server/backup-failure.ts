import {
  BackupDamagedError,
  BackupVersionError,
  DirectoryNotEmptyError,
  S3Error,
} from "@holdfast/server/backup";

import { CliError } from "../cli-error.ts";
import { ExitCode } from "../exit-code.ts";
import { startFailure } from "./start-failure.ts";

/**
 * Converts an error from creating or reading a backup to a `CliError`. Returns other errors unchanged. `directory` is where
 * the files are written.
 */
export function backupFailure(error: unknown, directory: string): unknown {
  if (error instanceof BackupDamagedError) {
    return new CliError("backup-damaged", error.message, {
      exitCode: ExitCode.dataDamaged,
      hint: "Nothing was changed. Use another backup.",
      cause: error,
    });
  }
  if (error instanceof BackupVersionError) {
    const exitCode = ExitCode.dataUnsupported;
    return new CliError("backup-unsupported", error.message, {
      exitCode,
      hint: "Nothing was changed.",
      cause: error,
    });
  }
  if (error instanceof DirectoryNotEmptyError) {
    return new CliError("target-exists", error.message, {
      exitCode: ExitCode.conflict,
      hint: "Nothing was changed. Choose a new directory, or move the existing one first.",
      cause: error,
    });
  }
  if (error instanceof S3Error) {
    return new CliError("s3-failed", error.message, {
      exitCode: ExitCode.failed,
      hint: "Check the bucket, AWS_ENDPOINT_URL, AWS_REGION and the credentials.",
      cause: error,
    });
  }
  return startFailure(error, directory);
}
