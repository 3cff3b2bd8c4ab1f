/** The permissions of Holdfast's files, and the entries that the operating system adds to its directories. */

/** The files contain caller data, so only the server's own user may read them. */
export const FILE_MODE = 0o600;
export const DIRECTORY_MODE = 0o700;

/** The entries that a file system, Finder or Explorer adds to a directory that the user considers empty. */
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
