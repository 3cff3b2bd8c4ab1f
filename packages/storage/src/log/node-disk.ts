import {
  closeSync,
  existsSync,
  fdatasyncSync,
  fstatSync,
  fsyncSync,
  ftruncateSync,
  mkdirSync,
  openSync,
  readdirSync,
  readSync,
  renameSync,
  unlinkSync,
  writeSync,
} from "node:fs";
import { dirname, resolve } from "node:path";

import { FILE_MODE, DIRECTORY_MODE } from "../system-files.ts";
import type { Disk, DiskFile } from "./disk.ts";

const IN_USE_CODES = new Set(["EACCES", "EBUSY", "EPERM"]);
const IN_USE_RETRIES = process.platform === "win32" ? 200 : 0;
const IN_USE_PAUSE_MS = 25;

const FLAGS = { create: "wx+", write: "r+", read: "r" } as const;

/** The real disk. On macOS, libuv's fsync uses F_FULLFSYNC, so it is equally durable there, but slower. */
export class NodeDisk implements Disk {
  #openDirectory: { readonly directory: string; readonly fd: number } | undefined;

  /**
   * Keeps this directory open until `close`, so that syncing it needs no free file descriptor. Without this call, the
   * process could run out of descriptors between a rename and its sync. The log could then neither continue nor undo the
   * rename.
   */
  keepOpen(directory: string): void {
    if (process.platform !== "win32") this.#openDirectory = { directory, fd: openSync(directory, "r") };
  }

  close(): void {
    if (this.#openDirectory !== undefined) closeSync(this.#openDirectory.fd);
    this.#openDirectory = undefined;
  }

  open(path: string, mode: "create" | "write" | "read"): DiskFile {
    return new NodeFile(openSync(path, FLAGS[mode], FILE_MODE));
  }

  list(directory: string): string[] {
    return readdirSync(directory);
  }

  rename(from: string, to: string): void {
    retryWhileInUse(() => renameSync(from, to));
  }

  unlink(path: string): void {
    retryWhileInUse(() => unlinkSync(path));
  }

  makeDirectory(directory: string): void {
    // The path that `mkdirSync` returns cannot be compared with `directory`, because Windows spells it differently.
    const missing: string[] = [];
    for (let path = resolve(directory); path !== dirname(path) && !existsSync(path); path = dirname(path))
      missing.push(path);
    mkdirSync(directory, { recursive: true, mode: DIRECTORY_MODE });
    // A new directory is an entry in its parent.
    for (const path of missing) this.syncDirectory(dirname(path));
  }

  syncDirectory(directory: string): void {
    // Windows can neither open nor sync a directory. NTFS journals directory entries automatically.
    if (process.platform === "win32") return;
    if (this.#openDirectory?.directory === directory) {
      fsyncSync(this.#openDirectory.fd);
      return;
    }
    const fd = openSync(directory, "r");
    try {
      fsyncSync(fd);
    } finally {
      closeSync(fd);
    }
  }
}

/**
 * Windows cannot rename or delete a file while a virus scanner or an indexer has it open, which is common just after the
 * file was written. The failed call changes nothing, so it is safe to repeat. The wait blocks the thread, as a slow disk would.
 */
function retryWhileInUse(change: () => void): void {
  for (let retries = 0; ; retries++) {
    try {
      return change();
    } catch (error) {
      if (retries === IN_USE_RETRIES || !IN_USE_CODES.has((error as NodeJS.ErrnoException).code ?? ""))
        throw error;
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, IN_USE_PAUSE_MS);
    }
  }
}

class NodeFile implements DiskFile {
  readonly #fd: number;

  constructor(fd: number) {
    this.#fd = fd;
  }

  pwrite(bytes: Uint8Array, offset: number): number {
    return writeSync(this.#fd, bytes, 0, bytes.length, offset);
  }

  pread(into: Uint8Array, offset: number): number {
    return readSync(this.#fd, into, 0, into.length, offset);
  }

  datasync(): void {
    fdatasyncSync(this.#fd);
  }

  truncate(size: number): void {
    ftruncateSync(this.#fd, size);
  }

  size(): number {
    return fstatSync(this.#fd).size;
  }

  close(): void {
    closeSync(this.#fd);
  }
}
