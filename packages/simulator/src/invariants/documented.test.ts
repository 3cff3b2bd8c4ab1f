import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { test } from "node:test";

const SOURCE = new URL("../", import.meta.url);
const COMMENT_LINE = /^\s*(\/\/|\/?\*)/;

function idsIn(lines: readonly string[], pattern: RegExp): Set<string | undefined> {
  return new Set([...lines.join("\n").matchAll(pattern)].map(([, id]) => id));
}

test("the simulator's comments describe exactly the invariants that it checks", () => {
  const lines = readdirSync(SOURCE, { recursive: true, encoding: "utf8" })
    .filter((path) => path.endsWith(".ts") && !path.endsWith(".test.ts"))
    .flatMap((path) => readFileSync(new URL(path, SOURCE), "utf8").split("\n"));
  const comments = lines.filter((line) => COMMENT_LINE.test(line));
  const checked = idsIn(lines, /["`]([A-Z]{3,5}-\d+)[":]/g);
  assert.ok(checked.size > 0);
  assert.deepEqual(idsIn(comments, /\b(?!UTF|SHA|CRC)([A-Z]{3,5}-\d+)\b/g), checked);
});
