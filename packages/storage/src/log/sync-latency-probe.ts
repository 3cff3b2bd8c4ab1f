import { readFileSync, realpathSync } from "node:fs";
import { join, sep } from "node:path";

import type { Disk } from "./disk.ts";
import { NodeDisk } from "./node-disk.ts";

const PROBE_FILE = "probe.tmp";
const PROBE_WRITES = 20;
const PROBE_BYTES = 4096;

/** The time budget for the measurement. On a slow disk it stops early, so that it does not delay startup. */
const PROBE_MICROS_MAX = 80_000;

/**
 * The sync time below which a warning is logged. No drive makes 4 KiB durable this fast, so the data must still be in
 * memory.
 */
const SUSPICIOUS_MICROS = 20;

const MOUNTS_FILE = "/proc/self/mounts";

/** File systems on which a successful sync might not make data durable, each with the reason. */
const DOUBTFUL_FILE_SYSTEMS: Readonly<Record<string, string>> = {
  tmpfs: "it is stored in memory and is lost when the machine restarts",
  ramfs: "it is stored in memory and is lost when the machine restarts",
  overlay: "it is deleted together with its container; mount a volume there",
  nfs: "durability depends on a network server, and file locks may be lost",
  nfs4: "durability depends on a network server, and file locks may be lost",
  cifs: "durability depends on a network server, and file locks may be lost",
  smb3: "durability depends on a network server, and file locks may be lost",
  "9p": "durability depends on the host system that shares it",
  virtiofs: "durability depends on the host system that shares it",
  "fuse.sshfs": "durability depends on a network server, and file locks may be lost",
};

export type SyncLatencyReport = {
  /** The median time of a 4 KiB write and its sync, in microseconds. */
  readonly p50Micros: number;
  readonly warnings: readonly string[];
};

export type DiskProbeOptions = {
  /** An existing directory in which to create a temporary file. */
  readonly dir: string;
  readonly disk?: Disk;
  readonly nowMicros?: () => number;
  /** The contents of /proc/self/mounts. */
  readonly mounts?: string;
};

/** Measures how long a small durable write takes, and warns if the result is implausible. */
export function measureSyncLatency(options: DiskProbeOptions): SyncLatencyReport {
  const { dir } = options;
  const disk = options.disk ?? new NodeDisk();
  const nowMicros = options.nowMicros ?? ((): number => performance.now() * 1000);
  const p50Micros = measure(disk, join(dir, PROBE_FILE), nowMicros);

  const warnings: string[] = [];
  if (p50Micros < SUSPICIOUS_MICROS) {
    warnings.push(
      `A sync in ${dir} takes ${Math.round(p50Micros)} µs, which is too fast for a real disk: acknowledged writes ` +
        "may be lost in a power failure",
    );
  }
  const fileSystem = detectFileSystem(dir, options.mounts ?? readMounts());
  const warning = fileSystem === undefined ? undefined : DOUBTFUL_FILE_SYSTEMS[fileSystem];
  if (warning !== undefined)
    warnings.push(`${dir} is on a file system of type ${String(fileSystem)}: ${warning}`);
  return { p50Micros, warnings };
}

function measure(disk: Disk, path: string, nowMicros: () => number): number {
  const began = nowMicros();
  const file = createFresh(disk, path);
  try {
    const bytes = new Uint8Array(PROBE_BYTES).fill(0x5a);
    file.pwrite(new Uint8Array(PROBE_BYTES * PROBE_WRITES), 0);
    file.datasync();
    const micros: number[] = [];
    for (let index = 0; index < PROBE_WRITES; index++) {
      const start = nowMicros();
      file.pwrite(bytes, index * PROBE_BYTES);
      file.datasync();
      const end = nowMicros();
      micros.push(end - start);
      if (end - began > PROBE_MICROS_MAX) break;
    }
    micros.sort((a, b) => a - b);
    return micros[Math.floor(micros.length / 2)] ?? 0;
  } finally {
    file.close();
    disk.unlink(path);
  }
}

function createFresh(disk: Disk, path: string): ReturnType<Disk["open"]> {
  try {
    return disk.open(path, "create");
  } catch {
    disk.unlink(path);
    return disk.open(path, "create");
  }
}

function readMounts(): string {
  try {
    return readFileSync(MOUNTS_FILE, "utf8");
  } catch {
    // This is not Linux, so the file system type is unknown.
    return "";
  }
}

/**
 * Returns the file system type of the mount that contains the directory. The longest matching mount point wins, and the last
 * one wins a tie.
 */
function detectFileSystem(directory: string, mounts: string): string | undefined {
  const path = resolveRealPath(directory);
  let found: { point: string; type: string } | undefined;
  for (const line of mounts.split("\n")) {
    const [, escaped, type] = line.split(" ");
    if (escaped === undefined || type === undefined) continue;
    // Spaces and similar characters are escaped as three octal digits.
    const point = escaped.replace(/\\(\d{3})/g, (_, digits: string) =>
      String.fromCharCode(Number.parseInt(digits, 8)),
    );
    const above = point === sep || path === point || path.startsWith(point + sep);
    if (above && point.length >= (found?.point.length ?? 0)) found = { point, type };
  }
  return found?.type;
}

function resolveRealPath(directory: string): string {
  try {
    return realpathSync(directory);
  } catch {
    // A simulated disk has no such directory.
    return directory;
  }
}
