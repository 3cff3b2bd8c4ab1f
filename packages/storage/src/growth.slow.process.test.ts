import assert from "node:assert/strict";
import { cpSync, readdirSync, statSync } from "node:fs";
import { test } from "node:test";
import { fileURLToPath } from "node:url";

import { TemporaryDirectory } from "@holdfast/testkit";

import {
  openDataDirectory,
  partitionDirectories,
  partitionDirectory,
  readLayoutFile,
} from "./data-directory.ts";
import { inspectDataDirectory } from "./doctor.ts";
import { growPartitionCount } from "./growth.ts";
import { markDirectoryMoved } from "./moved-directory.ts";

const FIXTURES = fileURLToPath(new URL("fixtures/", import.meta.url));

async function summaryOf(directory: string) {
  const { problems, tables } = await inspectDataDirectory(directory);
  assert.deepEqual(problems, []);
  return [tables.invocations, tables.objects, tables.journalEntries];
}

for (const name of ["3-busy", "5", "6-timed"])
  test(`the golden directory ${name} grows to four partitions, whose logs continue above the old one`, async () => {
    using data = new TemporaryDirectory();
    cpSync(`${FIXTURES}data-format-${name}`, data.path, { recursive: true });
    const [before, { log }] = [await summaryOf(data.path), await inspectDataDirectory(data.path)];
    assert.equal(await growPartitionCount(data.path, 4), 1);
    assert.deepEqual(await summaryOf(data.path), before);
    const { partitions } = await inspectDataDirectory(data.path);
    assert.deepEqual(
      partitions.map((each) => each.log.firstPosition > log.lastPosition),
      [true, true, true, true],
    );
  });

test("the estimate includes the log, and is not made for a directory that is in use", async (t) => {
  using data = new TemporaryDirectory();
  cpSync(`${FIXTURES}data-format-3-busy`, data.path, { recursive: true });
  const sizeOf = (name: string) => statSync(data.file(name), { throwIfNoEntry: false })?.size ?? 0;
  const onEstimate = t.mock.fn(({ bytes }) =>
    assert.ok(bytes > sizeOf("checkpoint.db") + sizeOf("checkpoint.db-wal")),
  );
  const running = await openDataDirectory(data.path);
  await assert.rejects(growPartitionCount(data.path, 2, { onEstimate }), { name: "DirectoryLockedError" });
  await running.close();
  await growPartitionCount(data.path, 2, { onEstimate });
  assert.equal(onEstimate.mock.callCount(), 1);
});

test("a crash at any step leaves the old partitions or the new ones, and the command can be repeated", async () => {
  using folder = new TemporaryDirectory();
  const data = folder.file("data");
  cpSync(`${FIXTURES}data-format-6-served`, data, { recursive: true });
  const before = await summaryOf(data);
  for (const [from, to] of [
    [1, 2],
    [2, 4],
  ]) {
    const crashes = new Map<string, string>();
    const onStep = (step: string): void => {
      if (crashes.has(step)) return;
      crashes.set(step, folder.file(`${to}-${step}`));
      cpSync(data, crashes.get(step), { recursive: true, filter: (path) => !/lock\.|-shm$/.test(path) });
    };
    assert.equal(await growPartitionCount(data, to, { onStep }), from);
    assert.equal(crashes.size, from === 1 ? 6 : 5);
    for (const [step, crashed] of crashes) {
      const count = ["switched", "replaced"].includes(step) ? to : from;
      assert.equal(readLayoutFile(crashed)?.count ?? 1, count, step);
      assert.deepEqual(await summaryOf(crashed), before, step);
      assert.equal(await growPartitionCount(crashed, to), count, step);
      assert.deepEqual(await summaryOf(crashed), before, step);
      const names = readdirSync(crashed).filter((name) => !name.startsWith("lock."));
      assert.deepEqual(names, ["checkpoint.db", `partitions-${to / 2}`, "partitions.json"], step);
    }
  }
  await assert.rejects(growPartitionCount(data, 6), { name: "GrowthError", message: /from 4 to 6/ });
  const [, second] = partitionDirectories(data, readLayoutFile(data));
  const running = await openDataDirectory(second);
  await assert.rejects(growPartitionCount(data, 8), { name: "DirectoryLockedError" });
  await running.close();
  markDirectoryMoved(second, "postgres://db/holdfast");
  await assert.rejects(growPartitionCount(data, 8), { name: "GrowthError", hint: /log copy/ });
});

test("the directory of a cluster's server is rejected with a pointer to log copy", async () => {
  using data = new TemporaryDirectory();
  cpSync(`${FIXTURES}data-format-5`, partitionDirectory(data.path, 0, 0), { recursive: true });
  markDirectoryMoved(data.path, "postgres://db/holdfast");
  await assert.rejects(growPartitionCount(data.path, 4), { name: "GrowthError", hint: /log copy/ });
});
