import assert from "node:assert/strict";
import { once } from "node:events";
import { cpSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import { it } from "node:test";

import { evenLayout } from "@holdfast/engine";
import { SHARED_LOG_VERSION } from "@holdfast/engine/versions";
import { object } from "@holdfast/sdk";
import { isDirectoryMoved, markDirectoryMoved, restoreStore } from "@holdfast/storage/backup";
import { createPartitionLayout, partitionDirectory } from "@holdfast/storage/data-directory";
import { SharedLog } from "@holdfast/storage/shared";
import { TemporaryDirectory } from "@holdfast/testkit";

import { EntryMemory, MemoryEntryStore } from "../../../../storage/src/testing/memory-entry-store.ts";
import { copyLogToDirectory } from "./log-copy.ts";
import { copyToDirectory, copyToShared } from "./partitioned-log-copy.ts";
import { openMainLog } from "./shared-log-backend.ts";
import { SHARED_LOG_DIR_GENERATION } from "./shared-log-setup.ts";
import { servePartitions } from "./testing/partitions.ts";

const counter = object("counter", {
  add: async (ctx) => {
    const total = ((await ctx.state.get<number>("total")) ?? 0) + 1;
    ctx.state.set("total", total);
    return total;
  },
});

/** Serves a directory, increments one counter in each partition, and returns the totals. */
async function increment(t, data: string): Promise<number[]> {
  const served = await servePartitions(t, [counter], { data, "partitions.count": 2 });
  const registered = await fetch(`${served.adminUrl}/deployments`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ url: served.handlers.url }),
  });
  assert.ok(registered.ok, await registered.text());
  const totals: number[] = [];
  for (const partition of [0, 1]) {
    const url = `${served.ingressUrls[partition]}/counter/${served.keyIn(partition)}/add`;
    totals.push(await (await fetch(url, { method: "POST" })).json());
  }
  await Promise.all([0, 1].map(served.stop));
  return totals;
}

async function prepare(t) {
  const folder = new TemporaryDirectory();
  t.after(() => folder[Symbol.dispose]());
  const source = folder.file("source");
  createPartitionLayout(source, { ...evenLayout(2), generation: 1 });
  await increment(t, source);
  const [base, logs] = [new EntryMemory(), [new EntryMemory(), new EntryMemory()]];
  const open = async (_url: string, partition?: number) => new MemoryEntryStore(logs[partition] ?? base);
  const options = (directory: string) => ({ directory, url: "postgres://db/shop", open, onNotice() {} });
  const openLogs = () =>
    Promise.all(
      logs.map((log) =>
        SharedLog.open({ store: new MemoryEntryStore(log), writer: "server", edition: SHARED_LOG_VERSION }),
      ),
    );
  const lead = async (): Promise<void> => {
    for (const log of await openLogs()) await log.lead();
  };
  return { folder, source, logs, options, openLogs, lead };
}

it("repeats an interrupted copy into a shared log, with the changes made since then", async (t) => {
  const { folder, source, logs, options, lead } = await prepare(t);
  logs[1].isStandbyAway = true;
  await assert.rejects(copyToShared(options(source)), { name: "LogUnreachableError" });
  logs[1].isStandbyAway = false;
  assert.deepEqual(await increment(t, source), [2, 2]);
  const snapshot = folder.file("snapshot");
  cpSync(source, snapshot, { recursive: true });
  await copyToShared(options(source));
  assert.deepEqual([isDirectoryMoved(source), logs[0].files.size], [true, 1]);
  await assert.rejects(copyToShared(options(snapshot)), /already exists/);
  await lead();
  await assert.rejects(copyToDirectory(options(snapshot)), /already contains data/);
  await copyToDirectory(options(folder.file("back")));
  assert.deepEqual(await increment(t, folder.file("back")), [3, 3]);
});

it("completes a copy whose claim arrives late, even after an attempt at another address", async (t) => {
  const { folder, source, options, lead } = await prepare(t);
  let deliver;
  const delaying = async (url, partition) =>
    Object.assign(await options(source).open(url, partition), {
      async put(...entry) {
        deliver = () => MemoryEntryStore.prototype.put.apply(this, entry);
        throw new Error("timed out");
      },
    });
  await assert.rejects(copyToShared({ ...options(source), open: delaying }), /timed out/);
  const other = new EntryMemory();
  const openOther = async (_url, partition) =>
    partition === undefined ? new MemoryEntryStore(other) : assert.fail("interrupted");
  await assert.rejects(copyToShared({ ...options(source), open: openOther }), /interrupted/);
  assert.equal(await deliver(), "stored");
  await copyToShared(options(source));
  await lead();
  await copyToDirectory(options(folder.file("back")));
  assert.deepEqual(await increment(t, folder.file("back")), [2, 2]);
});

it("does not finish an abandoned copy after the directory has moved to another address", async (t) => {
  const { source, logs, options } = await prepare(t);
  logs[1].isStandbyAway = true;
  await assert.rejects(copyToShared(options(source)), { name: "LogUnreachableError" });
  const others = [new EntryMemory(), new EntryMemory(), new EntryMemory()];
  const crashing = async (request) => (isDirectoryMoved(source) ? assert.fail("crashed") : request());
  const open = async (_url, partition = 2) => new MemoryEntryStore(others[partition], crashing);
  await assert.rejects(copyToShared({ ...options(source), open }), /crashed/);
  await assert.rejects(copyToShared(options(source)), { name: "DirectoryMovedError" });
});

it("does not remove the checkpoint of another log when a copy is repeated", async (t) => {
  const { source, logs, options } = await prepare(t);
  logs[1].files.set("foreign", []);
  for (const _ of [1, 2]) await assert.rejects(copyToShared(options(source)), { code: "config-invalid" });
  assert.deepEqual([...logs[1].files.keys()], ["foreign"]);
});

