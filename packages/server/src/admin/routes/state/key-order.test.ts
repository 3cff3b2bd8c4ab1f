import assert from "node:assert/strict";
import { it } from "node:test";

import { object } from "@holdfast/sdk";

import { partitionedAdmin } from "../../testing/partitioned-admin.ts";

const box = object("box", { put: async (ctx) => ctx.state.set("n", 1) });

it("lists keys in the same order from memory and from a checkpoint", async (t) => {
  const { get, send, counted, pages, servers } = await partitionedAdmin(t, [box]);
  // UTF-8 and UTF-16 order the last two characters differently.
  const characters = ["a", "\u{1F600}", "\uFF01"];
  const keys = characters.flatMap((first) => characters.map((second) => first + second));
  const keysOf = (items) => items.map(({ key }) => key);
  const expectListed = async (expected: string[]) => {
    for (const limit of [1, 2, 100])
      assert.deepEqual(keysOf(await pages("/services/box/state?", limit)), expected);
    assert.deepEqual(keysOf((await get("/objects")).items), expected);
    const prefixed = expected.filter((key) => key.startsWith("a"));
    assert.deepEqual(keysOf((await get("/objects?prefix=a")).items), prefixed);
  };
  const written: string[] = [];
  for (const parity of [0, 1]) {
    const added = keys.filter((_, index) => index % 2 === parity);
    for (const key of added) await send(`/box/${encodeURIComponent(key)}/put`);
    await counted("status=completed", written.push(...added));
    await expectListed(written.toSorted());
    await Promise.all(servers.map(({ engine }) => engine.checkpoint()));
    await expectListed(written.toSorted());
  }
});
