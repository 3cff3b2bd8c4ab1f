/**
 * Measures the bytes written to a disk by all processes. The kernel's per-process counter is unsuitable: if the page cache
 * holds a file in large blocks, a write of a few bytes counts as a whole block, about 60 times what reaches the disk.
 */
import { execFileSync } from "node:child_process";
import { readFileSync, statSync } from "node:fs";

const BYTES_PER_SECTOR = 512;
/** The field index in /sys/dev/block/MAJOR:MINOR/stat. */
const FIELD_WRITTEN_SECTORS = 6;
/** The layout that Linux uses to encode a device's major and minor numbers. */
const MINOR_LOW_BITS = 8;
const MAJOR_BITS = 12;

/**
 * Flushes the kernel's cache, then returns the total bytes written to the disk that holds `directory`. Returns undefined if
 * the system does not report this.
 */
export function deviceBytes(directory: string): number | undefined {
  try {
    const { dev } = statSync(directory);
    const major = (dev >>> MINOR_LOW_BITS) & (2 ** MAJOR_BITS - 1);
    const minor = (dev & (2 ** MINOR_LOW_BITS - 1)) | ((dev >>> 12) & 0xfff00);
    execFileSync("sync");
    const fields = readFileSync(`/sys/dev/block/${major}:${minor}/stat`, "utf8").trim().split(/\s+/);
    return Number(fields[FIELD_WRITTEN_SECTORS]) * BYTES_PER_SECTOR;
  } catch {
    return undefined; // Not Linux, or the file system has no block device.
  }
}
