import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { test } from "node:test";

import { MessageType } from "@holdfast/protocol";

import { PauseError } from "../errors.ts";
import type { ValuePlace } from "../replay/environment.ts";
import { drive, errorIn, type DriveOptions } from "../testing/drive-handler.ts";
import type { AttemptEnd } from "../testing/fake-engine.ts";
import { echo } from "../testing/replay-programs.ts";
import { aesGcmCodec } from "./aes-gcm-codec.ts";

const KEY = new Uint8Array(32).fill(1);
const OTHER = new Uint8Array(32).fill(2);
const codec = aesGcmCodec({ keys: { a: KEY }, current: "a" });
const step: ValuePlace = { kind: "step", journal: "1f", completionId: 3 };
const secret = { card: "4111 1111 1111 1111", at: new Date(0) };
/** A value written by the first version. Never edit it, because later versions must still be able to read it. */
const FIRST_VERSION = '["$encrypted","v1","a","QfinYWPHpyt+eUVEKTE1BG0IO+mM8V9N5okotOHYiVeCJ8qHfw=="]';

const places: readonly ValuePlace[] = [
  step,
  { kind: "step", journal: "1f", completionId: 4 },
  { kind: "step", journal: "20", completionId: 3 },
  { kind: "input", service: "shop", handler: "pay", key: "k" },
  { kind: "input", service: "shop", handler: "pay", key: "l" },
  { kind: "input", service: "shop", handler: "refund", key: "k" },
  { kind: "output", invocationId: "inv_1", service: "shop", handler: "pay", key: "k" },
  { kind: "output", invocationId: "inv_2", service: "shop", handler: "pay", key: "k" },
  { kind: "state", service: "shop", key: "k", name: "x" },
  { kind: "state", service: "shop", key: "k", name: "y" },
  { kind: "state", service: "shop", key: "l", name: "x" },
  { kind: "promise", service: "shop", key: "k", name: "x" },
  { kind: "awakeable", id: "prom_1" },
  { kind: "signal", invocationId: "inv_1", name: "x" },
];

function text(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString("utf8");
}

