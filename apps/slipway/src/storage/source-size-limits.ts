import { TerminalError } from "@holdfast/sdk/v1";

import { requireFreeSpace } from "./free-space.ts";
import { FILE_CHUNK_BYTES, fileTreeTooLargeError, FILE_TREE_BYTES_MAX } from "./tar-writer.ts";

/** The maximum number of files, directories and links in a source. */
export const SOURCE_ENTRIES_MAX = 500_000;
/** Disk space that an entry takes in addition to its content: one block of a typical file system. */
const ENTRY_DISK_BYTES = 4096;

/** Enforces the limits on a user's source before its files are written to `directory`. */
export class SourceSizeLimiter {
  readonly #directory: string;
  #entries = 0;
  #bytes = 0;
  /** The estimated disk usage of the entries counted since the last free space check. */
  #uncheckedBytes = 0;

  constructor(directory: string) {
    this.#directory = directory;
  }

  /**
   * Counts entries and the size of their content.
   *
   * @throws TerminalError "upload_too_large".
   */
  count(entries: number, bytes: number): void {
    this.#entries += entries;
    this.#bytes += bytes;
    this.#uncheckedBytes += bytes + entries * ENTRY_DISK_BYTES;
    if (this.#bytes > FILE_TREE_BYTES_MAX) throw fileTreeTooLargeError("The unpacked source is too large");
    if (this.#entries <= SOURCE_ENTRIES_MAX) return;
    const limit = SOURCE_ENTRIES_MAX.toLocaleString("en-US");
    throw new TerminalError(
      `The source has more than ${limit} files, directories and links. Remove generated files from it.`,
      { code: "upload_too_large", status: 413 },
    );
  }

  /** Returns a function that discards everything counted after this call. Use it for files that are not written after all. */
  checkpoint(): () => void {
    const counts = [this.#entries, this.#bytes, this.#uncheckedBytes] as const;
    return () => {
      [this.#entries, this.#bytes, this.#uncheckedBytes] = counts;
    };
  }

  /**
   * Checks the free disk space. Call this after counting entries and before writing them. The check is repeated for every
   * megabyte, so it also detects space that concurrent writers have used.
   *
   * @throws TerminalError "disk_full".
   */
  async requireSpace(): Promise<void> {
    const bytes = this.#uncheckedBytes;
    if (bytes < FILE_CHUNK_BYTES) return;
    this.#uncheckedBytes = 0;
    await requireFreeSpace(this.#directory, bytes);
  }
}
