/** A program that has nothing else to keep its process alive. */
import assert from "node:assert/strict";
import { test } from "node:test";

import { Child } from "@holdfast/testkit";

const PROGRAM = `
  const { SearchThread } = await import(${JSON.stringify(new URL("./search-thread.ts", import.meta.url).href)});
  const thread = new SearchThread({ path: "no-such-folder/store.db" });
  const search = thread.run("count", {}).catch(() => console.log("answered"));
  await Promise.all([search, thread.close()]);
  console.log("closed");
`;

test("closing a store during a search completes before the process exits", { timeout: 300_000 }, async () => {
  const args = ["--input-type=module", "--eval", PROGRAM];
  await using child = new Child({ command: process.execPath, args });
  const { code, stdout, stderr } = await child.ended;
  assert.equal(code, 0, stderr);
  assert.equal(stdout, "answered\nclosed\n");
});
