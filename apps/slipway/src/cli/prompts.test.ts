import assert from "node:assert/strict";
import { PassThrough } from "node:stream";
import { text } from "node:stream/consumers";
import { it } from "node:test";

import { promptYesNo } from "./prompts.ts";

it("asks at a terminal without cursor control, and declines at the end of the input", async () => {
  const answers = [];
  for (const typed of ["Yes\r", "n\r", "\u0004", "\u0003", ""]) {
    const [input, stdout] = [0, 1].map(() => Object.assign(new PassThrough(), { isTTY: true }));
    const answer = promptYesNo({ terminal: {}, input, outputs: { stdout } }, "Continue?");
    input.end(typed);
    answers.push(await answer);
    assert.match(await text(stdout.end()), /Continue\? \[y\/N\]/);
  }
  assert.deepEqual(answers, [true, false, false, false, false]);
});
