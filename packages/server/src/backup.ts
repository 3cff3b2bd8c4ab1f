/** Backups for the command line: where they are kept, how they are made without a server, and how they are restored. */
export {
  BackupDamagedError,
  type BackupManifest,
  BackupVersionError,
  backUpStopped,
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
export { openBucket } from "./backup/s3-address.ts";
export { type S3Bucket, S3Error } from "./backup/s3.ts";
