import assert from "node:assert/strict";
import { it } from "node:test";

import { parseJsonArgument } from "./json-input.ts";

it("suggests a string and a boolean for a bare word", () => {
  assert.throws(
    () => parseJsonArgument("yes", "value"),
    ({ options }) => /'"yes"'.* true or false/.test(options.hint),
  );
});
