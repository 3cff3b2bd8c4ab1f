/** Fuzzes the storage encoding of handler values. */
import {
  decodeBase64,
  decodeBase64Url,
  decodeValue,
  encodeBase64,
  encodeBase64Url,
  encodeValue,
  UnstorableValueError,
  ValueDecodeError,
  VALUE_TYPE_TAGS,
} from "@holdfast/protocol";

import { tryDecode, require, type Target } from "../engine/target.ts";

const SAMPLES: readonly unknown[] = [
  null,
  -1.5e300,
  "text \u{1f600}",
  [1, [2, [3]]],
  { name: "Ada", nested: { list: [true, false, null] } },
  { $odd: 1, other: undefined },
  [Number.NaN, Number.POSITIVE_INFINITY, -0, undefined],
  12_345_678_901_234_567_890n,
  new Date(0),
  new Map<unknown, unknown>([["a", new Set([1, 2])]]),
  /a+b/gi,
  new URL("https://example.org/a?b#c"),
  Uint8Array.of(1, 2, 3),
  Float64Array.of(1.5),
  new ArrayBuffer(4),
  Object.assign(withFixedStack(new TypeError("no", { cause: withFixedStack(new RangeError("far")) })), {
    code: 7,
  }),
  withFixedStack(new AggregateError([withFixedStack(new Error("one"))], "many")),
];

/** Replaces the stack trace, so that seeds are identical on all machines and the corpus contains no local paths. */
function withFixedStack(error: Error): Error {
  error.stack = `${String(error)}\n    at file:///program/values.ts:1:1`;
  return error;
}

/** Checks that the encoding is stable after one round trip. */
function run(input: Uint8Array): void {
  checkBase64(Buffer.from(input).toString("latin1"));
  const decoded = tryDecode([ValueDecodeError], () => ({ value: decodeValue(input) }));
  if (decoded === undefined) return;
  const first = tryDecode([UnstorableValueError], () => encodeValue(decoded.value));
  if (first === undefined) return;
  const second = encodeValue(decodeValue(first));
  const isStable = Buffer.compare(first, second) === 0;
  require(isStable, "the encoding of a value changed after a round trip", text(first), text(second));
}

/** Checks that base64 and base64url are canonical: each byte sequence has exactly one accepted encoding. */
function checkBase64(candidate: string): void {
  const url = decodeBase64Url(candidate);
  require(url === undefined || encodeBase64Url(url) === candidate, "base64url is not canonical", candidate);
  const standard = decodeBase64(candidate);
  require(standard === undefined ||
    encodeBase64(standard) === candidate, "base64 is not canonical", candidate);
}

function text(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString();
}

export const values: Target = {
  name: "values",
  decodes: "stored handler values and base64",
  seeds: () => [...SAMPLES.map((value) => encodeValue(value)), Buffer.from("AQID"), Buffer.from("AQ==")],
  tokens: [
    VALUE_TYPE_TAGS.map((tag) => `{"${tag}":`),
    [
      "[",
      "{",
      "}",
      "]",
      '"',
      ":",
      ",",
      "true",
      "null",
      "-0",
      "1e999",
      "[[",
      '{"a":',
      '"name":',
      '"message":',
      '"stack":',
    ],
    [
      '"__proto__":',
      '"constructor":',
      '"cause":',
      '"errors":',
      '"Float16Array"',
      '"BigInt64Array"',
      '"DataView"',
      '"ArrayBuffer"',
    ],
    ["\\ud800", "\\u0000", "\\u0024", "\xef\xbb\xbf", "AAAA", "=="],
  ].flat(),
  hasJson: true,
  run,
};