test("a value round-trips, and its stored form does not contain the plaintext", () => {
  for (const place of places) {
    const bytes = codec.encode(secret, "it", place);
    assert.deepEqual(codec.decode(bytes, place), secret);
    assert.doesNotMatch(text(bytes), /card|4111/);
    assert.match(text(bytes), /^\["\$encrypted","v1","a",/);
  }
});

test("a value written by the first version can still be read", () => {
  assert.deepEqual(
    codec.decode(Buffer.from(FIRST_VERSION), { kind: "state", service: "s", key: "k", name: "n" }),
    "hello 1",
  );
});

test("a value that is moved to another location cannot be decrypted", () => {
  for (const from of places) {
    const bytes = codec.encode(secret, "it", from);
    for (const to of places) {
      if (to === from) continue;
      assert.throws(
        () => codec.decode(bytes, to),
        /copied from another location/,
        `${JSON.stringify(from)} -> ${JSON.stringify(to)}`,
      );
    }
  }
});

test("an output can be decrypted with a partial location if that part matches", () => {
  const bytes = codec.encode(secret, "it", {
    kind: "output",
    invocationId: "inv_1",
    service: "s",
    handler: "h",
    key: "k",
  });
  assert.deepEqual(codec.decode(bytes, { kind: "output", invocationId: "inv_1" }), secret);
  assert.deepEqual(codec.decode(bytes, { kind: "output", service: "s", handler: "h", key: "k" }), secret);
  assert.throws(() => codec.decode(bytes, { kind: "output", invocationId: "inv_2" }), PauseError);
  assert.throws(
    () => codec.decode(bytes, { kind: "output", service: "s", handler: "h", key: "" }),
    PauseError,
  );
  const rewritten = text(bytes).replace("inv_1", "inv_2");
  assert.notEqual(rewritten, text(bytes));
  assert.throws(
    () => codec.decode(Buffer.from(rewritten), { kind: "output", invocationId: "inv_2" }),
    PauseError,
  );
});

test("a scoped value cannot be decrypted in another scope or without a scope", () => {
  for (const kind of ["state", "promise"] as const) {
    const place = { kind, service: "s", key: "k", name: "n" } as const;
    const bytes = codec.encode(secret, "it", { ...place, scope: "a" });
    assert.deepEqual(codec.decode(bytes, { ...place, scope: "a" }), secret);
    const written = Object.entries({ ...place, scope: "a" }).toSorted(([a], [b]) => (a < b ? -1 : 1));
    const withPlace = Buffer.from(JSON.stringify([...JSON.parse(text(bytes)), JSON.stringify(written)]));
    for (const moved of [bytes, withPlace]) {
      assert.throws(() => codec.decode(moved, place), PauseError);
      assert.throws(() => codec.decode(moved, { ...place, scope: "b" }), PauseError);
    }
  }
});

test("a call accepts its own callee's output, but not that of another invocation of the same handler and key", async () => {
  const acceptsPlain = aesGcmCodec({ keys: { a: KEY }, current: "a", acceptPlain: ["input"] });
  const outcomeWith = async (invocationId: string): Promise<AttemptEnd> => {
    const place: ValuePlace = { kind: "output", invocationId, service: "echo", handler: "back", key: "" };
    const value = acceptsPlain.encode("approved", "it", place);
    const options: DriveOptions = {
      engine: { callee: () => ({ kind: "value", value }) },
      environment: { codec: acceptsPlain },
    };
    const { engine } = drive((ctx) => ctx.call(echo.back, "x"), options);
    const end = await engine.run();
    // The result is the same when everything is replayed from the journal.
    const replayed = drive((ctx) => ctx.call(echo.back, "x"), {
      ...options,
      engine: {
        ...options.engine,
        journal: engine.journal.filter(({ type }) => type !== MessageType.Output),
      },
    });
    assert.equal((await replayed.engine.run()).kind, end.kind);
    return end;
  };
  assert.equal((await outcomeWith("inv_of_2")).kind, "completed");
  assert.match(errorIn(await outcomeWith("inv_of_3")).message, /copied from another location/);
});

test("flipping any bit of the stored form never yields a different value", () => {
  const bytes = codec.encode("hello", "it", step);
  for (let bit = 0; bit < bytes.length * 8; bit++) {
    const changed = Buffer.from(bytes);
    changed[bit >> 3] = (changed[bit >> 3] ?? 0) ^ (1 << (bit & 7));
    let value: unknown;
    try {
      value = codec.decode(changed, step);
    } catch (error) {
      assert.ok(error instanceof PauseError, String(error));
      continue;
    }
    // Some changes to base64 text have no effect. If decryption succeeds, it returns the original value.
    assert.equal(value, "hello");
  }
});

test("new values use the new key, and old values are read with their original key", () => {
  const old = codec.encode(secret, "it", step);
  const rotated = aesGcmCodec({ keys: { a: KEY, b: OTHER }, current: "b" });
  assert.deepEqual(rotated.decode(old, step), secret);
  const fresh = rotated.encode(secret, "it", step);
  assert.match(text(fresh), /"v1","b"/);
  assert.throws(() => codec.decode(fresh, step), /the key "b", which this handler does not have/);
});

test("removing a key makes its values unreadable, which pauses the invocation without data loss", () => {
  const bytes = codec.encode(secret, "it", step);
  const without = aesGcmCodec({ keys: { b: OTHER }, current: "b" });
  assert.throws(
    () => without.decode(bytes, step),
    (error) => error instanceof PauseError && /resume/.test(error.message),
  );
});

test("a different key with the same id is detected, and the error does not leak the value", () => {
  const impostor = aesGcmCodec({ keys: { a: OTHER }, current: "a" });
  assert.throws(
    () => impostor.decode(codec.encode(secret, "it", step), step),
    (error) => {
      assert.ok(error instanceof PauseError);
      assert.match(error.message, /id now refers to a different key/);
      assert.doesNotMatch(error.message, /4111/);
      return true;
    },
  );
});

test("the key id in the envelope is authenticated and cannot be changed", () => {
  const both = aesGcmCodec({ keys: { a: KEY, b: KEY }, current: "a" });
  const relabelled = text(both.encode(secret, "it", step)).replace('"v1","a"', '"v1","b"');
  assert.throws(() => both.decode(Buffer.from(relabelled), step), PauseError);
});

test("unencrypted values are rejected unless acceptPlain lists their kind", () => {
  const plain = Buffer.from('{"amount":5}');
  const input: ValuePlace = { kind: "input", service: "shop", handler: "pay", key: "" };
  assert.throws(() => codec.decode(plain, input), /is not encrypted.*acceptPlain: \["input"\]/s);
  const lenient = aesGcmCodec({ keys: { a: KEY }, current: "a", acceptPlain: ["input"] });
  assert.deepEqual(lenient.decode(plain, input), { amount: 5 });
  assert.throws(() => lenient.decode(plain, step), /is not encrypted/);
});

test("only inputs are encrypted deterministically, as idempotency keys require", () => {
  for (const place of places) {
    const twice = [codec.encode(secret, "it", place), codec.encode(secret, "it", place)].map(text);
    assert.equal(twice[0] === twice[1], place.kind === "input", place.kind);
  }
  const input = (key: string): ValuePlace => ({ kind: "input", service: "shop", handler: "pay", key });
  const nonces = new Set(
    ["k", "l"].flatMap((key) =>
      ["x", "y"].map((value) => text(codec.encode(value, "it", input(key))).slice(0, 36)),
    ),
  );
  assert.equal(nonces.size, 4, "another value or another place has another nonce");
});

test("invalid keys are rejected when the codec is created", () => {
  assert.throws(() => aesGcmCodec({ keys: { a: randomBytes(16) }, current: "a" }), /must be 32 random bytes/);
  assert.throws(() => aesGcmCodec({ keys: { 'a"': KEY }, current: 'a"' }), /invalid key id/);
  for (const current of ["b", "__proto__", "constructor"])
    assert.throws(() => aesGcmCodec({ keys: { a: KEY }, current }), /not in keys/, current);
});
