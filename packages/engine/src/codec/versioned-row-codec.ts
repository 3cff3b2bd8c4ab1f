/** The version byte at the start of every row, and a codec that handles it. */
import { BinaryReader, BinaryWriter, DecodeError } from "./binary.ts";

/** Reads the version, and rejects versions newer than `newest`. */
export function readRowVersion(reader: BinaryReader, newest: number, what: string): number {
  const version = reader.byte();
  if (version >= 1 && version <= newest) return version;
  throw new DecodeError(
    `${what} has format ${version}, but this version supports up to format ${newest}. Upgrade Holdfast.`,
  );
}

export type RowCodec<Row> = {
  readonly encode: (row: Row) => Uint8Array;
  readonly decode: (value: Uint8Array) => Row;
};

const rowWriter = new BinaryWriter();

/** Creates the codec of a row that has only version 1. `what` names the row in errors. */
export function rowCodec<Row>(
  what: string,
  write: (writer: BinaryWriter, row: Row) => void,
  read: (reader: BinaryReader) => Row,
): RowCodec<Row> {
  return {
    encode(row) {
      rowWriter.truncate(0);
      rowWriter.byte(1);
      write(rowWriter, row);
      return rowWriter.takeShared();
    },
    decode(value) {
      const reader = new BinaryReader(value);
      readRowVersion(reader, 1, what);
      return read(reader);
    },
  };
}

/** Reads a count, and then that many elements. */
export function readCountedArray<Element>(
  reader: BinaryReader,
  read: (reader: BinaryReader) => Element,
): Element[] {
  const elements: Element[] = [];
  for (let left = reader.uint(); left > 0; left--) elements.push(read(reader));
  return elements;
}

export function jsonCodec<Row>(what: string, parse?: (text: string) => unknown): RowCodec<Row> {
  return rowCodec(
    what,
    (writer, row) => writer.json(row),
    (reader) => reader.json(parse) as Row,
  );
}
