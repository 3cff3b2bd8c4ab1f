/**
 * A small in-memory file system that tests can fill up. Requires root. It is unmounted when the process exits, for any
 * reason.
 */
import { spawnSync } from "node:child_process";
import { closeSync, openSync, unlinkSync, writeSync } from "node:fs";
import { join } from "node:path";

import { atExit } from "@holdfast/testkit";

const CHUNK_BYTES = 16 * 1024;
const FILLER = "filler";

export class SmallFileSystem implements Disposable {
  readonly path: string;
  readonly #forget: () => void;

  /** `path` must be an empty directory. */
  constructor(path: string, bytes: number) {
    const { status, stderr } = spawnSync("mount", [
      "-t",
      "tmpfs",
      "-o",
      `size=${bytes}`,
      "fault-tests",
      path,
    ]);
    if (status !== 0) throw new Error(`cannot mount a file system at ${path}: ${String(stderr)}`);
    this.path = path;
    this.#forget = atExit(() => this.#unmount());
  }

  /** Consumes all free space, down to the last page. */
  fill(): void {
    const fd = openSync(join(this.path, FILLER), "a");
    try {
      for (let bytes = CHUNK_BYTES; bytes >= 1;) {
        try {
          if (writeSync(fd, new Uint8Array(bytes)) < bytes) bytes = Math.floor(bytes / 2);
        } catch (error) {
          if ((error as NodeJS.ErrnoException).code !== "ENOSPC") throw error;
          bytes = Math.floor(bytes / 2);
        }
      }
    } finally {
      closeSync(fd);
    }
  }

  free(): void {
    unlinkSync(join(this.path, FILLER));
  }

  [Symbol.dispose](): void {
    this.#forget();
    this.#unmount();
  }

  #unmount(): void {
    // Unmount lazily, because a process that is being killed may still have open files.
    spawnSync("umount", ["--lazy", this.path]);
  }
}
