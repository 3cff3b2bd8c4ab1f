import assert from "node:assert/strict";
import { it } from "node:test";

import { stringifyExactJson } from "@holdfast/protocol";

import { textOf } from "../parts/value-text.ts";
import { typedJson } from "./typed-json.ts";

it("a value is unchanged after a round trip through an editor", () => {
  for (const text of [
    '{"id":-9223372036854775807}',
    "[0.12345678901234567890,1e400,1.0]",
    '[{ "$bytes":"AA=="}]',
  ])
    assert.equal(stringifyExactJson(typedJson(textOf(typedJson(text)))), text);
});

it("explains invalid JSON", () => assert.throws(() => typedJson("yes"), /Invalid JSON/));