it("moves no log unless all can be loaded, and uses the replicas of a stopped server", async (t) => {
  const { folder, source, logs, options, openLogs, lead } = await prepare(t);
  await copyToShared(options(source));
  await lead();
  const server = folder.file("server");
  for (const [partition, log] of logs.entries()) {
    const path = partitionDirectory(server, SHARED_LOG_DIR_GENERATION, partition);
    mkdirSync(path, { recursive: true });
    await restoreStore(new MemoryEntryStore(log).files.read([...log.files.keys()][0]), path);
  }
  // With `cluster.checkpoints`, the backend has no checkpoints.
  logs[1].files.clear();
  await assert.rejects(copyToDirectory(options(folder.file("empty"))), {
    code: "config-invalid",
    hint: /stop one server/,
  });
  assert.deepEqual(
    (await openLogs()).map(({ end }) => end.kind),
    ["begin", "begin"],
  );
  await copyToDirectory(options(server));
  for (const { end } of await openLogs()) assert.deepEqual([end.kind, end.writer], ["moved", server]);
  assert.deepEqual(await increment(t, server), [2, 2]);
});

it("uses the replicas of a stopped server that does not hold partition 0", async (t) => {
  const { folder, source, logs, options, lead } = await prepare(t);
  await copyToShared(options(source));
  await lead();
  const server = folder.file("server");
  const path = partitionDirectory(server, SHARED_LOG_DIR_GENERATION, 1);
  mkdirSync(path, { recursive: true });
  await restoreStore(new MemoryEntryStore(logs[1]).files.read([...logs[1].files.keys()][0]), path);
  logs[1].files.clear();
  await copyToDirectory(options(server));
  assert.deepEqual(await increment(t, server), [2, 2]);
});

it("loads checkpoints from an object store into a new directory", async (t) => {
  const { folder, source, logs, options, lead } = await prepare(t);
  await copyToShared(options(source));
  await lead();
  const objects = new Map<string, Buffer>();
  for (const [partition, log] of logs.entries()) {
    for (const [name, chunks] of log.files)
      objects.set(`shop/partition-${partition}/${name}`, Buffer.concat(chunks));
    log.files.clear();
  }
  await using store = createServer((request, response) => {
    const { pathname, searchParams } = new URL(request.url, "http://127.0.0.1");
    const keys = [...objects.keys()].filter((key) => key.startsWith(searchParams.get("prefix")));
    const listing = keys.map((key) => `<Contents><Key>${key}</Key></Contents>`).join("");
    response.end(
      objects.get(pathname.slice("/bucket/".length)) ?? `<ListBucketResult>${listing}</ListBucketResult>`,
    );
  });
  await once(store.listen(0, "127.0.0.1"), "listening");
  const checkpoints = {
    address: "s3://bucket/shop",
    endpoint: `http://127.0.0.1:${store.address().port}`,
    environment: { AWS_ACCESS_KEY_ID: "id", AWS_SECRET_ACCESS_KEY: "secret" },
  };
  const fresh = options(folder.file("fresh"));
  await assert.rejects(copyToDirectory(fresh), { code: "config-invalid", hint: /--checkpoints/ });
  await copyToDirectory({ ...fresh, checkpoints });
  assert.deepEqual(await increment(t, fresh.directory), [2, 2]);
});

it("repeats a copy that was interrupted after it had created the local log", async (t) => {
  const { folder, source, options, lead } = await prepare(t);
  await copyToShared(options(source));
  await lead();
  const back = folder.file("back");
  createPartitionLayout(back, { ...evenLayout(2), generation: 1 });
  for (const partition of [0, 1]) {
    const directory = partitionDirectory(back, 1, partition);
    rmSync(directory, { recursive: true });
    const copy = () =>
      copyLogToDirectory({ ...options(directory), placement: { ...evenLayout(2), partition } });
    const { position } = await copy();
    // A directory that a server may have used keeps its log.
    writeFileSync(join(directory, "copying"), String(position));
    await assert.rejects(copy(), /already contains data/);
    markDirectoryMoved(directory, "postgres://db/shop");
    assert.equal((await copy()).position, position);
  }
  assert.deepEqual(await increment(t, back), [2, 2]);
});

it("rejects a shared log in which the log of a partition is missing or was swapped", async (t) => {
  const { folder, source, logs, options, lead } = await prepare(t);
  await copyToShared(options(source));
  await lead();
  const [first, second] = logs;
  for (const replacement of [new EntryMemory(), first]) {
    logs[1] = replacement;
    await assert.rejects(copyToDirectory(options(folder.file("back"))), /log of partition 1 is missing/);
  }
  logs[1] = second;
  await copyToDirectory(options(folder.file("back")));
  assert.deepEqual(await increment(t, folder.file("back")), [2, 2]);
});

it("does not claim an address whose main log is missing", async (t) => {
  const { folder, source, logs, options } = await prepare(t);
  cpSync(source, folder.file("other"), { recursive: true });
  await copyToShared(options(source));
  const empty = new EntryMemory();
  const openMain = async (inspect) => {
    inspect(["", "_p0", "_p1"]);
    return new MemoryEntryStore(empty);
  };
  const open = async (_url, partition) =>
    partition === undefined ? openMainLog(openMain) : new MemoryEntryStore(logs[partition]);
  await assert.rejects(copyToShared({ ...options(folder.file("other")), open }), /main log .* is missing/);
  assert.deepEqual(await new MemoryEntryStore(empty).read(1), []);
});
