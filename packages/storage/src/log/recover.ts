/**
 * Recovery reads all segment files and determines what the log contains. It writes nothing.
 *
 * The main problem is how to interpret an unreadable region. If a crash interrupted a write, the data was never
 * acknowledged, and the log ends before it. If the region was durable and is now damaged, callers may have acted on it, and
 * truncating the log there would silently drop acknowledged batches. The bytes look the same in both cases. What
 * distinguishes them is a witness: something that could only have been written after the region was durable. The witnesses
 * are:
 *
 * - a later intact frame (a batch or a seal) whose durable position is at or after the region;
 * - a later segment file, because a segment gets its name only once everything before it is durable;
 * - the header of the segment itself, for batches that were rewritten into it when the log was opened;
 * - the checkpoint, because it includes `minimumTail` and only durable batches are applied;
 * - a `DurableTailFile`, which is a file outside the log that survives damage to the last frames and their seal.
 *
 * If there is a witness, the region is damaged, and recovery stops, changes nothing and reports it. Otherwise the region is
 * a torn tail. The frames of a group are written together and reach the disk in any order, so an intact frame after a torn
 * one proves nothing by itself. Its durable position is the one from before the group.
 */

import { join } from "node:path";

import { systemErrorCode, preadAll, type Disk, type DiskFile } from "./disk.ts";
import type { Crc32 } from "./frame.ts";
import { LogCorruptError, LogVersionError, type LogCorruptionReport } from "./log.ts";
import { scanSegment, type SegmentScan } from "./segment-scan.ts";
import {
  decodeSegmentHeader,
  isSpareSegmentFileName,
  parseSegmentFileName,
  SEGMENT_HEADER_BYTES,
  type SegmentHeader,
} from "./segment.ts";

export type ScannedSegment = {
  readonly fileName: string;
  readonly contents:
    | { readonly kind: "scanned"; readonly header: SegmentHeader; readonly scan: SegmentScan }
    | { readonly kind: "damaged"; readonly reason: string }
    | { readonly kind: "unsupported"; readonly version: number };
};

export type LogScan = {
  /** The segments, in creation order. */
  readonly segments: readonly ScannedSegment[];
  readonly spares: readonly string[];
  /** Files that do not belong to the log. They are left untouched. */
  readonly ignoredFiles: readonly string[];
};

export type RecoveredSegment = {
  readonly fileName: string;
  readonly header: SegmentHeader;
  /** The last position that is read from this segment. Later batches may have been rewritten into the next segment. */
  readonly lastPosition: number;
};

/** A file that records that the log was durable up to `position`. */
export type DurableTailFile = { readonly file: string; readonly position: number };

export type TornTail = { readonly file: string; readonly offset: number; readonly position: number };

export type LogRecovery = {
  /** The last epoch, or 0 if there is no log yet. */
  readonly epoch: number;
  readonly tail: number;
  /** The last position that is proven to be durable. Batches between it and the tail are intact but unproven. */
  readonly durable: number;
  readonly segments: readonly RecoveredSegment[];
  /** Segment files whose batches are all contained in a later segment. */
  readonly redundantFiles: readonly string[];
  readonly lastSequence: number;
  readonly tornTail: TornTail | undefined;
};

export function scanLog(disk: Disk, directory: string, crc32: Crc32): LogScan {
  const names = disk.list(directory).toSorted();
  const segments: Array<ScannedSegment & { sequence: number }> = [];
  const spares: string[] = [];
  const ignoredFiles: string[] = [];
  for (const fileName of names) {
    const name = parseSegmentFileName(fileName);
    if (name !== undefined) {
      segments.push({
        fileName,
        sequence: name.sequence,
        contents: scanSegmentFile(disk, directory, fileName, crc32),
      });
    } else if (isSpareSegmentFileName(fileName)) {
      spares.push(fileName);
    } else {
      ignoredFiles.push(fileName);
    }
  }
  // Drop files that have disappeared. `inspectLog` may run while an engine trims the log, and a trimmed segment's file is
  // soon reused.
  const left = new Set(disk.list(directory));
  const present = segments.filter(({ fileName }) => left.has(fileName));
  return { segments: present.toSorted((a, b) => a.sequence - b.sequence), spares, ignoredFiles };
}

