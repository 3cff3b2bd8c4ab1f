import assert from "node:assert/strict";
import { it } from "node:test";

import { stringifyExactJson } from "@holdfast/protocol";

import { parseJsonInput, formatJson } from "./format-value.ts";

it("a value is unchanged after a round trip through an editor", () => {
  for (const text of [
    '{"id":-9223372036854775807}',
    "[0.12345678901234567890,1e400,1.0]",
    '[{ "$bytes":"AA=="}]',
  ])
    assert.equal(stringifyExactJson(parseJsonInput(formatJson(parseJsonInput(text)))), text);
});

it("explains invalid JSON", () => assert.throws(() => parseJsonInput("yes"), /Invalid JSON/));
