import assert from "node:assert/strict";
import { it } from "node:test";

import { commandWords } from "./command-words.ts";

it("splits a simple command line as a shell would", () => {
  assert.deepEqual(commandWords(""), []);
  assert.deepEqual(commandWords("exec /app exec"), ["/app", "exec"]);
  assert.deepEqual(commandWords("/app  migrate --to=7"), ["/app", "migrate", "--to=7"]);
  assert.deepEqual(commandWords(`say 'it'\\''s $5' "a b" ''`), ["say", "it's $5", "a b", ""]);
});

it("leaves everything else to a shell", () => {
  for (const line of ["a && b", "a $PORT", 'a "$PORT"', "A=1 a", "a *.sql", "a\nb", "a 'b", "a # b", "a > b"])
    assert.deepEqual(commandWords(line), ["/bin/sh", "-c", line]);
});
