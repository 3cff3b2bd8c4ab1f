import { crc32 } from "node:zlib";

import type { Disk } from "./disk.ts";
import { LogCorruptError, type LogCorruptionReport } from "./log.ts";
import { NodeDisk } from "./node-disk.ts";
import {
  recoverLog,
  scanLog,
  type LogRecovery,
  type ScannedSegment,
  type TornTail,
  type DurableTailFile,
} from "./recover.ts";
import { parseSegmentFileName } from "./segment.ts";

export type LogInspection = {
  /** The segments, in creation order. */
  readonly segments: readonly InspectedSegment[];
  /** The position of the oldest batch, or `lastPosition + 1` if there is none. */
  readonly firstPosition: number;
  /** The position of the last readable batch. In a damaged log, that is the batch before the damage. */
  readonly lastPosition: number;
  /** The last epoch that was started, or 0 if there is no log. */
  readonly epoch: number;
  /** An unfinished write at the end of the log, which the next start discards. It contains nothing that was acknowledged. */
  readonly tornTail: TornTail | undefined;
  readonly corruption: (LogCorruptionReport & { readonly message: string }) | undefined;
  /** Files that the next start removes. */
  readonly obsoleteFiles: readonly string[];
  readonly ignoredFiles: readonly string[];
};

export type InspectedSegment = {
  readonly fileName: string;
  readonly firstPosition: number;
  /** The position of the last readable batch, or `firstPosition - 1` if there is none. */
  readonly lastPosition: number;
  readonly epoch: number | undefined;
  readonly bytes: number | undefined;
  readonly damage: string | undefined;
};

export type InspectLogOptions = {
  readonly dir: string;
  /** The position that the checkpoint reflects, if it is known. */
  readonly minimumTail?: number;
  readonly tailWitness?: DurableTailFile | undefined;
  readonly disk?: Disk;
};

/**
 * Reads a log directory without changing it. If an engine is writing to the log, the result might be slightly out of date,
 * and an in-flight write appears as a torn tail. Like opening the log, this can fail with `LogVersionError`.
 */
export function inspectLog(options: InspectLogOptions): LogInspection {
  const { dir, minimumTail } = options;
  const logScan = scanLog(options.disk ?? new NodeDisk(), dir, crc32);
  const segments = logScan.segments.map(describeSegment);
  const epoch = Math.max(0, ...segments.map((segment) => segment.epoch ?? 0));
  const firstPosition = Math.min(...segments.map((segment) => segment.firstPosition));
  const { ignoredFiles, spares } = logScan;
  try {
    const recovery = recoverLog(logScan, dir, minimumTail, options.tailWitness);
    return {
      segments,
      firstPosition: headPosition(recovery),
      lastPosition: recovery.tail,
      epoch,
      tornTail: recovery.tornTail,
      corruption: undefined,
      obsoleteFiles: [...recovery.redundantFiles, ...spares],
      ignoredFiles,
    };
  } catch (error) {
    if (!(error instanceof LogCorruptError)) throw error;
    const { report, message } = error;
    const lastPosition = report.position - 1;
    return {
      segments,
      firstPosition: Math.min(firstPosition, report.position),
      lastPosition,
      epoch,
      tornTail: undefined,
      corruption: { ...report, message },
      obsoleteFiles: spares,
      ignoredFiles,
    };
  }
}

function headPosition(recovery: LogRecovery): number {
  return recovery.segments[0]?.header.firstPosition ?? 1;
}

function describeSegment({ fileName, contents }: ScannedSegment): InspectedSegment {
  const firstPosition = parseSegmentFileName(fileName)?.firstPosition ?? 0;
  const unread = {
    fileName,
    firstPosition,
    lastPosition: firstPosition - 1,
    epoch: undefined,
    bytes: undefined,
  };
  switch (contents.kind) {
    case "damaged":
      return { ...unread, damage: contents.reason };
    case "unsupported":
      return { ...unread, damage: `it uses the unsupported format ${contents.version}` };
    case "scanned": {
      const { header, scan } = contents;
      const { epoch, capacity: bytes } = header;
      return { fileName, firstPosition, lastPosition: scan.lastPosition, epoch, bytes, damage: undefined };
    }
  }
}
