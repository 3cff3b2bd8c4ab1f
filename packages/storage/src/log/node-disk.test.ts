import assert from "node:assert/strict";
import { once } from "node:events";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { Worker } from "node:worker_threads";

import { temporaryDirectory } from "@holdfast/testkit";

import { NodeDisk } from "./node-disk.ts";

test("creating nested directories syncs the parent of each new one", (t) => {
  const root = temporaryDirectory(t);
  const disk = new NodeDisk();
  const sync = t.mock.method(disk, "syncDirectory");
  disk.makeDirectory(join(root, "a", "b"));
  disk.makeDirectory(join(root, "a", "b"));
  assert.deepEqual(readdirSync(join(root, "a")), ["b"]);
  assert.deepEqual(
    sync.mock.calls.map((call) => call.arguments[0]),
    [join(root, "a"), root],
  );
});

/** Like a virus scanner, SQLite opens a file without allowing others to rename or delete it. */
const SCANNER = `
  const { parentPort, workerData } = require("node:worker_threads");
  const database = new (require("node:sqlite").DatabaseSync)(workerData);
  parentPort.once("message", () => setTimeout(() => database.close(), 100));
  parentPort.postMessage("open");`;

test("a file that another program has open for a moment can be renamed and deleted", async (t) => {
  const root = temporaryDirectory(t);
  const whileScanned = async (name, change) => {
    const scanner = new Worker(SCANNER, { eval: true, execArgv: [], workerData: join(root, name) });
    await once(scanner, "message");
    scanner.postMessage("close soon");
    change();
    await once(scanner, "exit");
  };
  await whileScanned("a", () => new NodeDisk().rename(join(root, "a"), join(root, "b")));
  assert.deepEqual(readdirSync(root), ["b"]);
  await whileScanned("b", () => new NodeDisk().unlink(join(root, "b")));
  assert.deepEqual(readdirSync(root), []);
});
