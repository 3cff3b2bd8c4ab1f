/** Creates and restores backups of data directories. */
export {
  BackupDamagedError,
  backupDataTime,
  type BackupFile,
  type BackupManifest,
  BackupVersionError,
  packBackup,
  type PackedBackup,
  backupEntryName,
  readBackupManifest,
  unpackBackup,
} from "./backup/archive.ts";
export { dataDirectoryFingerprint } from "./backup/directory-fingerprint.ts";
export { backUpOffline, DirectoryDamagedError } from "./backup/offline-backup.ts";
export {
  createEmptyLog,
  DirectoryNotEmptyError,
  removeStoreFiles,
  restoreStore,
  requireDiskSpace,
  restoreBackup,
  FSYNC_CHUNK_BYTES,
} from "./backup/restore.ts";
export {
  clearMovedMarker,
  DirectoryMovedError,
  isDirectoryMoved,
  markDirectoryMoved,
  requireDirectoryNotMoved,
} from "./moved-directory.ts";
export {
  hasReplacedCopy,
  keepReplacedCopy,
  listReplacedCopies,
  removeReplacedCopy,
} from "./backup/replaced-copy.ts";
