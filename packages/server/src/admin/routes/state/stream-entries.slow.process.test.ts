/** Tests reading streams through the admin API with several partitions. */
import assert from "node:assert/strict";
import { test } from "node:test";

import { object } from "@holdfast/sdk";
import { until } from "@holdfast/testkit";

import { partitionedAdmin } from "../../testing/partitioned-admin.ts";

const retry = Promise.withResolvers<void>();
let attempts = 0;
const build = object("build", {
  async short(ctx) {
    for (const line of [1, 2, 3]) ctx.stream(ctx.key).write(`${ctx.key}${line}`);
  },
  async large(ctx) {
    for (let line = 0; line < 40; line++) ctx.stream(ctx.key).write("x".repeat(50_000));
  },
  async flaky(ctx) {
    await ctx.run("compile", async (step) => {
      step.stream(ctx.key).write(`attempt ${++attempts}`);
      await retry.promise;
      if (attempts === 1) throw new Error("out of memory");
    });
  },
});

test("the entries of a stream", async (t) => {
  const { get, post, send, pages, request, adminUrl } = await partitionedAdmin(t, [build]);
  const read = async (name: string) =>
    (await pages(`/streams/entries?name=${name}`, 2)).map(({ type, value }) => value?.json ?? type);
  const ended = (name: string) => until(async () => (await read(name)).at(-1) === "end");

  await t.test("are paged in every partition, and belong to one scope", async () => {
    for (const key of "abcdefg") {
      await send(`/build/${key}/short`);
      await ended(key);
      assert.deepEqual(await read(key), [`${key}1`, `${key}2`, `${key}3`, "end"]);
      assert.deepEqual(await read(`${key}&scope=acme`), []);
    }
  });

  await t.test("omit the items of a withdrawn attempt", async () => {
    await send("/build/flaky/flaky");
    await until(async () => (await read("flaky")).includes("attempt 1"));
    retry.resolve();
    await ended("flaky");
    assert.deepEqual(await read("flaky"), ["withdrawn", "attempt 2", "recorded", "end"]);
  });

  await t.test("are limited by size, and are gone after a deletion", async () => {
    await send("/build/large/large");
    await ended("large");
    const { items, nextCursor, endOffset } = await get("/streams/entries?name=large");
    assert.deepEqual([items.length, nextCursor, endOffset], [21, "21", 41]);
    assert.deepEqual((await get("/streams/entries?name=large&cursor=99")).items, []);
    await post("/streams/bulk-delete", { streams: [{ name: "large" }] });
    assert.deepEqual(await read("large"), []);
  });

  await t.test("need a valid name, scope and cursor", async () => {
    for (const query of ["", "name=", "name=a&cursor=-1", "name=a&scope=a/b"])
      assert.equal((await request("GET", `${adminUrl}/streams/entries?${query}`)).status, 400, query);
  });
});
