/** Returns a read-only `Disk` backed by in-memory files. */
import { basename } from "node:path";

import type { Disk, DiskFile } from "@holdfast/storage/internals";

export function readOnlyDisk(files: ReadonlyMap<string, Uint8Array>): Disk {
  return {
    open(path) {
      const bytes = files.get(basename(path));
      if (bytes === undefined) throw Object.assign(new Error(`File not found: ${path}`), { code: "ENOENT" });
      return fileOf(bytes);
    },
    list: () => [...files.keys()],
    rename: reject,
    unlink: reject,
    makeDirectory: reject,
    syncDirectory: reject,
  };
}

function fileOf(bytes: Uint8Array): DiskFile {
  return {
    pread(into, offset) {
      const part = bytes.subarray(offset, offset + into.length);
      into.set(part);
      return part.length;
    },
    size: () => bytes.length,
    close: () => {},
    pwrite: reject,
    datasync: reject,
    truncate: reject,
  };
}

function reject(): never {
  throw new Error("Cannot write to a read-only disk");
}
