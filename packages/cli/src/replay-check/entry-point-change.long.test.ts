/** Tests `check --strict` on code that has changed its import between `holdfast` and `holdfast/v1`. */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { test } from "node:test";
import { pathToFileURL } from "node:url";

import { TemporaryDirectory, until } from "@holdfast/testkit";

import { CommandHarness } from "../testing/command-harness.ts";

const files = new TemporaryDirectory();
process.on("exit", () => files[Symbol.dispose]());

/** Writes the services `first` and `second`, of which one uses `holdfast/v1`. */
function writeServices(v1Service: string): string {
  const file = files.file(`${v1Service}.mjs`);
  const definitions = ["first", "second"].map((name) => {
    const isV1 = name === v1Service;
    return `
import * as ${name}Sdk from ${JSON.stringify(import.meta.resolve(isV1 ? "@holdfast/sdk/v1" : "@holdfast/sdk"))};
export const ${name} = ${name}Sdk.service("${name}", { inactivityTimeout: 0 }, {
  approve: async (ctx) => {
    const approval = ctx.awakeable(${isV1 ? '"approval"' : ""});
    await ctx.run("ask", () => approval.id, { undo() {} });
    await approval.promise;
  },
  wait: (ctx) => ctx.signal("go"),
});`;
  });
  writeFileSync(file, definitions.join(""));
  return file;
}

const { first, second } = await import(pathToFileURL(writeServices("first")).href);
const { client, commands } = await CommandHarness.open([first, second]);

test("in-flight invocations are compatible with a change of the import in either direction", async () => {
  for (const handler of [first.approve, first.wait, second.approve, second.wait])
    await client.send(handler, null);
  await until(
    async () => (await client.admin.invocations.list({ status: ["suspended"] })).items.length === 4,
  );
  assert.match(
    await commands.text("check", writeServices("second"), "--strict"),
    /4 compatible, 0 incompatible, 0 unknown/,
  );
});
