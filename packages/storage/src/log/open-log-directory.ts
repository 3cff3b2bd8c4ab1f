import { join } from "node:path";

import { isOutOfSpace, type Disk, type DiskFile } from "./disk.ts";
import { packLogFrameGroup } from "./frame-group.ts";
import { alignUp, encodeLogFrame, logFrameSize, SEAL_FRAME_BYTES, type Crc32 } from "./frame.ts";
import { readLogBatches, type ReadableSegment } from "./log-reader.ts";
import type { LogBatch } from "./log.ts";
import {
  recoverLog,
  scanLog,
  type LogRecovery,
  type TornTail,
  type DurableTailFile,
  type RecoveredSegment,
} from "./recover.ts";
import { FIRST_SEGMENT_BYTES, SEGMENT_HEADER_BYTES, type SegmentHeader } from "./segment.ts";
import { SpareSegment } from "./spare-segment.ts";

export type LogWriterOptions = {
  readonly disk: Disk;
  readonly directory: string;
  readonly segmentBytes: number;
  /** A position known to have been durable, usually the one that the checkpoint reflects. */
  readonly minimumTail: number | undefined;
  readonly tailWitness?: DurableTailFile | undefined;
  readonly crc32: Crc32;
  /** Returns 8 new random bytes on each call. */
  readonly nonce: () => Uint8Array;
};

export type ActiveSegment = {
  readonly file: DiskFile;
  readonly header: SegmentHeader;
  /** The offset of the next frame. */
  offset: number;
};

export type LogOpenReport = {
  readonly directory: string;
  readonly epoch: number;
  readonly head: number;
  readonly tail: number;
  /** The unfinished write after the last batch, which was discarded. */
  readonly tornTail: TornTail | undefined;
  /** The number of batches that were rewritten because nothing proved that they were durable. */
  readonly rewrittenBatches: number;
  /** Files in the directory that do not belong to the log. */
  readonly ignoredFiles: readonly string[];
};

export type OpenedLogDirectory = {
  readonly segments: readonly ReadableSegment[];
  readonly active: ActiveSegment;
  readonly tail: number;
  readonly report: LogOpenReport;
};

/**
 * Recovers the log and starts a new segment in a new epoch. Works in any state of the directory: after a crash, after a
 * clean stop, and on the first start.
 *
 * Crash safety: until the new segment has its name (phase 3), only spare files have changed, so the next start simply
 * repeats all steps. Once it has its name, the segment holds a durable copy of every batch that was not yet proven durable,
 * and its header proves that those batches are durable. Later recoveries therefore reach the same result. The files that the
 * segment replaces are removed only after that.
 *
 * Unproven batches must be rewritten because, after a failed sync, the kernel can return bytes that are not on disk. If a
 * process acted on such batches, a power cut could still lose them. The rest of the old segment is never read again, because
 * it follows that segment's last valid position and has a nonce that is never reused.
 */
export function openLogDirectory(options: LogWriterOptions): OpenedLogDirectory {
  const { disk, directory, crc32, minimumTail } = options;
  disk.makeDirectory(directory);

  // 1. Read the directory. If this throws, nothing was written.
  const logScan = scanLog(disk, directory, crc32);
  const recovery = recoverLog(logScan, directory, minimumTail, options.tailWitness);

  // 2. Remove the spare files of an earlier process.
  for (const fileName of logScan.spares) disk.unlink(join(directory, fileName));

  // 3. Start the segment of the new epoch, with the unproven batches in it. Its header refers to the previous segment, whose
  //    name must be durable first. A process that was killed before it appended to that segment may not have synced the name.
  if (recovery.segments.at(-1)?.header.durable === recovery.tail) disk.syncDirectory(directory);
  const unproven = [...readUnproven(disk, directory, crc32, recovery)];
  const { active, fileName } = startSegment(options, recovery, unproven);

  // 4. Remove the segments that it replaces.
  const { firstPosition } = active.header;
  const older = recovery.segments.filter((segment) => segment.header.firstPosition < firstPosition);
  const replaced = recovery.segments.filter((segment) => segment.header.firstPosition >= firstPosition);
  const goneFiles = [...recovery.redundantFiles, ...replaced.map((segment) => segment.fileName)];
  for (const name of goneFiles) disk.unlink(join(directory, name));
  if (goneFiles.length > 0) disk.syncDirectory(directory);

  const segments = [...older.map(toReadable), { fileName, firstPosition }];
  const report: LogOpenReport = {
    directory,
    epoch: active.header.epoch,
    head: segments[0]?.firstPosition ?? firstPosition,
    tail: recovery.tail,
    tornTail: recovery.tornTail,
    rewrittenBatches: unproven.length,
    ignoredFiles: logScan.ignoredFiles,
  };
  return { segments, active, tail: recovery.tail, report };
}

