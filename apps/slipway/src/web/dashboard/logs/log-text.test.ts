import assert from "node:assert/strict";
import { it } from "node:test";

import { isErrorLine, toPlainLogLine, splitAtMatches } from "./log-text.ts";

it("recognizes the errors of several tools, and skips lines that report zero errors", () => {
  const before = ["> build", "found 0 errors", "Compiled with no errors"];
  for (const line of [
    "src/main.ts(3,7): error TS2322: Type 'string' is not assignable",
    "npm ERR! missing script: build",
    "panic: runtime error: index out of range",
    "Traceback (most recent call last):",
    "TypeError: Cannot read properties of undefined (reading 'price')",
    "sh: 1: vite: not found",
  ])
    assert.ok(isErrorLine(line), line);
  assert.deepEqual(before.filter(isErrorLine), []);
  assert.ok(isErrorLine("\u001B[31merror\u001B[0m: in color"));
});

it("removes colors, keeps tabs, and escapes other control characters", () => {
  assert.equal(toPlainLogLine("\u001B[1;32mok\u001B[0m\tdone\u202E"), "ok\tdone\\u202e");
});

it("shows only the last update of progress output", () => {
  assert.equal(toPlainLogLine("Pulling 10%\rPulling 55%\r\u001B[KPulled"), "Pulled");
  assert.equal(toPlainLogLine("\rPulling 10%\rPulling 100%\r\u001B[0m"), "Pulling 100%");
  assert.equal(toPlainLogLine("\r"), "");
});

it("shows all updates of progress output if the search matches only an earlier one", () => {
  assert.equal(toPlainLogLine("Pulling\rDone", "PULL"), "Pulling\\rDone");
  assert.equal(toPlainLogLine("Pulling\rDone", "done"), "Done");
});

it("shows only the text of a hyperlink", () => {
  assert.equal(toPlainLogLine("\u001B]8;;https://example.com\u001B\\docs\u001B]8;;\u0007"), "docs");
});

it("marks the search string literally and case-insensitively", () => {
  assert.deepEqual(splitAtMatches("Listening, listening", "LISTEN"), [
    "",
    "Listen",
    "ing, ",
    "listen",
    "ing",
  ]);
  assert.deepEqual(splitAtMatches("GET /a.*(b)", ".*("), ["GET /a", ".*(", "b)"]);
  assert.deepEqual(splitAtMatches("GET /", ""), ["GET /"]);
});
