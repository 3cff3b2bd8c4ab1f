/** Backups for the command line and for programs with an engine of their own: where they are kept, and how they are made and restored. */
export {
  BackupDamagedError,
  type BackupManifest,
  BackupVersionError,
  backUpStopped,
  DirectoryDamagedError,
  DirectoryNotEmptyError,
  type PackedBackup,
  restoreBackup,
  unpackBackup,
} from "@holdfast/storage/backup";
export {
  backupBucket,
  BackupDirectory,
  backupName,
  type BackupPlace,
  isS3Address,
  writeBackupFile,
} from "./backup/backup-place.ts";
export { backUp } from "./backup/engine-backup.ts";
export { openBucket } from "./backup/s3-address.ts";
export { type S3Bucket, S3Error } from "./backup/s3.ts";