function scanSegmentFile(
  disk: Disk,
  directory: string,
  fileName: string,
  crc32: Crc32,
): ScannedSegment["contents"] {
  let file: DiskFile;
  try {
    file = disk.open(join(directory, fileName), "read");
  } catch (error) {
    if (systemErrorCode(error) === "ENOENT") return { kind: "damaged", reason: "it no longer exists" };
    throw error;
  }
  try {
    const bytes = new Uint8Array(SEGMENT_HEADER_BYTES);
    const length = preadAll(file, bytes, 0);
    const result = decodeSegmentHeader(bytes.subarray(0, length), crc32);
    if (result.kind === "unsupported") return result;
    if (result.kind === "damaged")
      return { kind: "damaged", reason: "its header does not match its checksum" };

    const { header } = result;
    const name = parseSegmentFileName(fileName);
    if (name?.sequence !== header.sequence || name.firstPosition !== header.firstPosition) {
      return { kind: "damaged", reason: "its header belongs to another file" };
    }
    if (file.size() < header.capacity) {
      return {
        kind: "damaged",
        reason: `it has ${file.size()} bytes but was created with ${header.capacity}`,
      };
    }
    return { kind: "scanned", header, scan: scanSegment(file, header, crc32) };
  } catch (error) {
    // The drive can no longer read a sector.
    if (systemErrorCode(error) === "EIO") return { kind: "damaged", reason: "the disk cannot read it" };
    throw error;
  } finally {
    file.close();
  }
}

/**
 * Determines what the log contains, or throws `LogCorruptError` or `LogVersionError`. `minimumTail` is a position that the
 * caller knows to have been durable, usually the one that its checkpoint reflects.
 */
export function recoverLog(
  logScan: LogScan,
  directory: string,
  minimumTail: number | undefined,
  tailWitness?: DurableTailFile,
): LogRecovery {
  const scanned = logScan.segments.map((segment) => requireScanned(segment, directory));
  const { retained, redundantFiles } = dropSuperseded(scanned);
  requireChain(retained, directory);
  requireHead(retained, directory, minimumTail);

  const last = retained.at(-1);
  if (last !== undefined) requireTail(last, directory, minimumTail);
  if (tailWitness !== undefined) requireDurableTail(last, directory, tailWitness);
  if (last === undefined) {
    return {
      epoch: 0,
      tail: 0,
      durable: 0,
      segments: [],
      redundantFiles,
      lastSequence: 0,
      tornTail: undefined,
    };
  }

  const tail = last.scan.lastPosition;
  const durable = Math.max(last.header.durable, last.scan.durable, minimumTail ?? 0);
  const segments = retained.map((segment, index) => {
    const next = retained[index + 1];
    const lastPosition = next === undefined ? tail : next.header.firstPosition - 1;
    return { fileName: segment.fileName, header: segment.header, lastPosition };
  });
  const tornTail = last.scan.isTorn
    ? { file: join(directory, last.fileName), offset: last.scan.endOffset, position: tail + 1 }
    : undefined;
  const lastSequence = scanned.at(-1)?.header.sequence ?? 0;
  return { epoch: last.header.epoch, tail, durable, segments, redundantFiles, lastSequence, tornTail };
}

type Scanned = { readonly fileName: string; readonly header: SegmentHeader; readonly scan: SegmentScan };

function requireScanned(segment: ScannedSegment, directory: string): Scanned {
  const { fileName, contents } = segment;
  if (contents.kind === "unsupported") throw versionError(join(directory, fileName), contents.version);
  if (contents.kind === "damaged") {
    const name = parseSegmentFileName(fileName);
    throw logCorruptError(`the segment file cannot be used: ${contents.reason}`, {
      file: join(directory, fileName),
      offset: 0,
      position: name?.firstPosition ?? 0,
      witness: "a segment file is named only after its header is durable",
    });
  }
  return { fileName, header: contents.header, scan: contents.scan };
}

/**
 * Drops the segments that a later segment supersedes. Opening a log starts a new segment and rewrites the unproven batches
 * into it. That segment gets its name only once they are durable there, so it is authoritative from its first position on.
 */
function dropSuperseded(scanned: readonly Scanned[]): { retained: Scanned[]; redundantFiles: string[] } {
  const retained: Scanned[] = [];
  const redundantFiles: string[] = [];
  for (const segment of scanned) {
    for (let last = retained.at(-1); last !== undefined; last = retained.at(-1)) {
      if (last.header.firstPosition < segment.header.firstPosition) break;
      redundantFiles.push(last.fileName);
      retained.pop();
    }
    retained.push(segment);
  }
  return { retained, redundantFiles };
}