function toReadable({ fileName, header }: RecoveredSegment): ReadableSegment {
  return { fileName, firstPosition: header.firstPosition };
}

function readUnproven(
  disk: Disk,
  directory: string,
  crc32: Crc32,
  recovery: LogRecovery,
): Iterable<LogBatch> {
  const segments = recovery.segments.map(toReadable);
  const head = segments[0]?.firstPosition ?? 1;
  const from = recovery.durable + 1;
  return readLogBatches({ disk, directory, crc32, segments, from, to: recovery.tail, head: () => head });
}

function startSegment(
  options: LogWriterOptions,
  recovery: LogRecovery,
  unproven: readonly LogBatch[],
): { active: ActiveSegment; fileName: string } {
  const { disk, directory, crc32, segmentBytes } = options;
  const epoch = recovery.epoch + 1;
  const firstPosition = recovery.durable + 1;
  const previous = recovery.segments.findLast((segment) => segment.header.firstPosition < firstPosition);
  const nonce = options.nonce();

  // 1. Encode the rewritten batches as frames of the new epoch.
  const frames = packFrames(unproven, epoch, nonce, crc32, recovery.durable);

  // 2. Create a zero-filled file. Keep it small, so that a process that restarts in a loop does not fill the disk.
  const needed = SEGMENT_HEADER_BYTES + frames.length + SEAL_FRAME_BYTES;
  const desired = Math.max(alignUp(Math.min(segmentBytes, FIRST_SEGMENT_BYTES)), needed);
  const sequence = recovery.lastSequence + 1;
  const spare = createSpare(disk, directory, sequence, { desired, needed });

  // 3. Write, sync and rename. The header can declare the rewritten batches durable, because they are synced before the file
  //    gets its name.
  const header = {
    sequence,
    previous: previous?.header.sequence ?? 0,
    firstPosition,
    epoch,
    durable: recovery.tail,
    nonce,
  };
  const promoted = spare.promote(header, frames, crc32);

  // 4. Make the name durable. The new epoch starts here.
  disk.syncDirectory(directory);

  const active = {
    file: promoted.file,
    header: promoted.header,
    offset: SEGMENT_HEADER_BYTES + frames.length,
  };
  return { active, fileName: promoted.fileName };
}

/**
 * Creates the zero-filled file. On a full disk, settles for a smaller file, because the server must be able to start,
 * checkpoint and trim.
 */
function createSpare(
  disk: Disk,
  directory: string,
  number: number,
  size: { desired: number; needed: number },
): SpareSegment {
  const spare = SpareSegment.create(disk, directory, number);
  try {
    spare.fill(size.desired);
  } catch (error) {
    if (isOutOfSpace(error) && spare.filled >= size.needed) return spare;
    spare.discard();
    if (!isOutOfSpace(error)) throw error;
    const message = `Cannot open the log in ${directory}: the disk is full. At least ${size.needed} bytes must be free`;
    throw Object.assign(new Error(message, { cause: error }), { code: "ENOSPC" });
  }
  return spare;
}

function packFrames(
  batches: readonly LogBatch[],
  epoch: number,
  nonce: Uint8Array,
  crc32: Crc32,
  durable: number,
): Uint8Array {
  if (batches.length === 0) return new Uint8Array(0);
  const { bytes } = packLogFrameGroup(batches);
  let offset = 0;
  for (const { position, payload } of batches) {
    encodeLogFrame(
      bytes,
      offset,
      { kind: "batch", position, epoch, durable, payloadBytes: payload.length },
      nonce,
      crc32,
    );
    offset += logFrameSize(payload.length);
  }
  return bytes;
}
