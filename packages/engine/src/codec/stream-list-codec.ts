/** Encodes the rows of streams and lists. */
import { must } from "../assert.ts";
import type { StreamPage } from "../stream-list-page.ts";
import { STREAM_ENTRY_KINDS, type ListRow, type Sequence, type StreamRow } from "../stream-list-rows.ts";
import type { BinaryReader, BinaryWriter } from "./binary.ts";
import { readBinaryEnum, writeEnumIndex } from "./target-codec.ts";
import { readCountedArray, rowCodec, type RowCodec } from "./versioned-row-codec.ts";

/** An entry omits its writer if it equals the previous one. The values follow the entries in one block. */
export const STREAM_PAGE_CODEC: RowCodec<StreamPage> = rowCodec(
  "A page",
  (writer, { kinds, writers, tags, ends, values }) => {
    writer.uint(kinds.length);
    let [previous, start] = ["", 0];
    for (let index = 0; index < kinds.length; index++) {
      const [id, end] = [must(writers[index], "writer"), must(ends[index], "end")];
      writeEnumIndex(writer, STREAM_ENTRY_KINDS, must(kinds[index], "kind"));
      writer.optionalString(id === previous ? undefined : id);
      writer.uint(must(tags[index], "tag"));
      writer.uint(end - start);
      previous = id;
      start = end;
    }
    writer.bytes(values.subarray(0, start));
  },
  (reader) => {
    const columns: Omit<StreamPage, "values"> = { kinds: [], writers: [], tags: [], ends: [] };
    let [id, end] = ["", 0];
    for (let left = reader.uint(); left > 0; left--) {
      columns.kinds.push(readBinaryEnum(reader, STREAM_ENTRY_KINDS));
      columns.writers.push((id = reader.optionalString() ?? id));
      columns.tags.push(reader.uint());
      columns.ends.push((end += reader.uint()));
    }
    return { ...columns, values: reader.bytes() };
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
    if (row.keepFailed === true) writer.bool(true);
  },
  (reader) => ({
    ...readSequence(reader),
    createdAt: reader.uint(),
    retentionMs: reader.uint(),
    bytesMax: reader.uint(),
    timer: reader.string(),
    writers: new Map(readCountedArray(reader, () => [reader.string(), readNumbers(reader)] as const)),
    withdrawn: readNumbers(reader),
    ...(!reader.done && reader.bool() ? { keepFailed: true as const } : {}),
  }),
);

export const LIST_ROW_CODEC: RowCodec<ListRow> = rowCodec(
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
  const pages = readCountedArray(reader, () => {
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
  return new Map(readCountedArray(reader, () => [reader.uint(), reader.uint()] as const));
}
