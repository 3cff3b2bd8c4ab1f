import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { it } from "node:test";

const PROGRAM = `
  import { checkInput } from ${JSON.stringify(import.meta.resolve("./input-check.ts"))};
  const schema = { properties: { lines: { items: { required: ["id"] } } } };
  const body = Buffer.from('{"lines":[' + "{},".repeat(3_300_000) + "{}]}");
  try {
    checkInput(body, undefined, { what: { service: "shop", handler: "import" }, certain: { schema } }, 64);
  } catch (error) {
    console.log(error.code, error.details.problems.map(({ at }) => at).join());
  }`;

it("rejects 9.9 MB of empty objects with a heap of 96 MiB", () => {
  const args = ["--max-old-space-size=96", "--input-type=module", "--eval", PROGRAM];
  assert.equal(execFileSync(process.execPath, args, { encoding: "utf8" }), "input-invalid /lines/0\n");
});
