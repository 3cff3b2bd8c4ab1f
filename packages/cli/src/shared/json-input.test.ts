import assert from "node:assert/strict";
import { it } from "node:test";

import { parseJson, readValue } from "./json-input.ts";

it("rejects an integer that the command would round, and accepts the forms that it suggests", async () => {
  const rounds = /contains the integer 9007199254740993, which JavaScript rounds/;
  await assert.rejects(readValue('{"id":9007199254740993}', "input", {}), rounds);
  assert.throws(() => parseJson("[9007199254740993]", "value"), rounds);
  const exact = '["9007199254740993", {"$bigint":"9007199254740993"}]';
  assert.deepEqual(await readValue(exact, "input", {}), ["9007199254740993", 9007199254740993n]);
});

it("suggests a string and a boolean for a bare word", () => {
  assert.throws(
    () => parseJson("yes", "value"),
    ({ options }) => /'"yes"'.* true or false/.test(options.hint),
  );
});
