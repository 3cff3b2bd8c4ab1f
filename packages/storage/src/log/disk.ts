/**
 * The disk interface that the log uses: files are byte ranges, and directories are sets of names. It is small enough to be
 * modeled exactly, so that a simulated disk can replace it.
 *
 * All calls are synchronous, because the log's writer has its own thread. Every failure is thrown with the `code` of the
 * system call ("ENOSPC", "EMFILE", "EIO", "ENOENT", "EEXIST").
 *
 * Only the following is guaranteed to survive a power cut:
 * - the bytes and size of a file as of its last completed `datasync`,
 * - the names in a directory as of its last completed `syncDirectory`.
 *
 * Any subset of later changes may survive, in any order, sector by sector.
 */
export interface Disk {
  /** Opens a file. "create" creates a new file and fails if the name exists. "write" and "read" fail if it does not exist. */
  open(path: string, mode: "create" | "write" | "read"): DiskFile;
  /** Returns the names in a directory, in no particular order. */
  list(directory: string): string[];
  /** Replaces `to` atomically. Both paths must be in the same directory. */
  rename(from: string, to: string): void;
  unlink(path: string): void;
  /** Durably creates the directory and its parents. Does nothing if the directory exists. */
  makeDirectory(directory: string): void;
  syncDirectory(directory: string): void;
}

export interface DiskFile {
  /** Returns the number of bytes written. After a short write, the caller must write the rest. */
  pwrite(bytes: Uint8Array, offset: number): number;
  /** Returns the number of bytes read, which may be fewer than requested, or 0 at the end of the file. */
  pread(into: Uint8Array, offset: number): number;
  datasync(): void;
  truncate(size: number): void;
  size(): number;
  close(): void;
}

const OUT_OF_SPACE_CODES: ReadonlySet<string> = new Set(["ENOSPC", "EDQUOT", "EFBIG", "EMFILE", "ENFILE"]);

/** Writes all of `bytes`. If it throws, a prefix of them may have been written. */
export function pwriteAll(file: DiskFile, bytes: Uint8Array, offset: number): void {
  let done = 0;
  while (done < bytes.length) {
    const written = file.pwrite(done === 0 ? bytes : bytes.subarray(done), offset + done);
    if (written <= 0)
      throw new Error(`Cannot write to a file: ${written} bytes were written at offset ${offset + done}`);
    done += written;
  }
}

/** Reads until `into` is full or the file ends. Returns the number of bytes read. */
export function preadAll(file: DiskFile, into: Uint8Array, offset: number): number {
  let done = 0;
  while (done < into.length) {
    const read = file.pread(done === 0 ? into : into.subarray(done), offset + done);
    if (read === 0) break;
    done += read;
  }
  return done;
}

/**
 * Returns true if the disk, the quota, the file size limit or the file descriptors are exhausted. In these cases, the call
 * either changed nothing or can be undone. These are the only failures after which the log can continue.
 */
export function isOutOfSpace(error: unknown): boolean {
  return OUT_OF_SPACE_CODES.has(systemErrorCode(error) ?? "");
}

export function systemErrorCode(error: unknown): string | undefined {
  if (!(error instanceof Error) || !("code" in error)) return undefined;
  return typeof error.code === "string" ? error.code : undefined;
}
