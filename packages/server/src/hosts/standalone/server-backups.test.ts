import assert from "node:assert/strict";
import { cpSync, createReadStream, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";

import { backUpOffline, readBackupManifest } from "@holdfast/storage/backup";
import { temporaryDirectory, until } from "@holdfast/testkit";

import { loadConfig, startServer } from "../../index.ts";
import { Holdfast } from "../embedded/holdfast.ts";

async function installationOf(pending) {
  await using backup = await pending;
  return (await readBackupManifest(backup.contents)).installation;
}

test("all manual backups of a directory record one installation, and a copy records another", async (t) => {
  const [data, copy] = [temporaryDirectory(t), temporaryDirectory(t)];
  const config = loadConfig({ arguments: { data, "ingress.port": 0, "admin.port": 0 } });
  const server = await startServer({ config, onLog: () => {} });
  let file;
  try {
    file = await (await fetch(`${server.adminUrl}/backup`)).blob();
  } finally {
    await server.close();
  }
  const { installation } = await readBackupManifest(file.stream());
  assert.equal(await installationOf(backUpOffline(data, "1")), installation);
  cpSync(data, copy, { recursive: true });
  assert.notEqual(await installationOf(backUpOffline(copy, "1")), installation);
  await using engine = await Holdfast.open({ dir: data, services: [] });
  assert.equal(await installationOf(engine.backup()), installation);
});

test("a server recognizes its own backup after a restart, and keeps other backups", async (t) => {
  const [data, location] = [temporaryDirectory(t), temporaryDirectory(t)];
  const other = "holdfast-20200101T000000Z.tar";
  writeFileSync(join(location, other), "");
  const settings = { data, "ingress.port": 0, "admin.port": 0, "backup.to": location, "backup.keep": 1 };
  for (const _ of [1, 2]) {
    await using opened = new AsyncDisposableStack();
    const server = await startServer({ config: loadConfig({ arguments: settings }), onLog: () => {} });
    opened.defer(() => server.close());
    await until(
      async () =>
        /^holdfast_backup_time_seconds/m.exec(await (await fetch(`${server.adminUrl}/metrics`)).text())?.[0],
    );
  }
  const [first, ...own] = readdirSync(location).toSorted();
  assert.ok((await readBackupManifest(createReadStream(join(location, own[0])))).installation);
  assert.equal(first, other);
  assert.match(own.join(), /^holdfast-\d{8}T\d{6}Z\.tar$/);
});
