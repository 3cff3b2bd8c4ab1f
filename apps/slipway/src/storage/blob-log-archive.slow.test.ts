import assert from "node:assert/strict";
import { join } from "node:path";
import { it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";

import { TemporaryDirectory } from "@holdfast/testkit";

import { SlipwayDb, openSqliteDialect } from "../database/database.ts";
import { listRecords } from "../database/named-records.ts";
import { StoreUnavailableError } from "../model/interfaces/blobs.ts";
import { DeploymentLogReader, type AppLogPage } from "../operations/logs.ts";
import { slipwaySystemClock } from "../platform/system-clock.ts";
import { RotatingLog } from "../processes/rotating-log.ts";
import { readLogTail } from "../runtimes/local/log-reader.ts";
import { BlobLogArchive } from "./blob-log-archive.ts";
import { FolderBlobStore } from "./folder-blob-store.ts";

const QUERY = { deployment: "shop-1", source: "fra", signal: new AbortController().signal };
const texts = ({ entries }: AppLogPage) => entries.map(({ text }) => text);
const unavailable = () => Promise.reject(new StoreUnavailableError("The store is down."));

async function openInstallation() {
  const root = new TemporaryDirectory();
  const database = await SlipwayDb.open(openSqliteDialect(":memory:"));
  const store = await FolderBlobStore.open(root.file("bucket"));
  let current = 0;
  /** Starts a leader with an empty directory. */
  const elect = (waitMsMax = 600_000) => {
    const epoch = ++current;
    const leadership = { epoch, confirm: async () => assert.equal(epoch, current) };
    const [directory, blobs] = [root.file(`leader-${epoch}`), new FolderBlobStore(root.file("bucket"))];
    const warnings: string[] = [];
    const archive = new BlobLogArchive(
      { database, blobs, leadership, directory },
      (text) => warnings.push(text),
      waitMsMax,
    );
    const path = join(directory, "shop-1", "fra.log");
    const write = (line: string, at: number, bytesMax?: number) => {
      const log = new RotatingLog(path, bytesMax);
      log.write(Buffer.from(`${line}\n`), at);
      archive.setPosition(path, "pod", String(at));
      log.close();
    };
    return {
      archive,
      blobs,
      path,
      write,
      warnings,
      reader: new DeploymentLogReader(archive, ["fra"], slipwaySystemClock),
    };
  };
  return { database, store, elect };
}

it("keeps lines, times, cursors and positions across a rotation and a failover", async () => {
  const { elect } = await openInstallation();
  const first = elect();
  first.write("one", 1);
  first.write("two", 2, 6);
  const { older, end } = await first.reader.read(QUERY, 1);
  first.write("three", 3);

  const { archive, path, reader, write } = elect();
  assert.equal(await archive.position(path, "pod"), "2");
  assert.deepEqual(readLogTail(archive.segments(path)), ["one", "two"]);
  write("three", 3);
  assert.deepEqual(texts(await reader.read(QUERY, 9, older)), ["one"]);
  assert.deepEqual(texts((await reader.follow(QUERY, end).next()).value), ["three"]);
  assert.deepEqual(
    (await elect().reader.read({ ...QUERY, source: "*" }, 9)).entries,
    ["one", "two", "three"].map((text, index) => ({ at: index + 1, source: "fra", text })),
  );
});

it("serves local lines during an outage, and continues from a cursor beyond the stored output", async () => {
  const { elect } = await openInstallation();
  const first = elect();
  first.write("stored", 1);
  await first.archive.saveAll();
  first.blobs.put = unavailable;
  first.write("local", 2);
  const page = await first.reader.read(QUERY, 9);
  assert.deepEqual(texts(page), ["stored", "local"]);
  for (let pass = 0; pass < 2; pass++) await first.archive.saveAll();
  assert.equal(first.warnings.length, 1);

  const second = elect();
  second.blobs.get = unavailable;
  assert.equal(await second.archive.position(second.path, "pod"), "1");
  await assert.rejects(second.reader.read(QUERY, 9), { code: "store_unavailable" });
  Reflect.deleteProperty(second.blobs, "get");
  second.write("next", 3);
  assert.deepEqual(texts((await second.reader.follow(QUERY, page.end).next()).value), ["next"]);
});

it("a stream waits for a slow store, so that the next leader does not repeat its lines", async () => {
  const { elect, store } = await openInstallation();
  const { blobs, reader, write } = elect(0);
  blobs.put = (...input) => sleep(50).then(() => store.put(...input));
  write("one", 1);
  const { end } = (await reader.follow(QUERY, undefined).next()).value;
  const second = elect();
  assert.equal(await second.archive.position(second.path, "pod"), "1");
  second.write("two", 2);
  assert.deepEqual(texts(await second.reader.readAfter(QUERY, end)), ["two"]);
});

it("a stream continues if the bucket does not respond", async (test) => {
  const { elect } = await openInstallation();
  const { blobs, reader, write } = elect();
  write("one", 1);
  test.mock.timers.enable({ apis: ["setTimeout"] });
  blobs.put = () => new Promise(() => test.mock.timers.tick(10_000));
  assert.deepEqual(texts((await reader.follow(QUERY, undefined).next()).value), ["one"]);
});

it("a stream continues without the bucket, but not if the leader cannot commit", async (test) => {
  const { elect, database } = await openInstallation();
  const { blobs, reader, write } = elect();
  write("one", 1);
  test.mock.method(database, "change", () => Promise.reject(new Error("fenced")));
  await assert.rejects(reader.follow(QUERY, undefined).next(), /fenced/);
  blobs.put = unavailable;
  assert.deepEqual(texts((await reader.follow(QUERY, undefined).next()).value), ["one"]);
});

it("bounds the chunks of a growing log, and reports a missing one", async () => {
  const { elect, store } = await openInstallation();
  const { archive, write } = elect();
  for (let at = 1; at <= 3; at++) {
    write(String(at).repeat(99_999), at);
    await archive.saveAll();
  }
  const keys = await store.list("logs/");
  assert.deepEqual(await Promise.all(keys.map((key) => store.sizeOf(key))), [262_144, 37_856, 48]);
  assert.deepEqual(texts(await elect().reader.read(QUERY, 1)), ["3".repeat(99_999)]);
  await store.delete(keys[1]);
  assert.match(texts(await elect().reader.read(QUERY, 1))[0], /no longer in the store/);
});

it("drops the oldest segments", async () => {
  const { elect, store } = await openInstallation();
  const { archive, path, write } = elect();
  for (let at = 10; at < 62; at++) {
    write(String(at), at, 3);
    if (at === 10) await archive.saveAll();
    else archive.segments(path);
  }
  await archive.saveAll();
  assert.equal((await store.list("logs/")).length, 100);
  assert.equal(texts(await elect().reader.read(QUERY, 99))[0], "12");
});

it("completes an interrupted deletion, and a reused deployment ID starts with an empty log", async () => {
  const { elect, store, database } = await openInstallation();
  const first = elect();
  first.write("old", 1);
  await first.archive.saveAll();
  first.blobs.delete = unavailable;
  await first.archive.remove("shop-1");

  const { archive, write, reader } = elect();
  write("new", 2);
  await archive.saveAll();
  assert.deepEqual(texts(await reader.read(QUERY, 9)), ["new"]);
  await archive.remove("shop-1");
  assert.deepEqual([await store.list("logs/"), await listRecords(database.read, "logs/")], [[], []]);
});

it("a former leader does not delete its successor's chunks", async () => {
  const { elect } = await openInstallation();
  const first = elect();
  await first.reader.read(QUERY, 9);
  const second = elect();
  second.write("kept", 1);
  await second.archive.saveAll();
  await first.archive.saveAll();
  assert.deepEqual(texts(await elect().reader.read(QUERY, 9)), ["kept"]);
});
