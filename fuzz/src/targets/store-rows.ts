/** Fuzzes the row codecs of the checkpoint store, and the packed format in which writes are sent to the store's thread. */
import { isDeepStrictEqual } from "node:util";

import { DecodeError } from "@holdfast/engine";
import * as engine from "@holdfast/engine/internals";
import { PackedCheckpointWrites } from "@holdfast/engine/packed-writes";
import type { RowWrite } from "@holdfast/storage";
import {
  JOURNAL_INDEX_BITS,
  parseJournalChunkKey,
  STORE_TABLES,
  unpackRowWrites,
} from "@holdfast/storage/internals";

import { ByteSource } from "../engine/byte-source.ts";
import { tryDecode, require, type Target } from "../engine/target.ts";

type Row = { readonly what: string; readonly check: (value: Uint8Array) => void };

function row<T>(what: string, decode: (value: Uint8Array) => T, encode: (value: T) => Uint8Array): Row {
  return {
    what,
    check(value) {
      const decoded = tryDecode([DecodeError], () => decode(value));
      if (decoded === undefined) return;
      const again = encode(decoded).slice();
      require(isDeepStrictEqual(
        decode(again),
        decoded,
      ), `${what} changed after encoding and decoding again`, decoded);
    },
  };
}

/** The first byte of an input selects one of these. */
const rows: readonly Row[] = [
  row("an invocation", engine.decodeInvocation, engine.encodeInvocation),
  row("a journal chunk", engine.decodeJournalChunk, engine.encodeJournalChunk),
  row("an object", engine.decodeObjectRow, engine.encodeObjectRow),
  row("an inbox entry", engine.decodeInboxRow, engine.encodeInboxRow),
  row("a timer", engine.decodeTimer, engine.encodeTimer),
  row("a deployment", engine.decodeDeployment, engine.encodeDeployment),
  row("the meta row", engine.decodePartitionMetaRow, engine.encodePartitionMetaRow),
  { what: "a chunk's key", check: (value) => checkChunkKey(Buffer.from(value).toString("latin1")) },
  { what: "packed writes", check: checkPacked },
];

/**
 * Checks that a key is either rejected with the expected error, or parsed into an id that prefixes the key and a valid
 * index.
 */
function checkChunkKey(key: string): void {
  let name: ReturnType<typeof parseJournalChunkKey>;
  try {
    name = parseJournalChunkKey(key);
  } catch (error) {
    require(error instanceof Error &&
      error.message.startsWith("Invalid journal chunk key"), "unexpected error", error);
    return;
  }
  require(name.id !== "" && key.startsWith(`${name.id}/`), "the key does not start with the id", key);
  require(Number.isInteger(name.first) &&
    name.first >= 0 &&
    name.first < 2 ** JOURNAL_INDEX_BITS, "the journal index in the key is invalid", key);
}

function checkPacked(value: Uint8Array): void {
  const source = new ByteSource(value);
  const writes: RowWrite[] = [];
  while (!source.isEmpty && writes.length < 2_000) writes.push(writeOf(source));
  const back = [...PackedCheckpointWrites.of(writes).blocks()].flatMap((block) => [
    ...unpackRowWrites(block),
  ]);
  const same = back.every((write, index) => sameWrite(write, writes[index]));
  require(back.length === writes.length && same, "the writes changed after packing and unpacking", writes);
}

function writeOf(source: ByteSource): RowWrite {
  const kind = source.byte();
  const table = STORE_TABLES[kind % STORE_TABLES.length] ?? "meta";
  const key = source.text();
  if (kind > 200) return { table, key, value: undefined };
  const content = source.bytes();
  if (table !== "invocations") return { table, key, value: content };
  const columns = {
    status: source.text(),
    service: source.text(),
    handler: "",
    key,
    deployment: "",
    result: "",
    reason: source.text(),
    createdAt: source.uint16(),
    modifiedAt: source.uint16(),
    completedAt: source.byte() < 128 ? undefined : source.uint16(),
    nextRemovalAt: source.byte() < 128 ? undefined : source.uint16(),
    size: source.uint16(),
  };
  return { table, key, value: content, columns };
}

function sameWrite(a: RowWrite, b: RowWrite | undefined): boolean {
  const plain = (write: RowWrite | undefined): unknown => ({
    ...write,
    value: write?.value === undefined ? undefined : Buffer.from(write.value).toString("hex"),
  });
  return isDeepStrictEqual(plain(a), plain(b));
}

function run(input: Uint8Array): void {
  rows[(input[0] ?? 0) % rows.length]?.check(input.subarray(1));
}

const text = (value: string): number[] => [value.length, ...Buffer.from(value)];

const seeds: ReadonlyArray<readonly number[]> = [
  // A newly created invocation, field by field.
  [
    0,
    1,
    ...text("inv_1"),
    ...text("S"),
    ...text("h"),
    ...text("k"),
    1,
    0,
    0,
    0,
    7,
    0,
    1,
    1,
    2,
    0,
    0,
    0,
    1,
    ...text("dp"),
    1,
    0,
    0,
    0,
    0,
    0,
    0,
    0,
    0,
    0,
    0,
    0,
    0,
    0,
    0,
    0,
    0,
    0,
    1,
    1,
    9,
    1,
    0,
  ],
  [1, 2, 2, 0x80, 8, 5, 1, 2 | (2 << 2), ...text("dp_1"), 2, 1, 2, 0x81, 8, 1, 1, 1 | (1 << 2), 1, 9],
  [1, 1, 1, 0x80, 8, 5, 1, 0, ...text("dp_1"), ...text("handler"), 2, 1, 2],
  [
    2,
    1,
    1,
    ...text("inv_1"),
    0,
    3,
    3,
    1,
    ...text("n"),
    1,
    49,
    4,
    0,
    1,
    ...text("go"),
    1,
    2,
    0x84,
    4,
    ...text("no"),
    0,
    9,
    1,
    ...text("i"),
    3,
  ],
  [3, 1, ...text("inv_1")],
  [4, 1, 2, ...text("inv_1"), 7],
  [
    5,
    1,
    ...text("dp_1"),
    ...text("http://a"),
    ...text("{}"),
    9,
    ...text("{}"),
    ...text("{}"),
    ...text("{}"),
    0,
  ],
  [6, 1, 9, 8, 7, ...text("{}")],
  [7, ...Buffer.from("inv_1abc/000000012")],
  [8, 1, 1, 0, 107, 2, 0, 1, 2, 3],
];

export const storeRows: Target = {
  name: "store-rows",
  decodes: "rows of every checkpoint store table, journal chunk keys and packed writes",
  seeds: () => seeds.map((seed) => Uint8Array.from(seed)),
  tokens: [
    "\xff\xff\xff\xff\xff\xff\xff\x0f",
    "\x80\x80\x80\x80\x10",
    "\x01\x02",
    "\x02dp",
    "{}",
    "/",
    "-1",
    "1e9",
    "\xed\xa0\x80",
  ],
  run,
};
