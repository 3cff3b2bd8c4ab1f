import assert from "node:assert/strict";
import { cpSync, existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { it } from "node:test";

import { readRestoreHistory } from "@holdfast/engine";
import { object } from "@holdfast/sdk";
import { backUpOffline, restoreBackup } from "@holdfast/storage/backup";
import { openDataDirectory, partitionDirectory, readLayoutFile } from "@holdfast/storage/data-directory";
import { inspectDataDirectory, inspectDirectoryWithTables } from "@holdfast/storage/doctor";
import { SqliteStore } from "@holdfast/storage/internals";
import { TemporaryDirectory, until } from "@holdfast/testkit";

import { loadConfig } from "../../../hosts/standalone/config.ts";
import { openPartitionLayout } from "../../../hosts/standalone/partition-layout.ts";
import { servePartitions } from "../../../hosts/standalone/testing/partitions.ts";

const list = object("list", {
  add: async (ctx, item: string) => {
    const items = [...((await ctx.state.get<string[]>("items")) ?? []), item];
    ctx.state.set("items", items);
    return items;
  },
  forward: async (ctx, { to, item }) => void ctx.send(list.add, to, item),
});

async function post(url: string, body: unknown) {
  const headers = { "content-type": "application/json" };
  const response = await fetch(url, { method: "POST", headers, body: JSON.stringify(body) });
  return await response.json().catch(() => undefined);
}

it("dates the lost period by the partition whose clock is furthest behind", async (t) => {
  const { servers, adminUrl } = await servePartitions(t, [list], { "partitions.count": 2 });
  using scratch = new TemporaryDirectory();
  const behind = Date.now() - 60_000;
  t.mock.method(servers[1].engine, "now", () => behind);
  const histories = [];
  await restoreBackup((await fetch(`${adminUrl}/backup`)).body, scratch.file("restored"));
  await inspectDirectoryWithTables(scratch.file("restored"), (tables) =>
    histories.push(readRestoreHistory(tables).earlier),
  );
  assert.deepEqual(histories, [[[0, behind]], [[0, behind]]]);
});

it("backs up one cut of all partitions, although a message is sent between two copies", async (t) => {
  const { servers, ingressUrls, adminUrl, keyIn, folder, start, stop } = await servePartitions(t, [list]);
  using scratch = new TemporaryDirectory();
  const [from, to] = [`${ingressUrls[0]}/list/${keyIn(1)}`, `${ingressUrls[0]}/list/${keyIn(2)}`];
  const forward = (item: string) => post(`${from}/forward`, { to: keyIn(2), item });
  const [, { engine: sender }, { engine: receiver }] = servers;
  await forward("before");
  await until(() => sender.tables.partitions.link(2).bytes === 0);
  const senderCopied = Promise.withResolvers<void>();
  const [copySender, copyReceiver] = [sender, receiver].map(({ store }) => store.copy.bind(store));
  sender.store.copy = () => copySender().finally(senderCopied.resolve);
  receiver.store.copy = async () => {
    await senderCopied.promise;
    await forward("during");
    // This call reaches the receiver after the message has.
    await post(`${ingressUrls[1]}/list/${keyIn(2, "other")}/add`, "");
    await receiver.checkpoint();
    return copyReceiver();
  };

  const response = await fetch(`${adminUrl}/backup`);
  const restored = scratch.file("restored");
  const { format } = await restoreBackup(response.body, restored);
  assert.equal(format, 2, "released versions read only format 1");
  assert.deepEqual((await inspectDataDirectory(restored)).problems, []);
  assert.deepEqual(readFileSync(join(restored, "identity.pem")), readFileSync(folder.file("identity.pem")));
  await until(() => sender.tables.partitions.link(2).bytes === 0);
  assert.deepEqual(await post(`${to}/add`, "after"), ["before", "during", "after"]);

  const again = scratch.file("again");
  {
    await using backup = await backUpOffline(restored, "1.0.0");
    await restoreBackup(backup.contents, again);
  }
  const report = await inspectDataDirectory(again);
  assert.deepEqual([report.problems, report.partitions.length, report.tables.invocations], [[], 3, 3]);

  await Promise.all([0, 1, 2].map(stop));
  await t.test("doctor reports a partition from another time, and a missing one", async () => {
    const receiving = partitionDirectory(restored, 1, 2);
    rmSync(receiving, { recursive: true });
    assert.match((await inspectDataDirectory(restored)).problems.join(), /^Partition 2: .* is missing/);
    assert.throws(() => openPartitionLayout(loadConfig({ arguments: { data: restored } })), /2 is missing/);
    cpSync(folder.file("2"), receiving, { recursive: true });
    const { problems } = await inspectDataDirectory(restored);
    assert.match(problems.join(), /Partition 2 has applied message 2, which partition 1 has not sent/);
  });
  await t.test("nothing starts on the root directory as if it were empty", async () => {
    await assert.rejects(openDataDirectory(restored), /has 3 partitions/);
    // Released versions open the store without reading the layout.
    await assert.rejects(SqliteStore.open({ dir: restored }), { name: "StoreFormatError" });
    rmSync(join(restored, "partitions.json"));
    await assert.rejects(openDataDirectory(restored), /partitions\.json is missing/);
    const config = loadConfig({ arguments: { data: restored, "partitions.count": 3 } });
    assert.throws(() => openPartitionLayout(config), /partitions\.json is missing/);
  });

  for (const number of [0, 1, 2]) {
    rmSync(folder.file(String(number)), { recursive: true });
    cpSync(partitionDirectory(again, 1, number), folder.file(String(number)), { recursive: true });
  }
  await Promise.all([0, 1, 2].map(start));
  await forward("restored");
  await until(() => servers[1].engine.tables.partitions.link(2).bytes === 0);
  assert.deepEqual(await post(`${to}/add`, "last"), ["before", "restored", "last"]);
});

it("fails a backup if a partition restarts during it, and resumes the messages", async (t) => {
  const { servers, adminUrl, start, stop } = await servePartitions(t, [list], { "partitions.count": 2 });
  const { engine } = servers[0];
  const callAll = engine.partitions.callAll.bind(engine.partitions);
  engine.partitions.callAll = async (procedure, ...rest) => {
    if (procedure.name === "backup.open") await stop(1).then(() => start(1));
    return callAll(procedure, ...rest);
  };
  const failed = await fetch(`${adminUrl}/backup`);
  assert.match(await failed.text(), /backup-unavailable/);
  assert.equal(engine.links.isPostponing, false);
  engine.partitions.callAll = callAll;
  const response = await fetch(`${adminUrl}/backup`);
  assert.equal((await response.bytes()).length, Number(response.headers.get("content-length")));
  assert.equal(response.status, 200);
});

it("fails a backup if a partition does not respond", async (t) => {
  const { servers, adminUrl, stop } = await servePartitions(t, [list], { "partitions.count": 2 });
  const { partitions } = servers[0].engine;
  const callAll = partitions.callAll.bind(partitions);
  partitions.callAll = (procedure, input) => callAll(procedure, input, { timeoutMs: 1 });
  await stop(1);
  const { error, message } = await (await fetch(`${adminUrl}/backup`)).json();
  assert.deepEqual(
    [error, message],
    ["backup-unavailable", "A backup cannot be created now: partition 1 did not respond"],
  );
});

it("does not suggest growth for changed pins", () => {
  using data = new TemporaryDirectory();
  const open = (pinned: string) =>
    openPartitionLayout(
      loadConfig({ arguments: { data: data.path, "partitions.count": 2, "partitions.pinned": pinned } }),
    );
  open("ledger");
  assert.throws(() => open("audit"), { hint: /Pins cannot be changed/ });
});

it("creates the partitions of a new directory and the placeholder", async () => {
  using data = new TemporaryDirectory();
  writeFileSync(data.file("partitions.json.new"), "left by a crash");
  openPartitionLayout(loadConfig({ arguments: { data: data.path, "partitions.count": 2 } }));
  assert.deepEqual(readdirSync(data.file("partitions-1")), ["0", "1"]);
  assert.ok(existsSync(data.file("checkpoint.db")));
  assert.equal(readLayoutFile(data.path).count, 2);
  await (await openDataDirectory(partitionDirectory(data.path, 1, 0))).close();
});
