/** Tests the routes for streams and lists with several partitions. */
import assert from "node:assert/strict";
import { test } from "node:test";

import { object } from "@holdfast/sdk";
import { until } from "@holdfast/testkit";

import { partitionedAdmin } from "../../testing/partitioned-admin.ts";

const room = object("room", {
  post: async (ctx) => {
    ctx.state.list("messages").append(ctx.key);
    ctx.stream(`room/${ctx.key}`).write(ctx.key);
  },
});
const KEYS = ["a", "b", "c", "d", "e", "f", "g"];

test("the streams and lists of all partitions are listed and deleted, also after their service is removed", async (t) => {
  const { get, post, send, pages, request, adminUrl } = await partitionedAdmin(t, [room]);
  for (const key of KEYS) await send(`/room/${key}/post`);
  const names = async () =>
    (await pages("/streams?prefix=room/", 2)).flatMap(({ name, writers }) => (writers === 0 ? [name] : []));
  await until(async () => (await names()).length === KEYS.length);
  assert.deepEqual(
    await names(),
    KEYS.map((key) => `room/${key}`),
  );
  const streams = KEYS.slice(1).map((key) => ({ name: `room/${key}` }));
  const misspelled = { streams: [{ name: "room/a", scop: "x" }] };
  assert.equal((await request("POST", `${adminUrl}/streams/bulk-delete`, misspelled)).status, 400);
  assert.deepEqual(await post("/streams/bulk-delete", { streams }), { deleted: 6, writers: 0 });
  assert.deepEqual(await names(), ["room/a"]);
  const audit = JSON.stringify(await get("/audit"));
  for (const { name } of streams) assert.ok(audit.includes(name), name);

  const [{ id }] = (await get("/deployments")).items;
  assert.ok((await request("DELETE", `${adminUrl}/deployments/${id}?force=true`)).ok);
  assert.deepEqual(
    (await pages("/lists?service=room", 3)).map(({ key }) => key),
    KEYS,
  );
  assert.equal((await get("/services/room/state")).items.length, KEYS.length);
  for (const [index, key] of KEYS.entries()) {
    const list = `/services/room/lists/${key}?name=messages`;
    assert.equal((await get(list)).items[0].value.json, key);
    assert.ok(
      (await request("DELETE", adminUrl + (index % 2 === 0 ? list : `/services/room/state/${key}`))).ok,
    );
  }
  assert.deepEqual(await get("/lists"), { items: [] });
});
