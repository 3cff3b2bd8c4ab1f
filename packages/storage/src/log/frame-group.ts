import { bytePartsLength, type ByteParts } from "@holdfast/engine/byte-parts";

import { LOG_FRAME_HEADER_BYTES, logFrameSize } from "./frame.ts";
import type { BatchToAppend } from "./log.ts";

/**
 * Consecutive batches in their on-disk layout, with space left for the headers. This is the unit that is sent to the
 * writer's thread. Payloads are copied once, into `bytes`, and the writer completes the frames in place.
 */
export type LogFrameGroup = {
  readonly firstPosition: number;
  readonly payloadBytes: readonly number[];
  /** The buffer, which may be longer than the frames. The group owns it until the writer responds to its request. */
  readonly bytes: Uint8Array;
};

/** Below this size, creating a `Buffer` costs about as much as it saves. */
const LARGE_PART_BYTES = 2_048;

export function frameGroupBytes(payloadBytes: readonly number[]): number {
  let total = 0;
  for (const bytes of payloadBytes) total += logFrameSize(bytes);
  return total;
}

/** Packs batches into a group. `memoryFor` returns at least the given number of bytes. */
export function packLogFrameGroup(
  batches: readonly BatchToAppend[],
  memoryFor: (bytes: number) => Uint8Array = (bytes) => new Uint8Array(bytes),
): LogFrameGroup {
  const first = batches[0];
  if (first === undefined) throw new Error("Cannot write a group without batches");
  const payloadBytes = batches.map(({ payload }) => bytePartsLength(payload));
  const bytes = memoryFor(frameGroupBytes(payloadBytes));

  let offset = 0;
  for (const { payload } of batches) {
    const start = offset + LOG_FRAME_HEADER_BYTES;
    const end = copyPayload(payload, bytes, start);
    offset += logFrameSize(end - start);
    bytes.fill(0, end, offset);
  }
  return { firstPosition: first.position, payloadBytes, bytes };
}

/**
 * Returns the offset after the copy.
 *
 * `set` copies into shared memory one byte at a time unless the source and the target have the same alignment. `fill` always uses
 * `memcpy`, which is several times faster for large parts.
 */
function copyPayload(payload: ByteParts, target: Uint8Array, offset: number): number {
  if (!(payload instanceof Uint8Array)) {
    let at = offset;
    for (const part of payload) at = copyPayload(part, target, at);
    return at;
  }
  if (payload.length < LARGE_PART_BYTES) target.set(payload, offset);
  else Buffer.from(target.buffer, target.byteOffset + offset, payload.length).fill(payload);
  return offset + payload.length;
}

/** Merges groups that wait for the same sync, so that they need only one write. */
export function mergeFrameGroups(groups: readonly LogFrameGroup[]): LogFrameGroup {
  const [first] = groups;
  if (first === undefined) throw new Error("Cannot merge an empty list of groups");
  if (groups.length === 1) return first;

  const payloadBytes = groups.flatMap((group) => group.payloadBytes);
  const bytes = new Uint8Array(frameGroupBytes(payloadBytes));
  let offset = 0;
  for (const group of groups) {
    const length = frameGroupBytes(group.payloadBytes);
    bytes.set(group.bytes.subarray(0, length), offset);
    offset += length;
  }
  return { firstPosition: first.firstPosition, payloadBytes, bytes };
}
