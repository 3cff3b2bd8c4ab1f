import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { test } from "node:test";

import { TemporaryDirectory } from "@holdfast/testkit";

import { runInProcess } from "../testing/run-in-process.ts";

test("dev suggests an existing services file if the given file is missing", async () => {
  using directory = new TemporaryDirectory();
  const hintFor = async (file: string) => {
    const { code, stderr } = await runInProcess(["dev", file, "--json"], { directory: directory.path });
    assert.equal(code, 3);
    return JSON.parse(stderr).hint;
  };
  assert.match(await hintFor("services.ts"), /run holdfast init/);
  mkdirSync(directory.file("src"));
  for (const file of ["src/services.mts", "src/shop.ts"]) writeFileSync(directory.file(file), "");
  assert.equal(await hintFor("services.ts"), 'Did you mean "src/services.mts"?');
  assert.equal(await hintFor("shop.ts"), 'Did you mean "src/shop.ts"?');
});
