/** Recognizes the entries that a file system, Finder or Explorer adds to a directory that the user considers empty. */

const SYSTEM_ENTRIES = new Set([
  "lost+found",
  ".DS_Store",
  ".fseventsd",
  ".Spotlight-V100",
  ".Trashes",
  "$RECYCLE.BIN",
  "System Volume Information",
  "Thumbs.db",
  "desktop.ini",
]);

export function isOsCreatedFile(name: string): boolean {
  return SYSTEM_ENTRIES.has(name);
}
