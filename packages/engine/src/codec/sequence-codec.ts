/** Encodes the rows of streams and lists. */
import {
  ENTRY_KINDS,
  type ListRow,
  type PageRow,
  type Sequence,
  type SequenceEntry,
  type StreamRow,
} from "../sequence-rows.ts";
import type { BinaryReader, BinaryWriter } from "./binary.ts";
import { readAll, rowCodec, type RowCodec } from "./row-version.ts";
import { readWord, writeWord } from "./target-codec.ts";

/** Consecutive entries usually have the same writer, so an entry omits the writer if it equals the previous one. */
export const PAGE_CODEC: RowCodec<PageRow> = rowCodec(
  "A page",
  (writer, { entries }) => {
    writer.uint(entries.length);
    let previous = "";
    for (const entry of entries) {
      writeWord(writer, ENTRY_KINDS, entry.kind);
      writer.optionalString(entry.writer === previous ? undefined : entry.writer);
      writer.uint(entry.tag);
      writer.bytes(entry.value);
      previous = entry.writer;
    }
  },
  (reader) => {
    let writer = "";
    const entries = readAll(reader, (): SequenceEntry => {
      const kind = readWord(reader, ENTRY_KINDS);
      writer = reader.optionalString() ?? writer;
      return { kind, writer, tag: reader.uint(), value: reader.bytes() };
    });
    return { entries };
  },
);

export const STREAM_CODEC: RowCodec<StreamRow> = rowCodec(
  "A stream",
  (writer, row) => {
    writeSequence(writer, row);
    writer.uint(row.createdAt);
    writer.uint(row.retentionMs);
    writer.uint(row.bytesMax);
    writer.string(row.timer);
    writer.uint(row.writers.size);
    for (const [id, executions] of row.writers) {
      writer.string(id);
      writeNumbers(writer, executions);
    }
    writeNumbers(writer, row.withdrawn);
  },
  (reader) => ({
    ...readSequence(reader),
    createdAt: reader.uint(),
    retentionMs: reader.uint(),
    bytesMax: reader.uint(),
    timer: reader.string(),
    writers: new Map(readAll(reader, () => [reader.string(), readNumbers(reader)] as const)),
    withdrawn: readNumbers(reader),
  }),
);

export const LIST_CODEC: RowCodec<ListRow> = rowCodec(
  "A list",
  (writer, row) => {
    writeSequence(writer, row);
    writer.uint(row.hash);
    writer.uint(row.references);
  },
  (reader) => ({ ...readSequence(reader), hash: reader.uint(), references: reader.uint() }),
);

function writeSequence(writer: BinaryWriter, { id, next, pages }: Sequence): void {
  writer.uint(id);
  writer.uint(next);
  writer.uint(pages.length);
  for (const { first, bytes, firstAt, lastAt } of pages) {
    writer.uint(first);
    writer.uint(bytes);
    writer.uint(firstAt);
    writer.uint(lastAt - firstAt);
  }
}

function readSequence(reader: BinaryReader): Sequence {
  const [id, next] = [reader.uint(), reader.uint()];
  const pages = readAll(reader, () => {
    const [first, bytes, firstAt] = [reader.uint(), reader.uint(), reader.uint()];
    return { first, bytes, firstAt, lastAt: firstAt + reader.uint() };
  });
  return { id, next, bytes: pages.reduce((sum, { bytes }) => sum + bytes, 0), pages };
}

function writeNumbers(writer: BinaryWriter, numbers: ReadonlyMap<number, number>): void {
  writer.uint(numbers.size);
  for (const [key, value] of numbers) {
    writer.uint(key);
    writer.uint(value);
  }
}

function readNumbers(reader: BinaryReader): Map<number, number> {
  return new Map(readAll(reader, () => [reader.uint(), reader.uint()] as const));
}
