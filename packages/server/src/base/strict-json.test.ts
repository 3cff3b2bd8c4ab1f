import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { HoldfastError } from "@holdfast/protocol";
import * as fc from "fast-check";

import { parseBody, readFields, text } from "./http/json-request.ts";
import { exceededJsonLimit, JSON_KEYS_MAX, findUnsafeKey } from "./strict-json.ts";

describe("suspicious keys", () => {
  for (const [json, expected] of [
    ['{"a":1,"a":2}', /"a" occurs twice/],
    ['{"a":1,"\\u0061":2}', /"a" occurs twice/],
    ['[{"x":{"b":[],"c":{},"b":1}}]', /"b" occurs twice/],
    ['{"__proto__":1}', /__proto__/],
    ['{"a":{"__proto__":{}}}', /__proto__/],
  ] as const) {
    it(`are found in ${json}`, () => {
      assert.match(findUnsafeKey(json) ?? "", expected);
    });
  }

  it("are not reported in harmless documents", async () => {
    for (const json of [
      '{"a":{"a":1},"b":[{"a":1},{"a":2}]}',
      '["a","a"]',
      '{"a":"a","b":"\\"a\\":1,"}',
      '"__proto__"',
      "[]",
    ]) {
      assert.equal(findUnsafeKey(json), undefined, json);
    }
    await fc.assert(
      fc.property(fc.json(), (json) => {
        // The output of `JSON.stringify` never has duplicate keys.
        const value: unknown = JSON.parse(json);
        const found = findUnsafeKey(JSON.stringify(value));
        assert.ok(found === undefined || found.includes("__proto__"));
      }),
    );
  });
});

it("depth counts arrays and objects, not brackets inside strings", () => {
  const deep = (levels: number): string => `${"[".repeat(levels)}${"]".repeat(levels)}`;
  assert.equal(exceededJsonLimit(deep(64), 64), undefined);
  assert.equal(exceededJsonLimit(deep(65), 64), "depth");
  assert.equal(exceededJsonLimit(JSON.stringify("[".repeat(500)), 64), undefined);
  for (const end of ["\\", "\\\\", '"', '\\"', '\\\\"']) {
    const nested = `[${JSON.stringify(`${"[".repeat(200)}${end}`)},${deep(70)}]`;
    assert.equal(exceededJsonLimit(nested, 71), undefined, nested);
    assert.equal(exceededJsonLimit(nested, 70), "depth", nested);
  }
  assert.equal(exceededJsonLimit(`{"a":${deep(4)}}          `, 4), "depth");
});

it("keys are counted across all objects, and colons inside strings are not counted", () => {
  const objects = (count: number): string => `[${'{"a":0},'.repeat(count - 1)}{"a":":::"}]`;
  assert.equal(exceededJsonLimit(objects(JSON_KEYS_MAX), 64), undefined);
  assert.equal(exceededJsonLimit(objects(JSON_KEYS_MAX + 1), 64), "keys");
});

it("limits also apply to invalid JSON, and the scan terminates on unterminated input", () => {
  for (const garbage of [
    "[".repeat(1_000),
    `${'{"a":'.repeat(500)}`,
    `"${"[".repeat(500)}`,
    '"\\'.repeat(500),
  ]) {
    const excess = exceededJsonLimit(garbage, 64);
    assert.ok(excess === "depth" || excess === undefined);
  }
  assert.equal(exceededJsonLimit("[".repeat(1_000), 64), "depth");
});

it("arbitrary bodies are either parsed or rejected, and never pollute prototypes", async () => {
  const words = [
    "__proto__",
    "constructor",
    "prototype",
    "polluted",
    "{",
    "}",
    "[",
    "]",
    ":",
    ",",
    '"',
    "1",
    "\\",
  ];
  const soup = fc
    .array(fc.constantFrom(...words), { maxLength: 30 })
    .map((parts) => Buffer.from(parts.join("")));
  await fc.assert(
    fc.property(
      fc.oneof(
        soup,
        fc.uint8Array(),
        fc.json().map((json) => Buffer.from(json)),
      ),
      (body) => {
        try {
          readFields(parseBody(body, "application/json"), { name: text });
        } catch (error) {
          assert.ok(error instanceof HoldfastError && error.status === 400, String(error));
        }
        assert.equal(({} as Record<string, unknown>)["polluted"], undefined);
      },
    ),
    { numRuns: 500 },
  );
});
