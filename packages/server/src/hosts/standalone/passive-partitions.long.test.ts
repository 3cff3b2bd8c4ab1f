import assert from "node:assert/strict";
import { test } from "node:test";

import { readRestoreHistory } from "@holdfast/engine";
import { object } from "@holdfast/sdk";
import { restoreBackup } from "@holdfast/storage/backup";
import { TemporaryDirectory, until } from "@holdfast/testkit";

import { adminRequests } from "./testing/admin-requests.ts";
import { growData, servePartitions } from "./testing/partitions.ts";

for (const [name, count] of [
  ["restored", 2],
  ["grown", 4],
] as const)
  test(`${name} partitions stay passive, and one that misses the activation follows later`, async (t) => {
    const ran = [];
    const box = object("box", {
      put: async (ctx) => void ran.push(ctx.key),
      pass: (ctx, to) => ctx.call(box.put, to),
    });
    const settings = { "backup.restoreWindow": "8d" };
    const original = await servePartitions(t, [box], { ...settings, "partitions.count": 2 });
    const post = (url, body) =>
      fetch(url, {
        method: "POST",
        headers: { "content-type": "application/json" },
        body: JSON.stringify(body),
      });
    // The sender's message to the other partition is in flight in the backup.
    original.servers[1].engine.links.isPostponing = true;
    const target = original.keyIn(1);
    await post(`${original.ingressUrls[0]}/box/${original.keyIn(0)}/pass/send`, target);
    await until(() => original.servers[0].engine.links.outboxes()[0].messages > 0);
    const backup = await (await fetch(`${original.adminUrl}/backup`)).blob();
    await until(() => ran.length === 1);
    for (const partition of [0, 1]) await original.stop(partition);

    const folder = new TemporaryDirectory();
    const data = folder.file("data");
    await restoreBackup(backup.stream(), data);
    if (count > 2) await growData(data, count);
    const last = count - 1;
    const copy = await servePartitions(t, [], { data, "partitions.count": count });
    t.after(() => folder[Symbol.dispose]());
    const { send, ok } = adminRequests(copy.adminUrl);
    assert.deepEqual(
      copy.servers.map(({ engine }) => engine.isPassive),
      Array(count).fill(true),
    );
    const health = await ok("GET", "/health");
    assert.deepEqual([health.isPassive, health.problems.map(({ code }) => code)], [true, ["passive"]]);
    // A growth delivers the messages that are in flight.
    assert.equal((await ok("GET", "/invocations")).items.length, count === 2 ? 1 : 2);
    assert.equal(
      (await (await post(`${copy.ingressUrls[0]}/box/${copy.keyIn(last)}/put`, null)).json()).error,
      "passive",
    );

    await copy.stop(last);
    const { body } = await send("POST", "/activate", {});
    assert.deepEqual([body.error, body.message.endsWith(`: ${last}`)], ["outcome-unknown", true]);
    await copy.stop(0);
    await copy.start(last);
    assert.equal(copy.servers[last].engine.isPassive, true);
    await copy.start(0);
    await until(() => !copy.servers[last].engine.isPassive);
    await until(() => ran.length === 2);
    assert.deepEqual(ran, [target, target]);
    const [first, ...others] = copy.servers.map(({ engine }) => readRestoreHistory(engine.tables));
    assert.deepEqual(others, Array(last).fill(first));
    assert.deepEqual(await ok("POST", "/activate", {}), { wasPassive: false });
  });
