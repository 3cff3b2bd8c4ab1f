import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";

import { isTestFile, listSourceFiles, ROOT } from "../source-files.ts";

test("no package exports a variable, because require-module.cjs copies imported values", () => {
  const sources = listSourceFiles().filter((path) => /^packages\/.*\.ts$/.test(path) && !isTestFile(path));
  assert.ok(sources.length > 0);
  assert.deepEqual(
    sources.filter((path) => /^export (let|var) /m.test(readFileSync(join(ROOT, path), "utf8"))),
    [],
  );
});
