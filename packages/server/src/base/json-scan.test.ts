import assert from "node:assert/strict";
import { test } from "node:test";
import v8 from "node:v8";
import vm from "node:vm";

import { seededRandom } from "@holdfast/testkit";

import { isCertainlyJson } from "./json-scan.ts";
import { tryDecodeUtf8, exceededJsonLimit, JSON_KEYS_MAX } from "./strict-json.ts";

const DEPTH_MAX = 5;

/** Returns the parser's verdict, under the same limits. */
function isJson(bytes: Uint8Array): boolean {
  const text = tryDecodeUtf8(bytes);
  if (text === undefined || text.startsWith("\ufeff") || isTooDeep(text)) return false;
  try {
    JSON.parse(text);
    return bytes[0] !== 0xef;
  } catch {
    return false;
  }
}

/** Pads the text, because `exceededJsonLimit` skips short inputs, whose depth is harmless. */
function isTooDeep(text: string): boolean {
  return exceededJsonLimit(text.padEnd(2 * DEPTH_MAX + 1), DEPTH_MAX) !== undefined;
}

const TEXTS = [
  "",
  " ",
  "0",
  "-0",
  "01",
  "-",
  "1.",
  ".5",
  "1.5e+3",
  "1e",
  "1E-2 ",
  "+1",
  "true",
  "truth",
  "tru",
  "nul",
  "null null",
  "false,",
  '"',
  '"a',
  '"a"b',
  '"\\',
  '"\\x"',
  '"\\u12g4"',
  '"\\u00e9\\n\\/"',
  '"\\ud800"',
  '"tab\t"',
  '"\u007f\u00e9€😀"',
  "[]",
  "[ ]",
  "[,]",
  "[1,]",
  "[1 2]",
  "[1,2",
  "]",
  "{}",
  "{ }",
  "{,}",
  '{"a"}',
  '{"a":}',
  '{"a":1,}',
  '{"a":1 "b":2}',
  "{a:1}",
  '{"a":[{}],"a":{"b":[]}}',
  '{"a":[}]',
  "[[[[[]]]]]",
  "[[[[[[]]]]]]",
  "\ufeff1",
  "\u00a01",
  `"${"x".repeat(200)}"`,
  `"${"x".repeat(201)}\\"${"é".repeat(99)}"`,
  `"${"x".repeat(99)}\u001f${"x".repeat(99)}"`,
  `"${"x".repeat(199)}`,
];

test("the scan agrees with the parser", () => {
  for (const text of TEXTS) {
    const bytes = Buffer.from(text);
    assert.equal(isCertainlyJson(bytes, DEPTH_MAX), isJson(bytes), JSON.stringify(text));
  }
});

test("the scan agrees with the parser on mutated documents", () => {
  const random = seededRandom(1);
  const below = (limit: number): number => Math.floor(random() * limit);
  const document = JSON.stringify({
    id: "order-1",
    total: -12.5e-7,
    items: [{ name: "Stühle ".repeat(9), isLarge: true, note: null }, [], {}, [[false, 0]]],
    text: 'a "quoted" \\ word\n'.repeat(4),
  });
  const original = Buffer.from(document);
  const hits = { valid: 0, invalid: 0 };
  for (let round = 0; round < 20_000; round++) {
    const bytes = Buffer.from(original);
    for (let changes = below(3); changes >= 0; changes--)
      bytes[below(bytes.length)] = below(2) === 0 ? below(256) : (original[below(original.length)] ?? 0);
    const expected = isJson(bytes);
    hits[expected ? "valid" : "invalid"] += 1;
    assert.equal(isCertainlyJson(bytes, DEPTH_MAX), expected, bytes.toString());
  }
  assert.ok(hits.valid > 1_000 && hits.invalid > 1_000, JSON.stringify(hits));
});

test("the scan leaves documents with too many keys to the parser", () => {
  const withKeys = (count: number): Buffer => Buffer.from(`[${'{"a":1},'.repeat(count)}0]`);
  assert.equal(isCertainlyJson(withKeys(JSON_KEYS_MAX), DEPTH_MAX), true);
  assert.equal(isCertainlyJson(withKeys(JSON_KEYS_MAX + 1), DEPTH_MAX), false);
});

test("a body that was checked does not stay in memory", async () => {
  v8.setFlagsFromString("--expose-gc");
  const collect = vm.runInNewContext("gc") as () => void;
  v8.setFlagsFromString("--no-expose-gc"); // A changed flag would invalidate the compile cache for later tests.
  const check = (): WeakRef<ArrayBuffer> => {
    const { buffer } = new TextEncoder().encode(JSON.stringify("x".repeat(1_000)));
    assert.equal(isCertainlyJson(new Uint8Array(buffer), DEPTH_MAX), true);
    return new WeakRef(buffer);
  };
  const checked = check();
  // The target of a new `WeakRef` is kept alive until the end of the tick.
  await new Promise((resolve) => setImmediate(resolve));
  collect();
  assert.equal(checked.deref(), undefined);
});
