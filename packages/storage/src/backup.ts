/** Creates and restores backups of data directories. */
export {
  BackupDamagedError,
  type BackupFile,
  type BackupManifest,
  BackupVersionError,
  packBackup,
  type PackedBackup,
  backupEntryName,
  readBackupManifest,
  unpackBackup,
} from "./backup/archive.ts";
export { directoryOwner } from "./backup/directory-owner.ts";
export { backUpOffline, DirectoryDamagedError } from "./backup/offline-backup.ts";
export {
  createEmptyLog,
  DirectoryNotEmptyError,
  removeStore,
  replaceStore,
  requireDiskSpace,
  restoreBackup,
  SYNC_CHUNK_BYTES,
} from "./backup/restore.ts";
export {
  clearMovedMarker,
  DirectoryMovedError,
  isDirectoryMoved,
  markDirectoryMoved,
  requireNotMoved,
} from "./moved-directory.ts";
