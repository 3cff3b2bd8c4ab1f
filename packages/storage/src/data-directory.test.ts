import assert from "node:assert/strict";
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readlinkSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { test } from "node:test";

import { Holdfast } from "@holdfast/server";
import { needsLinks, temporaryDirectory } from "@holdfast/testkit";

import { openDataDirectory } from "./data-directory.ts";
import { inspectDataDirectory } from "./doctor.ts";
import { NodeDisk } from "./log/node-disk.ts";

/** Returns the files in the directory that this process has open, on systems that expose them. */
function openFiles(directory: string): readonly string[] {
  if (!existsSync("/proc/self/fd")) return [];
  return readdirSync("/proc/self/fd")
    .map((name) => fileBehind(name))
    .filter((path) => path.startsWith(directory));
}

function fileBehind(descriptor: string): string {
  try {
    return readlinkSync(`/proc/self/fd/${descriptor}`);
  } catch {
    // The descriptor that was used to list them is already closed.
    return "";
  }
}

test("the lock and the store are released if the log cannot be opened", async (t) => {
  const dir = temporaryDirectory(t);
  const first = await openDataDirectory(dir);
  await first.log.append({ position: 1, payload: new Uint8Array(100) }, 0);
  await first.close();
  const [segment = ""] = readdirSync(join(dir, "log")).filter((name) => name !== "lock");
  const path = join(dir, "log", segment);
  writeFileSync(path, "this is no log");
  await assert.rejects(openDataDirectory(dir));
  assert.deepEqual(openFiles(dir), []);
  for (const name of ["log", "log-position"]) rmSync(join(dir, name), { recursive: true });
  const again = await openDataDirectory(dir);
  await again.close();
});

test("a new data directory's entry is durable before anything is written into it", async (t) => {
  const parent = temporaryDirectory(t);
  const dir = join(parent, "new", "data");
  const synced: string[] = [];
  t.mock.method(NodeDisk.prototype, "syncDirectory", (directory: string) => {
    if (!existsSync(join(dir, "lock.db"))) synced.push(directory);
  });
  const directory = await openDataDirectory(dir);
  await directory.close();
  assert.deepEqual(synced, [join(parent, "new"), parent]);
});

test(
  "a marker file that cannot be written at startup causes only a warning",
  { skip: needsLinks() },
  async (t) => {
    const dir = temporaryDirectory(t);
    // Use a dangling link, so that the write fails even for root.
    symlinkSync(join(dir, "missing", "file"), join(dir, "running"));
    const warnings: string[] = [];
    const directory = await openDataDirectory(dir, { onWarning: (message) => warnings.push(message) });
    assert.equal(directory.wasCrash, false);
    assert.match(
      warnings.join("\n"),
      /running cannot be written, so a crash of this process will not be detected/,
    );
    await directory.close();
  },
);

test("a marker file that cannot be removed at shutdown causes a warning, and the directory is released", async (t) => {
  const dir = temporaryDirectory(t);
  const warnings: string[] = [];
  const onWarning = (message: string): number => warnings.push(message);
  const engine = await Holdfast.open({ dir, services: [], onWarning });
  rmSync(join(dir, "running"));
  mkdirSync(join(dir, "running"));
  await engine.close();
  assert.match(
    warnings.join("\n"),
    /running cannot be removed, so the next start will treat this shutdown as a crash/,
  );
  const again = await openDataDirectory(dir);
  assert.equal(again.wasCrash, true);
  await again.close();
});

test("an inspection leaves no files behind, and keeps the commits of a server that was killed meanwhile", async (t) => {
  const dir = temporaryDirectory(t);
  await (await openDataDirectory(dir)).close();
  const files = readdirSync(dir);
  await inspectDataDirectory(dir);
  assert.deepEqual(readdirSync(dir), files);

  const inspection = inspectDataDirectory(dir);
  const server = new DatabaseSync(join(dir, "checkpoint.db"));
  server.exec("UPDATE store SET applied_position = 7");
  await inspection;
  assert.ok(existsSync(join(dir, "checkpoint.db-wal")));
  server.close();
});
