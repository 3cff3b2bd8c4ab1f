import type { PackedBackup } from "@holdfast/storage/backup";

/**
 * Wraps a backup so that reading `contents` a second time throws. Without this check, two readers would each get some of the
 * chunks, and silently store corrupt backups.
 */
export function readableOnce(backup: PackedBackup): PackedBackup {
  let isRead = false;
  const read = (): AsyncIterator<Uint8Array> => {
    if (isRead) throw new TypeError("The contents of a backup can be read only once. Request a new backup.");
    isRead = true;
    return backup.contents[Symbol.asyncIterator]();
  };
  return {
    bytes: backup.bytes,
    contents: { [Symbol.asyncIterator]: read },
    [Symbol.asyncDispose]: () => backup[Symbol.asyncDispose](),
  };
}