/** Checks that every segment holds all positions before the first position of the next segment. */
function requireChain(retained: readonly Scanned[], directory: string): void {
  for (const [index, segment] of retained.entries()) {
    const next = retained[index + 1];
    if (next === undefined) return;
    const { lastPosition, endOffset, unsupportedVersion } = segment.scan;
    const file = join(directory, segment.fileName);
    const reached = lastPosition >= next.header.firstPosition - 1;
    if (!reached && unsupportedVersion !== undefined) throw versionError(file, unsupportedVersion);
    if (next.header.previous !== segment.header.sequence) {
      throw logCorruptError(`segment number ${next.header.previous} is missing`, {
        file,
        offset: endOffset,
        position: lastPosition + 1,
        witness: `${next.fileName} lists it as the previous segment`,
      });
    }
    if (!reached || next.header.epoch < segment.header.epoch) {
      throw logCorruptError(reached ? "the segment epochs are out of order" : "a batch cannot be read", {
        file,
        offset: endOffset,
        position: lastPosition + 1,
        witness: `${next.fileName} was created when everything before position ${next.header.firstPosition} was durable`,
      });
    }
  }
}

function requireHead(retained: readonly Scanned[], directory: string, minimumTail: number | undefined): void {
  if (minimumTail === undefined) return;
  const first = retained[0];
  const head = first?.header.firstPosition ?? 1;
  if (first === undefined ? minimumTail === 0 : head <= minimumTail + 1) return;
  throw logCorruptError(
    first === undefined ? "there are no segment files" : `the log starts at position ${head}`,
    {
      file: first === undefined ? directory : join(directory, first.fileName),
      offset: 0,
      position: first === undefined ? 1 : minimumTail + 1,
      witness: `the checkpoint covers the log up to position ${minimumTail} and requires all later positions`,
    },
  );
}

function requireTail(last: Scanned, directory: string, minimumTail: number | undefined): void {
  const { lastPosition, endOffset, unsupportedVersion, laterFrame } = last.scan;
  const file = join(directory, last.fileName);
  if (unsupportedVersion !== undefined) throw versionError(file, unsupportedVersion);

  const report = { file, offset: endOffset, position: lastPosition + 1 };
  if (laterFrame !== undefined && laterFrame.durable > lastPosition) {
    const { position, offset, durable } = laterFrame;
    const witness = `the frame for position ${position} at offset ${offset} records that position ${durable} was already durable`;
    throw logCorruptError("a batch cannot be read", { ...report, witness });
  }
  if (last.header.durable > lastPosition) {
    const witness = `the file header records that position ${last.header.durable} was durable when the file was created`;
    throw logCorruptError("a batch cannot be read", { ...report, witness });
  }
  if (minimumTail !== undefined && minimumTail > lastPosition) {
    const witness = `the checkpoint covers the log up to position ${minimumTail}`;
    throw logCorruptError("a batch cannot be read", { ...report, witness });
  }
}

function requireDurableTail(last: Scanned | undefined, directory: string, witness: DurableTailFile): void {
  const tail = last?.scan.lastPosition ?? 0;
  if (witness.position <= tail) return;
  throw logCorruptError(
    last === undefined ? "there are no segment files" : "its end is unreadable or missing",
    {
      file: last === undefined ? directory : join(directory, last.fileName),
      offset: last?.scan.endOffset ?? 0,
      position: tail + 1,
      witness: `${witness.file} states that the log had reached position ${witness.position}`,
    },
  );
}

function versionError(file: string, version: number): LogVersionError {
  return new LogVersionError(
    `Cannot open the log: ${file} uses format ${version}, which this version of Holdfast does not support. ` +
      "Use the version that wrote it, or a newer one",
  );
}

export function logCorruptError(what: string, report: LogCorruptionReport): LogCorruptError {
  const { file, offset, position, witness } = report;
  return new LogCorruptError(
    `The log is damaged at position ${position}: ${what} (${file}, offset ${offset}). This data was previously durable: ${witness}. ` +
      "Nothing was changed. Keep a copy of the directory, run `holdfast doctor` on it, and restore it from a backup. Files " +
      "copied from a running server are inconsistent: use `holdfast backup` to create consistent copies",
    report,
  );
}
