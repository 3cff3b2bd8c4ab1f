import assert from "node:assert/strict";
import { it } from "node:test";

import { splitCommandLine } from "./container-command.ts";

it("splits a simple command line as a shell would", () => {
  assert.deepEqual(splitCommandLine(""), []);
  assert.deepEqual(splitCommandLine("exec /app exec"), ["/app", "exec"]);
  assert.deepEqual(splitCommandLine("/app  migrate --to=7"), ["/app", "migrate", "--to=7"]);
  assert.deepEqual(splitCommandLine(`say 'it'\\''s $5' "a b" ''`), ["say", "it's $5", "a b", ""]);
});

it("leaves everything else to a shell", () => {
  for (const line of ["a && b", "a $PORT", 'a "$PORT"', "A=1 a", "a *.sql", "a\nb", "a 'b", "a # b", "a > b"])
    assert.deepEqual(splitCommandLine(line), ["/bin/sh", "-c", line]);
});
