import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { test } from "node:test";

const ROOT = new URL("../../../../", import.meta.url);
const page = readFileSync(new URL("docs/internals/testing.md", ROOT), "utf8");

test("docs/internals/testing.md lists exactly the invariants that the simulator checks", () => {
  const source = new URL("packages/simulator/src/", ROOT);
  const checked = readdirSync(source, { recursive: true, encoding: "utf8" })
    .filter((path) => path.endsWith(".ts") && !path.endsWith(".test.ts"))
    .flatMap((path) => [...readFileSync(new URL(path, source), "utf8").matchAll(/["`]([A-Z]{3,5}-\d+)[":]/g)])
    .map(([, id]) => id);
  const listed = [...page.matchAll(/^\| ([A-Z]+-\d+) \|/gm)].map(([, id]) => id);
  assert.equal(new Set(listed).size, listed.length);
  assert.deepEqual(new Set(listed), new Set(checked));
});
