/** Checks that the examples follow the advice of the development warnings. */
import assert from "node:assert/strict";
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { it } from "node:test";

import { runProgram } from "@holdfast/testkit";

const directory = join(import.meta.dirname, "..");
const PRELOAD = ["--import", import.meta.resolve("./testing/print-warnings.ts")];

async function collectWarnings(...args: string[]): Promise<string[]> {
  const output = await runProgram(process.execPath, [...PRELOAD, ...args], { directory });
  return output.split("\n").filter((line) => line.includes("warnings: false"));
}

it("finds a warning that a test discards", async () => {
  const program = `
    import { service } from "@holdfast/sdk/v1";
    import { createTestEngine } from "@holdfast/server/testing";
    const shop = service("shop", { go: async () => Date.now() });
    await using engine = await createTestEngine({ services: [shop], log() {} });
    await engine.call(shop.go);`;
  assert.equal((await collectWarnings("--input-type=module", "--eval", program)).length, 1);
});

for (const file of globSync("**/*.test.ts", {
  cwd: directory,
  exclude: ["**/node_modules", "**/*.long.test.ts"],
}))
  if (readFileSync(join(directory, file), "utf8").includes("createTestEngine"))
    it(`${file} causes no development warning`, async () =>
      assert.deepEqual(await collectWarnings(file), []));
