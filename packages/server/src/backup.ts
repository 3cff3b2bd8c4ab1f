/**
 * Backup exports for the CLI: storage locations, and functions that create and restore backups or add
 * partitions. This entry point is not published.
 */
export { CHECKPOINT_FILE } from "@holdfast/storage";
export {
  BackupDamagedError,
  type BackupManifest,
  BackupVersionError,
  backUpOffline,
  DirectoryDamagedError,
  DirectoryNotEmptyError,
  listReplacedCopies,
  packBackup,
  type PackedBackup,
  readBackupManifest,
  restoreBackup,
  unpackBackup,
} from "@holdfast/storage/backup";
export { growPartitionCount, GrowthError } from "@holdfast/storage/growth";
export { isOsCreatedFile } from "@holdfast/storage/internals";
export {
  openBackupBucket,
  BackupDirectory,
  backupName,
  type BackupLocation,
  isS3Address,
  writeBackupFile,
} from "./admin/operations/backup/backup-location.ts";
export { AwsCredentialsError } from "./admin/operations/aws/credentials.ts";
export { S3Error } from "./admin/operations/backup/s3.ts";
export { restoreWithReport } from "./hosts/standalone/restore-report.ts";
