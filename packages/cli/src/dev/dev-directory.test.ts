import assert from "node:assert/strict";
import { existsSync, mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";

import { TemporaryDirectory } from "@holdfast/testkit";

import { readLastDevPort, saveDevPort, wipeDevDirectory } from "./dev-directory.ts";

const directory = new TemporaryDirectory().path;

test("the port is remembered, and a damaged notes file is ignored", () => {
  const data = join(directory, "a", "dev");
  assert.equal(readLastDevPort(data), undefined);
  saveDevPort(data, 4711);
  assert.equal(readLastDevPort(data), 4711);
  writeFileSync(join(data, "dev.json"), "{");
  assert.equal(readLastDevPort(data), undefined);
});

test("only the engine's own files are wiped", async () => {
  const data = join(directory, "b");
  mkdirSync(join(data, "log"), { recursive: true });
  const files = ["checkpoint.db", "checkpoint.db-wal", "lock.db", "lock.json", "log-position", "dev.json"];
  // The second file is left behind if the process exits while generating the key.
  files.push("identity.pem", "identity.pem.new");
  for (const name of files) writeFileSync(join(data, name), "");
  await wipeDevDirectory(data);
  assert.deepEqual(readdirSync(data), []);
  await wipeDevDirectory(join(directory, "not there"));
});

test("the files of Finder and Explorer do not prevent wiping", async () => {
  const data = join(directory, "browsed");
  mkdirSync(join(data, "log"), { recursive: true });
  for (const name of [".DS_Store", "desktop.ini"]) writeFileSync(join(data, name), "");
  await wipeDevDirectory(data);
  assert.deepEqual(readdirSync(data), [".DS_Store", "desktop.ini"]);
});

test("a directory with anything else in it is left alone", async () => {
  const home = join(directory, "home");
  mkdirSync(join(home, "log"), { recursive: true });
  writeFileSync(join(home, "thesis.txt"), "years of work");
  await assert.rejects(wipeDevDirectory(home), /contains "thesis\.txt"/);
  assert.ok(existsSync(join(home, "log")));
});
