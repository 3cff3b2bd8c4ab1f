import { statfs } from "node:fs/promises";

import { TerminalError } from "@holdfast/sdk/v1";

const BYTES_PER_MB = 1024 * 1024;
/** Space reserved for everything else that writes to the disk: applications, their logs, and Slipway's own records. */
const RESERVED_BYTES_MAX = 1024 * BYTES_PER_MB;
const RESERVED_SHARE = 0.2;

/** @throws TerminalError "disk_full" if writing `bytes` would leave too little free space on the directory's disk. */
export async function requireFreeSpace(directory: string, bytes: number): Promise<void> {
  const { bavail, blocks, bsize } = await statfs(directory);
  const free = bavail * bsize;
  const reserved = Math.min(RESERVED_BYTES_MAX, blocks * bsize * RESERVED_SHARE);
  if (free - bytes >= reserved) return;
  const inMegabytes = (count: number): string =>
    `${Math.floor(count / BYTES_PER_MB).toLocaleString("en-US")} MB`;
  throw diskFullError(
    `The disk that contains ${directory} is full: ${inMegabytes(free)} free, and Slipway reserves ${inMegabytes(reserved)} for ` +
      `applications. Free up space, or delete deployments that you no longer need.`,
  );
}

/** Returns true if a write failed because the disk is full or the user's quota is exceeded. */
export function isDiskFull(error: unknown): boolean {
  return error instanceof Error && "code" in error && (error.code === "ENOSPC" || error.code === "EDQUOT");
}

/** Returns a terminal error, because retrying the step would not help. */
export function diskFullError(message: string): TerminalError {
  return new TerminalError(message, { code: "disk_full", status: 507 });
}
