import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";

import { createTestEngine } from "@holdfast/server/testing";

import { builtReports } from "./cloud.ts";
import { reports } from "./nightly.ts";

test("the report is built every night, and for one customer on the last day of the month", async () => {
  await using engine = await createTestEngine({ services: [reports], replay: "always", whenPaused: "fail" });
  await engine.schedules.create("report.acme", reports.nightly, { cron: "0 6 L * *", scope: "acme" });
  await engine.advance("31d");

  assert.equal(builtReports.length, 32);
  assert.deepEqual(builtReports.slice(-2), ["2030-01-31T01:00:00.000Z all", "2030-01-31T06:00:00.000Z acme"]);
});

test("the schedules guide shows this code", () => {
  const read = (path: string): string => readFileSync(new URL(path, import.meta.url), "utf8");
  const unindented = (text: string): string => text.replace(/^ +/gm, "");
  const code = unindented(read("./nightly.ts") + read("./nightly.test.ts"));
  const blocks = [...read("../../docs/guides/schedules.md").matchAll(/```ts\n(.*?)```/gs)];
  assert.equal(blocks.length, 2);
  for (const [, block] of blocks) assert.ok(code.includes(unindented(block)), block);
});
