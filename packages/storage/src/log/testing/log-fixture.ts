/** Test helpers for a log writer on a simulated disk. */

import { crc32 } from "node:zlib";

import { seededRandom } from "@holdfast/testkit";

import { packLogFrameGroup } from "../frame-group.ts";
import { readLogBatches, type ReadableSegment } from "../log-reader.ts";
import type { LogWriter } from "../log-writer.ts";
import { batchOf } from "../log.contract.ts";
import type { LogBatch } from "../log.ts";
import type { LogWriterOptions } from "../open-log-directory.ts";
import { FaultDisk } from "./fault-disk.ts";

export const DIRECTORY = "/log";

export type LogFixture = {
  readonly disk: FaultDisk;
  readonly options: LogWriterOptions;
  readonly random: () => number;
};

export function newLogFixture(seed: number, segmentBytes: number): LogFixture {
  const random = seededRandom(seed);
  const disk = new FaultDisk({ random });
  const nonce = (): Uint8Array => Uint8Array.from({ length: 8 }, () => Math.floor(random() * 256));
  const options = { disk, directory: DIRECTORY, segmentBytes, minimumTail: undefined, crc32, nonce };
  return { disk, options, random };
}

/** Appends one group with batches of these sizes. */
export function append(writer: LogWriter, ...sizes: number[]): string {
  return writer.append(packLogFrameGroup(sizes.map((size, index) => batchOf(writer.tail + 1 + index, size))));
}

export function readLog(
  disk: FaultDisk,
  { segments, tail: to }: { readonly segments: readonly ReadableSegment[]; readonly tail: number },
): LogBatch[] {
  const from = segments[0]?.firstPosition ?? 1;
  return [...readLogBatches({ disk, directory: DIRECTORY, crc32, segments, from, to, head: () => from })];
}
