/** Tests Arrow streams by decoding them with Flechette's reader, and against bytes that Apache Arrow has validated. */

import assert from "node:assert/strict";
import { hash } from "node:crypto";
import { test } from "node:test";

import { tableFromIPC } from "@uwdata/flechette";
import * as fc from "fast-check";

import { encodeArrowBatch, arrowEndMarker, encodeArrowSchema } from "./arrow-stream.ts";
import type { ResultColumn, SqlResultType } from "./result-column.ts";
import type { SqlCell } from "./sqlite-cell.ts";

const UINT64 = 2n ** 64n;

/** For each type, how to generate values and what the reader returns for them. */
const TYPES: Readonly<
  Record<
    SqlResultType,
    { readonly cell: fc.Arbitrary<Exclude<SqlCell, null>>; readonly read: (cell: SqlCell) => unknown }
  >
> = {
  text: { cell: fc.string({ unit: "binary" }).map((text) => text.toWellFormed()), read: (cell) => cell },
  integer: { cell: fc.bigInt({ min: 0n, max: 2n ** 32n - 1n }), read: Number },
  unsigned: {
    cell: fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n }),
    read: (cell) => ((cell as bigint) + UINT64) % UINT64,
  },
  whole: { cell: fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n }), read: (cell) => cell },
  boolean: { cell: fc.constantFrom(0n, 1n), read: (cell) => cell === 1n },
  instant: {
    cell: fc.integer({ min: 0, max: 253_402_300_799_999 }).map((at) => new Date(at).toISOString()),
    read: (cell) => Date.parse(String(cell)),
  },
  duration: {
    cell: fc.nat({ max: 10 ** 12 }).map((ms) => `PT${ms / 1_000}S`),
    read: (cell) => BigInt(Math.round(Number(String(cell).slice(2, -1)) * 1_000)),
  },
  binary: { cell: fc.uint8Array({ maxLength: 20 }), read: (cell) => [...(cell as Uint8Array)] },
  float: { cell: fc.double({ noNaN: true }), read: (cell) => cell },
  integers: {
    cell: fc.array(fc.nat(), { maxLength: 4 }).map((list) => JSON.stringify(list)),
    read: (cell) => JSON.parse(String(cell)) as unknown,
  },
  texts: {
    cell: fc.array(fc.string(), { maxLength: 4 }).map((list) => JSON.stringify(list)),
    read: (cell) => JSON.parse(String(cell)) as unknown,
  },
};

function streamOf(
  columns: readonly ResultColumn[],
  batches: ReadonlyArray<ReadonlyArray<readonly SqlCell[]>>,
): Uint8Array {
  return Buffer.concat([
    encodeArrowSchema(columns),
    ...batches.map((rows) => encodeArrowBatch(columns, rows)),
    arrowEndMarker(),
  ]);
}

function readBack(value: unknown): unknown {
  return ArrayBuffer.isView(value) || Array.isArray(value) ? [...(value as Iterable<unknown>)] : value;
}

test("a reader decodes arbitrary column names, types and values", async () => {
  const column = fc
    .record({
      name: fc.string({ maxLength: 12 }).map((text) => text.toWellFormed()),
      type: fc.constantFrom(...(Object.keys(TYPES) as SqlResultType[])),
      rows: fc.nat({ max: 20 }),
    })
    .chain(({ name, type }) =>
      fc.record({
        name: fc.constant(name),
        type: fc.constant(type),
        cells: fc.array(fc.option(TYPES[type].cell), { minLength: 20, maxLength: 20 }),
      }),
    );
  const given = fc.record({
    columns: fc.uniqueArray(column, { maxLength: 6, selector: ({ name }) => name }),
    // Generate no more rows than there are cells.
    lengths: fc.array(fc.nat({ max: 6 }), { maxLength: 3 }),
  });
  await fc.assert(
    fc.property(given, ({ columns, lengths }) => {
      let at = 0;
      const rowAt = (index: number): SqlCell[] => columns.map(({ cells }) => cells[index] ?? null);
      const batches = lengths.map((length) => Array.from({ length }, () => rowAt(at++)));
      const table = tableFromIPC(streamOf(columns, batches), { useBigInt: true });
      assert.deepEqual(
        table.schema.fields.map(({ name }) => name),
        columns.map(({ name }) => name),
      );
      for (const [index, { type, cells }] of columns.entries()) {
        const expected = cells.slice(0, at).map((cell) => (cell === null ? null : TYPES[type].read(cell)));
        const found =
          lengths.length === 0 ? [] : [...(table.getChildAt(index) as Iterable<unknown>)].map(readBack);
        assert.deepEqual(found, expected, type);
      }
    }),
    { numRuns: 300 },
  );
});

test("the types match those of Restate's tables", () => {
  const columns = Object.keys(TYPES).map((type) => ({ name: type, type: type as SqlResultType }));
  const { schema } = tableFromIPC(streamOf(columns, [[columns.map(() => null)]]));
  const types = Object.fromEntries(
    schema.fields.map(({ name, type: { typeId, ...rest } }) => {
      const { bitWidth, signed, unit, timezone, precision } = rest as Readonly<Record<string, unknown>>;
      return [
        name,
        [typeId, bitWidth, signed, unit, timezone, precision].filter((each) => each !== undefined),
      ];
    }),
  );
  assert.deepEqual(types, {
    text: [5],
    integer: [2, 32, false],
    unsigned: [2, 64, false],
    whole: [2, 64, true],
    boolean: [6],
    instant: [10, 1, "UTC"],
    duration: [18, 1],
    binary: [4],
    float: [3, 2],
    integers: [12],
    texts: [12],
  });
});

// Flechette's reader could share a defect with its writer. Before you change the digest, check the new bytes and their values
// with another implementation: `pyarrow.ipc.open_stream(bytes).read_all().validate(full=True)`.
test("a stream with every type has the bytes that PyArrow validated", () => {
  const cells: Readonly<Record<SqlResultType, SqlCell>> = {
    text: "é",
    integer: 2n ** 32n - 1n,
    unsigned: -1n,
    whole: -1n,
    boolean: 1n,
    instant: "2026-02-28T23:59:59.999Z",
    duration: "PT0.25S",
    binary: Uint8Array.of(0, 255),
    float: 1.5,
    integers: "[0,7]",
    texts: '["","a"]',
  };
  const columns = Object.keys(cells).map((type) => ({ name: type, type: type as SqlResultType }));
  const row = Object.values(cells);
  const stream = streamOf(columns, [[row, row.map(() => null)], [row]]);
  assert.equal(hash("sha256", stream), "b964da1ec6e5ba511f8ede13d7d1a32786ad7c9de2991a9fe2a7d2aad7a0c592");
});
