/** Backups for the command line: where they are kept, and how they are made and restored. Not published. */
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
export { S3Error } from "./backup/s3.ts";
