import assert from "node:assert/strict";
import { test } from "node:test";

import { readProtocolVectors } from "@holdfast/testkit/protocol-schema";

import { PauseError, UnencryptedValueError } from "../errors.ts";
import { aesGcmCodec } from "../node/aes-gcm-codec.ts";
import type { ValuePlace } from "../replay/environment.ts";

type Vector = { place: ValuePlace; stored: string; plain: string; key: string; why: string };

const vectors = readProtocolVectors("encryption") as {
  keys: Record<string, string>;
  values: Vector[];
  readable: Vector[];
  unreadable: Vector[];
  unencrypted: string[];
};
const keys = Object.fromEntries(
  Object.entries(vectors.keys).map(([id, hex]) => [id, Buffer.from(hex, "hex")]),
);
const codec = aesGcmCodec({ keys, current: "2026-11" });
const parse = (plain: string): unknown => (plain === "" ? undefined : JSON.parse(plain));

test("encrypted values decrypt in their places", () => {
  for (const { place, stored, plain } of [...vectors.values, ...vectors.readable])
    assert.deepEqual(codec.decode(Buffer.from(stored), place), parse(plain), stored);
});

test("only inputs encrypt to the same bytes again", () => {
  for (const { place, stored, plain, key } of vectors.values) {
    const again = Buffer.from(aesGcmCodec({ keys, current: key }).encode(parse(plain), "value", place));
    assert.equal(again.toString() === stored, place.kind === "input", stored);
  }
});

test("moved and modified values do not decrypt", () => {
  const isUnreadable = (error: unknown) =>
    error instanceof PauseError && !(error instanceof UnencryptedValueError);
  for (const { place, stored, why } of vectors.unreadable)
    assert.throws(() => codec.decode(Buffer.from(stored), place), isUnreadable, why);
});

test("other texts count as unencrypted", () => {
  for (const text of vectors.unencrypted)
    assert.throws(
      () => codec.decode(Buffer.from(text), { kind: "stream", name: "a" }),
      UnencryptedValueError,
      text,
    );
});
