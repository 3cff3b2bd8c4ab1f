import assert from "node:assert/strict";
import { it } from "node:test";

import { parseJson } from "./json-input.ts";

it("suggests a string and a boolean for a bare word", () => {
  assert.throws(
    () => parseJson("yes", "value"),
    ({ options }) => /'"yes"'.* true or false/.test(options.hint),
  );
});
