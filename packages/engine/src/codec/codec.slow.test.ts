import assert from "node:assert/strict";
import { test } from "node:test";

import * as fc from "fast-check";

import { AssertionFailedError } from "../assert.ts";
import {
  anyDeployment,
  anyDocument,
  anyInbox,
  anyInvocation,
  anyJournal,
  anyBucket,
  anyLimitRules,
  anyMeta,
  anyObject,
  anyBody,
  anyRecord,
  anyText,
  anyTimer,
} from "../testing/row-arbitraries.ts";
import { RECORD_FORMAT_VERSION } from "../versions.ts";
import { BinaryReader, BinaryWriter, DecodeError } from "./binary.ts";
import { decodeInvocation, encodeInvocation } from "./invocation-codec.ts";
import { decodeJournalChunk, encodeJournalChunk } from "./journal-codec.ts";
import {
  decodeRecords,
  encodeRecord,
  RECORD_KIND_CODES,
  RECORD_KINDS,
  RecordVersionError,
} from "./record-codec.ts";
import {
  decodeDeployment,
  decodeDocumentRow,
  decodeInboxRow,
  decodeLimitBucket,
  decodeLimitRules,
  decodePartitionMetaRow,
  decodeObjectRow,
  decodeTimer,
  encodeDeployment,
  encodeDocumentRow,
  encodeInboxRow,
  encodeLimitBucket,
  encodeLimitRules,
  encodePartitionMetaRow,
  encodeObjectRow,
  encodeTimer,
} from "./row-codec.ts";

/** A codec and a generator of values for it. */
type Codec<Value> = {
  readonly name: string;
  readonly any: fc.Arbitrary<Value>;
  readonly encode: (value: Value) => Uint8Array;
  readonly decode: (bytes: Uint8Array) => Value;
};

function codec<Value>(
  name: string,
  any: fc.Arbitrary<Value>,
  encode: (value: Value) => Uint8Array,
  decode: (bytes: Uint8Array) => Value,
): Codec<unknown> {
  return { name, any, encode, decode } as unknown as Codec<unknown>;
}

const CODECS: ReadonlyArray<Codec<unknown>> = [
  codec(
    "records",
    fc.array(anyRecord, { maxLength: 3 }),
    (records) => {
      const writer = new BinaryWriter();
      for (const record of records) encodeRecord(writer, record);
      return writer.take();
    },
    decodeRecords,
  ),
  codec("invocations", anyInvocation, encodeInvocation, decodeInvocation),
  codec("journal chunks", anyJournal, encodeJournalChunk, decodeJournalChunk),
  codec("objects", anyObject, encodeObjectRow, decodeObjectRow),
  codec("inbox entries", anyInbox, encodeInboxRow, decodeInboxRow),
  codec("timers", anyTimer, encodeTimer, decodeTimer),
  codec("deployments", anyDeployment, encodeDeployment, decodeDeployment),
  codec("meta rows", anyMeta, encodePartitionMetaRow, decodePartitionMetaRow),
  codec("buckets", anyBucket, encodeLimitBucket, decodeLimitBucket),
  codec("documents", anyDocument, encodeDocumentRow, decodeDocumentRow),
  codec("limits", anyLimitRules, encodeLimitRules, decodeLimitRules),
];

test("record kinds have unique, consecutive codes that start at 0", () => {
  for (const [index, kind] of RECORD_KINDS.entries()) {
    assert.equal(
      RECORD_KIND_CODES[kind],
      index,
      `give the newest kind the code ${RECORD_KINDS.length - 1}: ACTION_RECORDS in log-record.ts, or codec/record-codec.ts`,
    );
  }
});

test("the generated records cover every kind", async () => {
  const kinds = new Set((await fc.sample(anyBody, { numRuns: 1_000, seed: 1 })).map(({ kind }) => kind));
  assert.deepEqual(
    RECORD_KINDS.filter((kind) => !kinds.has(kind)),
    [],
    "add these to anyBody",
  );
});

for (const { name, any, encode, decode } of CODECS) {
  test(`${name} survive a round trip`, async () => {
    await fc.assert(
      fc.property(any, (value) => assert.deepEqual(decode(encode(value)), value)),
      { numRuns: 200 },
    );
  });

  test(`${name} re-encode to the same bytes`, async () => {
    await fc.assert(
      fc.property(any, (value) => {
        const bytes = encode(value);
        assert.deepEqual(encode(decode(bytes)), bytes);
      }),
      { numRuns: 50 },
    );
  });

  test(`${name} that are truncated, corrupt or random are rejected promptly with a codec error`, async () => {
    const edit = fc.record({
      at: fc.nat(),
      byte: fc.nat(255),
      kind: fc.constantFrom("flip", "insert", "remove"),
    });
    await fc.assert(
      fc.property(any, fc.array(edit, { minLength: 1, maxLength: 4 }), (value, edits) => {
        const bytes = [...encode(value)];
        for (const { at, byte, kind } of edits) {
          const index = bytes.length === 0 ? 0 : at % bytes.length;
          if (kind === "flip") bytes[index] = (bytes[index] ?? 0) ^ byte;
          else if (kind === "insert") bytes.splice(index, 0, byte);
          else bytes.splice(index, 1);
        }
        readsOrRefuses(decode, Uint8Array.from(bytes));
      }),
      { numRuns: 400, interruptAfterTimeLimit: 5_000 },
    );
    await fc.assert(
      fc.property(any, fc.nat(), (value, at) => {
        const bytes = encode(value);
        readsOrRefuses(decode, bytes.subarray(0, bytes.length === 0 ? 0 : at % bytes.length));
      }),
      { numRuns: 100 },
    );
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 60 }), (bytes) => {
        readsOrRefuses(decode, bytes);
        readsOrRefuses(decode, Uint8Array.of(1, ...bytes));
      }),
      { numRuns: 300 },
    );
  });
}

