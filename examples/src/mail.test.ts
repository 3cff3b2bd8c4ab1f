import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";

import { createTestEngine } from "@holdfast/server/testing";

import { delivered, mail, newsletters } from "./mail.ts";

test("the provider receives 100 letters per second, and the big customer gets a triple share", async () => {
  await using engine = await createTestEngine({ services: [mail, newsletters] });
  await engine.setLimitRules({
    "handler:mail/*": { rate: "100/1s", burst: 20, concurrency: 20 },
    "*": { concurrency: 5 },
    "big-customer": { weight: 3 },
  });
  const readers = Array.from({ length: 100 }, (_, n) => `reader-${n}`);
  for (const tenant of ["small", "big-customer"]) await engine.call(newsletters.publish, { tenant, readers });
  await engine.settle();
  assert.equal(delivered.splice(0).length, 20);

  await engine.advance("1s");
  assert.equal(delivered.length, 100);
  assert.equal(delivered.filter(({ from }) => from === "big-customer").length, 75);
});

test("the flow control guide shows this code", () => {
  const read = (path: string): string => readFileSync(new URL(path, import.meta.url), "utf8");
  const unindented = (text: string): string => text.replace(/^ +/gm, "");
  const code = unindented(read("./mail.ts") + read("./mail.test.ts"));
  const blocks = [...read("../../docs/guides/flow-control.md").matchAll(/```ts\n(.*?)```/gs)];
  assert.equal(blocks.length, 2);
  for (const [, block] of blocks) assert.ok(code.includes(unindented(block)), block);
});
