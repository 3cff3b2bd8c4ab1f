import assert from "node:assert/strict";
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { it } from "node:test";

import { temporaryDirectory } from "@holdfast/testkit";

import { openSqliteDialect, SlipwayDb } from "../../database/database.ts";
import { importRegionStateFiles, RegionStateStore } from "./region-state.ts";

/** A file from a version that stored no records. */
const FILE = {
  pods: [{ metadata: { name: "web", uid: "1" }, status: { podIP: "127.0.0.1" } }],
  instances: { 1: { index: 3, isServing: true } },
  logs: { 1: "2026-01-02T03:04:05.678901234Z" },
  placed: ["shop-1"],
  begun: { job: "shop-1" },
  releases: { job: { uid: "2", exitCode: 0 } },
  capacity: { sizes: { "env web": { replicas: 4 } }, reservations: { web: { replicas: 4, required: 3 } } },
};
const STATE = { ...FILE, jobUids: {}, stops: {} };

async function setUp(t) {
  const database = await SlipwayDb.open(openSqliteDialect(":memory:"));
  t.after(() => database.close());
  const directory = temporaryDirectory(t);
  const file = join(directory, "kubernetes", "eu.json");
  mkdirSync(join(directory, "kubernetes"));
  writeFileSync(file, JSON.stringify(FILE));
  const open = (dataDirectory, region = "eu") => RegionStateStore.open({ database, region, dataDirectory });
  return { database, directory, file, open };
}

it("imports an older region state file, after which only observations depend on the file", async (t) => {
  const { directory, file, open } = await setUp(t);
  await open(directory);
  assert.deepEqual((await open(directory)).read(), STATE);
  rmSync(file);
  assert.deepEqual((await open(directory)).read(), { ...STATE, pods: [], instances: {}, logs: {} });
  assert.deepEqual((await open(directory, "e")).read().placed, []);
});

it("imports a region state file only once, even if the file cannot be rewritten", async (t) => {
  const { directory, file, open } = await setUp(t);
  mkdirSync(`${file}.new`);
  await (await open(directory)).save({ ...STATE, begun: { later: "shop-2" } });
  assert.deepEqual((await open(directory)).read().begun, { later: "shop-2" });
});

it("gives replicas the whole region state, and replaces an earlier import", async (t) => {
  const { database, directory, file, open } = await setUp(t);
  await importRegionStateFiles(database, directory);
  assert.deepEqual([(await open()).read(), JSON.parse(readFileSync(file, "utf8"))], [STATE, FILE]);
  const later = { ...STATE, pods: [], begun: { later: "shop-2" } };
  await (await open(directory)).save(later);
  await importRegionStateFiles(database, directory);
  assert.deepEqual((await open()).read(), later);
});

it("writes region records only after a change, or after a write with an unknown result", async (t) => {
  const { database, open } = await setUp(t);
  const store = await open();
  await store.save(STATE);
  const commit = database.change.bind(database);
  const { mock } = t.mock.method(database, "change", async (work) => {
    await commit(work);
    throw new Error("the response was lost");
  });
  await store.save(STATE);
  await assert.rejects(store.save({ ...STATE, begun: { other: "shop-2" } }), /response was lost/);
  mock.restore();
  await store.save(STATE);
  assert.deepEqual((await open()).read(), STATE);
});
