import assert from "node:assert/strict";
import { test } from "node:test";

import { runProgram } from "@holdfast/testkit";

/** Prints V8's hash of its version and flags at the start, after the tuning, and while the compiled code is saved. */
const PROGRAM = `
import module from "node:module";
import { cachedDataVersionTag } from "node:v8";

const tags = { start: cachedDataVersionTag() };
module.flushCompileCache = () => (tags.saved = cachedDataVersionTag());
module.syncBuiltinESMExports();
const { saveCompiledCode, tuneV8 } = await import(${JSON.stringify(import.meta.resolve("./v8-tuning.ts"))});
tuneV8();
tags.tuned = cachedDataVersionTag();
saveCompiledCode();
console.log(JSON.stringify(tags));
`;

test("compiled code is saved with the flags that the next start has", async () => {
  const output = await runProgram(process.execPath, ["--input-type=module", "--eval", PROGRAM]);
  const { start, tuned, saved } = JSON.parse(output);
  assert.notEqual(tuned, start);
  assert.equal(saved, start);
});
