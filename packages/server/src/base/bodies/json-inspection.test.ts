import assert from "node:assert/strict";
import { test } from "node:test";

import { inspectJson } from "./json-inspection.ts";

const inspect = (json: string, valuesMax: number) =>
  inspectJson(Buffer.from(json), { contentType: "application/json", valuesMax });

test("keys and values are counted at all levels, but not inside strings", () => {
  const counts = { "1": 1, "[ ]": 1, "[{},[],1]": 4, '{"a": {"b": [1, 2]}, "c": "[,:\\"{"}': 9 };
  for (const [json, count] of Object.entries(counts)) assert.equal(inspect(json, 100).values, count, json);
});

test("a body with too many values is measured without being parsed", () => {
  const malformed = '{"a":{"input":1},"input":[{},{},?],"b":2}';
  assert.deepEqual(inspect(malformed, 5), { values: 12, inputBytes: 9 });
  assert.throws(() => inspect(malformed, 100), { code: "body-invalid-json" });
});
