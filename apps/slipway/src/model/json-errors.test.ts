import assert from "node:assert/strict";
import { it } from "node:test";

import { parseSlipwayJson } from "./app-settings.ts";
import { jsonLimitError } from "./json-errors.ts";

const nested = (depth: number): string => "[".repeat(depth) + "]".repeat(depth);

it("limits the depth of JSON, and ignores brackets in strings and comments", () => {
  assert.equal(jsonLimitError(nested(100)), undefined);
  assert.equal(jsonLimitError(`/* ${nested(200)} */ ["\\"${nested(200)}"]`), undefined);
  for (const text of [nested(101), "[}".repeat(101)]) assert.match(jsonLimitError(text) ?? "", /100 levels/);
});

it("rejects deeply nested and huge settings as invalid", () => {
  for (const value of [nested(100_000), `[${"0,".repeat(200_000)}0]`])
    assert.throws(() => parseSlipwayJson(`{"regions":${value}}`), {
      code: "settings_invalid",
      message: /limit/,
    });
});
