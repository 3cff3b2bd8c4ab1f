import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { it } from "node:test";

import { markDirectoryMoved } from "@holdfast/storage/backup";
import { TemporaryDirectory } from "@holdfast/testkit";

import { parseLogWriterId } from "../../cluster/index.ts";
import { loadConfig } from "./config.ts";
import { openMemberDirectory, requireSameLog } from "./member-data-directory.ts";

it("the default directory is skipped if it is in use or was copied into a shared log", async () => {
  using folder = new TemporaryDirectory();
  const data = folder.file("data");
  const config = loadConfig();
  const open = (source: "default" | "argument") =>
    openMemberDirectory({
      ...config,
      values: { ...config.values, data, "log.url": "postgres://db/holdfast" },
      sources: { ...config.sources, data: source },
    });
  mkdirSync(`${data}/log`, { recursive: true });
  const paths = [];
  await using held = new AsyncDisposableStack();
  for (const isMoved of [false, true, true]) {
    if (isMoved) markDirectoryMoved(data, "postgres://db/holdfast");
    const { path, lock } = await open("default");
    paths.push(path);
    if (!isMoved || paths.length === 3) await lock.release();
    else held.defer(lock.release);
  }
  assert.deepEqual(paths, [data, `${data}-2`, `${data}-3`]);
  const asked = await open("argument");
  assert.equal(asked.path, data);
  await asked.lock.release();
});

it("a new directory has 32 random bits in its name, and an existing one keeps its name", async () => {
  using folder = new TemporaryDirectory();
  const config = loadConfig();
  const nameOf = async (directory: string, input: string): Promise<string> => {
    const values = { ...config.values, data: folder.file(directory), "cluster.name": input };
    const { name, lock } = await openMemberDirectory({
      ...config,
      values: { ...values, "log.url": "postgres://db/holdfast" },
    });
    await lock.release();
    return name;
  };
  const name = await nameOf("new", "web");
  assert.match(name, /^web-[\da-f]{8}$/);
  assert.equal(await nameOf("new", "web"), name);
  const longest = await nameOf("new", "w".repeat(100));
  assert.equal(parseLogWriterId(`${longest} 127.0.0.1:1`)?.name, longest);

  writeFileSync(`${folder.make("released")}/server-name`, "c147");
  assert.equal(await nameOf("released", "web"), "web-c147");
});

it("a copy of one shared log cannot be used with another", () => {
  using folder = new TemporaryDirectory();
  requireSameLog("one", folder.path);
  requireSameLog("one", folder.path);
  assert.throws(() => requireSameLog("two", folder.path), {
    code: "config-invalid",
    message: /a different shared log/,
  });
  requireSameLog("one", folder.path);
});
