/** The table of invocations. Each row is stored together with the new chunks of its journal. */
import { must } from "../assert.ts";
import { bytePartsLength } from "../codec/byte-parts.ts";
import {
  decodeInvocation,
  encodeInvocationParts,
  encodeInvocationLazily,
} from "../codec/invocation-codec.ts";
import { journalChunkKey, decodeJournalChunk, journalChunkParts } from "../codec/journal-codec.ts";
import type { Invocation, InvocationStatus, JournalEntry } from "../rows.ts";
import type { CheckpointWrite, InvocationSearchRow, UnpackedRowWrite } from "./packed-writes.ts";
import {
  Table,
  type EngineTableOptions,
  type LargeRowEncoding,
  type RecordScope,
  type StoreReader,
} from "./table.ts";
import { deriveWaitReason } from "./wait-reason.ts";

/** A chunk ends with the entry that reaches either limit. Chunks that older servers wrote can be larger. */
export const JOURNAL_CHUNK_ENTRIES_MAX = 1_000;
const CHUNK_BYTES_MAX = 1024 * 1024;

/**
 * A row with more operations, waiters and unstored entries than this is *wide*. A checkpoint encodes a wide row in steps. A wide
 * row is never sealed, because every read of a sealed row decodes all of it, and the row of a large fan-out is read once for
 * each callee.
 */
const NARROW_ITEMS_MAX = 256;

export function createInvocationRowTable(
  source: StoreReader,
  scope?: RecordScope,
  readOutline?: StoreReader["getOutline"],
): Table<Invocation> {
  const options: EngineTableOptions<Invocation> = {
    name: "invocations",
    decode: decodeInvocation,
    readOutline,
    encode: (key, row, writes) => {
      for (const chunk of beginStoring(row)) writes.push(chunkWrite(key, chunk, row.result));
      writes.push({
        table: "invocations",
        key,
        value: encodeInvocationParts(row),
        columns: toIndexedColumns(row),
      });
    },
    encodeInSteps: (key, row) => (isWide(row) ? encodeWide(key, row) : undefined),
    encodeDelete: (key, writes) => writes.push({ table: "invocations", key, value: undefined }),
    isPinned: (row) => row.status === "running",
    sealing: {
      // Do not seal a row while a checkpoint is storing its entries. Those entries are not in the store yet, but they must
      // not be written a second time.
      isAtRest: (row) => row.storing === 0 && RESTING.has(row.status) && !isWide(row),
      unseal: unsealInvocation,
    },
    onStored: (row) => {
      if (row.storing === 0) return;
      row.tail.splice(0, row.storing);
      row.storing = 0;
    },
  };
  return new Table(source, options, scope);
}

/** Statuses in which a row usually does not change for a while. */
const RESTING: ReadonlySet<InvocationStatus> = new Set(["scheduled", "suspended", "paused", "completed"]);

function unsealInvocation(_key: string, writes: readonly CheckpointWrite[], encoded: boolean): Invocation {
  const row = decodeInvocation(must(writes.at(-1)?.value, "sealed invocation"));
  const chunks = writes.slice(0, -1);
  for (const { value } of chunks)
    row.tail.push(...decodeJournalChunk(must(value, "sealed chunk"), row.result));
  if (encoded) row.storing = row.tail.length;
  else row.chunks.length -= chunks.length;
  return row;
}

export function toIndexedColumns(row: Readonly<Invocation>): InvocationSearchRow {
  return {
    status: row.status,
    service: row.target.service,
    handler: row.target.handler,
    key: row.target.key,
    deployment: row.deployment ?? "",
    result: row.result === undefined ? "" : row.result.kind === "failure" ? "failure" : "success",
    reason: deriveWaitReason(row),
    createdAt: row.createdAt,
    modifiedAt: row.modifiedAt,
    completedAt: row.completedAt === 0 ? undefined : row.completedAt,
    nextRemovalAt: row.nextRemovalAt === 0 ? undefined : row.nextRemovalAt,
    size: row.journalBytes + 256,
  };
}

function isWide({ open, waiters, tail }: Invocation): boolean {
  return open.size + waiters.length + tail.length > NARROW_ITEMS_MAX;
}

type Chunk = { readonly first: number; readonly entries: readonly JournalEntry[] };

/** Splits the unstored entries into chunks, and adds the chunks to the row. Call this before encoding the row. */
function beginStoring(row: Invocation): Chunk[] {
  const { tail } = row;
  const chunks: Chunk[] = [];
  let from = 0;
  let bytes = 0;
  for (let to = 1; to <= tail.length; to++) {
    bytes += (tail[to - 1] as JournalEntry).body.length;
    if (to < tail.length && to - from < JOURNAL_CHUNK_ENTRIES_MAX && bytes < CHUNK_BYTES_MAX) continue;
    const first = row.journalLength - tail.length + from;
    row.chunks.push(first);
    chunks.push({ first, entries: tail.slice(from, to) });
    from = to;
    bytes = 0;
  }
  row.storing = tail.length;
  return chunks;
}

function chunkWrite(key: string, { first, entries }: Chunk, result: Invocation["result"]): UnpackedRowWrite {
  return { table: "journal", key: journalChunkKey(key, first), value: journalChunkParts(entries, result) };
}

/** Takes a snapshot of the row, because the row can change between steps. */
function encodeWide(key: string, row: Invocation): LargeRowEncoding {
  const chunks = beginStoring(row);
  const encodingRow = encodeInvocationLazily(row);
  const columns = toIndexedColumns(row);
  const { result } = row;
  function* steps(): LargeRowEncoding {
    const writes: UnpackedRowWrite[] = [];
    for (const chunk of chunks) {
      const write = chunkWrite(key, chunk, result);
      writes.push(write);
      yield bytePartsLength(must(write.value, "chunk"));
    }
    return [...writes, { table: "invocations", key, value: yield* encodingRow, columns }];
  }
  return steps();
}
