/**
 * Encodes journals in chunks. The formats are:
 * - 1: the original format.
 * - 2: usually stores an entry's origin in one byte. In format 1, deployment names and causes take up a third of a journal
 *   that consists of steps.
 * - 3: omits the result's bytes from the Output command, because the invocation row has them. The row outlives its journal.
 */
import { MessageType, type Result } from "@holdfast/protocol";

import type { Invocation, JournalEntry } from "../rows.ts";
import { BinaryReader, BinaryWriter, DecodeError } from "./binary.ts";
import { joinByteParts, type ByteParts } from "./byte-parts.ts";
import { readRowVersion } from "./versioned-row-codec.ts";

const CHUNK_FORMAT_VERSION = 3;
/** The format used when no result is omitted, so that an older server can read the chunk. */
const FULL_CHUNK_VERSION = 2;
/** The minimum size at which a result is omitted from the chunk, in bytes. */
const LEFT_OUT_BYTES_MIN = 64;

/** Common causes. Any other cause is written as a string. Array indexes are stored on disk, so only append to this list. */
const CAUSES: readonly string[] = ["", "handler", "timer", "ingress", "admin"];
/** The low bits of an entry's origin: no deployment, the same deployment as before, or a new one whose name follows. */
const NO_DEPLOYMENT = 0;
const SAME_DEPLOYMENT = 1;
const NEW_DEPLOYMENT = 2;
const DEPLOYMENT_BITS = 2;
/** The high bits of an entry's origin hold the cause's index in `CAUSES` plus one, or 0 if the cause follows as a string. */
const CAUSE_FOLLOWS = 0;

const writer = BinaryWriter.referencing();

/** Returns the key of the chunk whose first entry has this index. Keys sort by index. */
export function journalChunkKey(invocationId: string, firstIndex: number): string {
  return `${invocationId}/${String(firstIndex).padStart(9, "0")}`;
}

/** The location of a result: `length` bytes at `offset` in the body of the entry at `index`. */
type ResultSpan = {
  readonly index: number;
  readonly body: Uint8Array;
  readonly offset: number;
  readonly length: number;
};

/**
 * Encodes a journal chunk. `result` is the outcome in the invocation row, if there is one. `decodeJournalChunk` must be given the
 * same result.
 */
export function encodeJournalChunk(entries: readonly JournalEntry[], result?: Result): Uint8Array {
  return joinByteParts(journalChunkParts(entries, result));
}

/** Like `encodeJournalChunk`, but does not copy large bodies. */
export function journalChunkParts(entries: readonly JournalEntry[], result?: Result): ByteParts {
  const location = locateResult(entries, result);
  // Discard any partial output of a failed write.
  writer.clear();
  writer.byte(location === undefined ? FULL_CHUNK_VERSION : CHUNK_FORMAT_VERSION);
  if (location !== undefined) {
    writer.uint(location.index);
    writer.uint(location.offset);
  }
  writer.uint(entries.length);
  let lastAt = 0;
  let named = "";
  for (let index = 0; index < entries.length; index++) {
    const { type, at, attempt, deployment, cause, body } = entries[index] as JournalEntry;
    writer.uint(type);
    writer.uint(at - lastAt);
    writer.uint(attempt);
    const where = deployment === "" ? NO_DEPLOYMENT : deployment === named ? SAME_DEPLOYMENT : NEW_DEPLOYMENT;
    const code = CAUSES.indexOf(cause) + 1;
    writer.byte(where | (code << DEPLOYMENT_BITS));
    if (where === NEW_DEPLOYMENT) writer.string((named = deployment));
    if (code === CAUSE_FOLLOWS) writer.string(cause);
    if (body === location?.body) {
      writer.uint(body.length - location.length);
      writer.raw(body.subarray(0, location.offset));
      writer.raw(body.subarray(location.offset + location.length));
    } else writer.bytes(body);
    lastAt = at;
  }
  return writer.takeParts();
}

/**
 * Locates the result within the Output command. This works only if the result is a view into the command's bytes. A result
 * that is a separate copy is not found and is stored twice.
 */
function locateResult(entries: readonly JournalEntry[], result: Result | undefined): ResultSpan | undefined {
  if (result?.kind !== "value" || result.value.length < LEFT_OUT_BYTES_MIN) return undefined;
  const { buffer, byteOffset, length } = result.value;
  const index = entries.findLastIndex(({ type }) => type === MessageType.Output);
  const body = entries[index]?.body;
  if (body === undefined || body.buffer !== buffer) return undefined;
  const offset = byteOffset - body.byteOffset;
  return offset >= 0 && offset + length <= body.length ? { index, body, offset, length } : undefined;
}

/** Decodes a journal chunk. `result` is the outcome in the invocation row, as it was passed to `encodeJournalChunk`. */
export function decodeJournalChunk(value: Uint8Array, result?: Result): JournalEntry[] {
  const reader = new BinaryReader(value);
  const version = readRowVersion(reader, CHUNK_FORMAT_VERSION, "A journal chunk");
  const location = version < 3 ? undefined : { index: reader.uint(), offset: reader.uint() };
  const readOrigin = version === 1 ? originReader1(reader) : originReader(reader);
  const count = reader.uint();
  const entries: JournalEntry[] = [];
  let at = 0;
  for (let i = 0; i < count; i++) {
    const type = reader.uint();
    at += reader.uint();
    const attempt = reader.uint();
    const { deployment, cause } = readOrigin();
    const stored = reader.bytes();
    const body = i === location?.index ? withResult(stored, location.offset, result) : stored;
    entries.push({ type, at, attempt, deployment, cause, body });
  }
  return entries;
}

/**
 * Yields the journal in reverse, for readers that stop early. `chunkAt` reads the stored chunk whose first entry has the
 * given index.
 */
export function* journalInReverse(
  { tail, chunks, journalLength, result }: Readonly<Invocation>,
  chunkAt: (first: number) => Uint8Array | undefined,
): Generator<JournalEntry, void, void> {
  yield* tail.toReversed();
  const stored = journalLength - tail.length;
  for (const first of chunks.toReversed()) {
    // A checkpoint that is in progress may already have added a chunk for the tail's entries. Skip that chunk, because the
    // tail was yielded above.
    const value = first < stored ? chunkAt(first) : undefined;
    if (value !== undefined) yield* decodeJournalChunk(value, result).toReversed();
  }
}

function withResult(stored: Uint8Array, offset: number, result: Result | undefined): Uint8Array {
  if (result?.kind !== "value" || offset > stored.length)
    throw new DecodeError("A journal chunk refers to a result that its invocation does not have");
  return joinByteParts([stored.subarray(0, offset), result.value, stored.subarray(offset)]);
}

type Origin = Pick<JournalEntry, "deployment" | "cause">;

function originReader(reader: BinaryReader): () => Origin {
  let named = "";
  return () => {
    const origin = reader.byte();
    const location = origin & ((1 << DEPLOYMENT_BITS) - 1);
    const code = origin >> DEPLOYMENT_BITS;
    if (location > NEW_DEPLOYMENT || code > CAUSES.length)
      throw new DecodeError(`Invalid journal entry origin: ${origin}`);
    if (location === NEW_DEPLOYMENT) named = reader.string();
    const cause = code === CAUSE_FOLLOWS ? reader.string() : (CAUSES[code - 1] ?? "");
    return { deployment: location === NO_DEPLOYMENT ? "" : named, cause };
  };
}

function originReader1(reader: BinaryReader): () => Origin {
  let deployment = "";
  return () => {
    if (!reader.bool()) deployment = reader.string();
    return { deployment, cause: reader.string() };
  };
}