function readsOrRefuses(decode: (bytes: Uint8Array) => unknown, bytes: Uint8Array): void {
  try {
    decode(bytes);
  } catch (error) {
    if (!(error instanceof DecodeError || error instanceof RecordVersionError)) throw error;
  }
}

test("a count larger than the remaining bytes is rejected before anything is allocated", () => {
  const bytes = new BinaryWriter();
  for (const field of [1, 4, 0]) bytes.byte(field); // Version, timers-fired, at.
  bytes.uint(Number.MAX_SAFE_INTEGER);
  assert.throws(() => decodeRecords(bytes.take()), DecodeError);
});

test("records and rows in a newer format are rejected", () => {
  assert.throws(() => decodeRecords(Uint8Array.of(RECORD_FORMAT_VERSION + 1, 0, 0)), RecordVersionError);
  assert.throws(() => decodeRecords(Uint8Array.of(1, 200, 0)), RecordVersionError);
  for (const { name, decode } of CODECS.slice(1)) {
    assert.throws(() => decode(Uint8Array.of(2)), DecodeError, name);
  }
});

test("a record that cannot be encoded leaves no bytes in the batch", () => {
  const writer = new BinaryWriter();
  const good = { at: 1, body: { kind: "cancel", id: "a" } } as const;
  encodeRecord(writer, good);
  const bad = { at: 2, body: { kind: "reschedule", id: "b", startAt: Number.NaN } } as const;
  assert.throws(() => encodeRecord(writer, bad), AssertionFailedError);
  encodeRecord(writer, good);
  assert.deepEqual(decodeRecords(writer.take()), [good, good]);
});

test("a row that cannot be encoded leaves no bytes in the block", async () => {
  const bad = { now: 1, nextTimerSeq: -1, epoch: 0, settingsJson: "" };
  assert.throws(() => encodePartitionMetaRow(bad), AssertionFailedError);
  const good = { ...bad, nextTimerSeq: 1 };
  assert.deepEqual(decodePartitionMetaRow(encodePartitionMetaRow(good)), good);
  const [row] = await fc.sample(anyInvocation, { numRuns: 1, seed: 1 });
  assert.ok(row !== undefined);
  assert.throws(() => encodeInvocation({ ...row, attempt: -1 }), AssertionFailedError);
  assert.deepEqual(decodeInvocation(encodeInvocation(row)), row);
});

test("a non-integer is rejected instead of rounded", () => {
  const writer = new BinaryWriter();
  for (const value of [0.5, 2 ** 31 + 0.5, Number.NaN, Number.POSITIVE_INFINITY, -1, 2 ** 53]) {
    assert.throws(() => writer.uint(value), AssertionFailedError, String(value));
  }
});

test("any string and any integer survive a round trip, even when the writer's buffer grows", async () => {
  await fc.assert(
    fc.property(fc.array(fc.oneof(anyText, fc.maxSafeNat()), { maxLength: 300 }), (values) => {
      const writer = new BinaryWriter();
      for (const value of values) {
        if (typeof value === "string") writer.string(value);
        else writer.uint(value);
      }
      const reader = new BinaryReader(writer.take());
      for (const value of values)
        assert.equal(typeof value === "string" ? reader.string() : reader.uint(), value);
      assert.ok(reader.done);
    }),
    { numRuns: 50 },
  );
});

test("bytes taken from a shared block do not change when more is written", async () => {
  const writer = new BinaryWriter();
  const sizes = fc.array(fc.oneof(fc.nat(40), fc.nat(20_000)), { minLength: 1, maxLength: 60 });
  await fc.assert(
    fc.property(sizes, (lengths) => {
      const pieces = lengths.map((length, index) => {
        writer.raw(new Uint8Array(length).fill(index));
        return writer.takeShared();
      });
      for (const [index, piece] of pieces.entries())
        assert.deepEqual(piece, new Uint8Array(lengths[index] ?? 0).fill(index));
    }),
    { numRuns: 50 },
  );
});

test("a row with a duplicate state key is rejected, because its byte count would be wrong", () => {
  const key = (text: string): number[] => [text.length, ...Buffer.from(text), 1, 7];
  const row = (...keys: readonly string[]): Uint8Array =>
    Uint8Array.of(1, 0, 0, 0, 0, keys.length, ...keys.flatMap(key), 1, 0, 0);
  assert.equal(decodeObjectRow(row("a", "b")).stateBytes, 4);
  assert.throws(() => decodeObjectRow(row("a", "a")), DecodeError);
});

test("long strings survive a round trip, even with a byte order mark or a lone surrogate", () => {
  for (const odd of ["", "\ufeff", "\ud83d", "\udc00\ud83d", "😀é\u0000"]) {
    for (const length of [60, 130, 4_095, 10_000]) {
      const text = odd + "x".repeat(length) + odd;
      const writer = new BinaryWriter();
      writer.string(text);
      writer.uint(7);
      const reader = new BinaryReader(writer.take());
      assert.deepEqual([reader.string(), reader.uint()], [text, 7]);
    }
  }
});
