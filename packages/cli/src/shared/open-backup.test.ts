import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";

import { BackupDirectory, backupName, packBackup, readBackupManifest } from "@holdfast/server/backup";
import { temporaryDirectory } from "@holdfast/testkit";

import { openBackup, selectRestorableBackup } from "./open-backup.ts";

test("no backup is selected from a location with several installations", async (t) => {
  const directory = temporaryDirectory(t);
  const open = async (source: string) => {
    const { contents } = await openBackup(source, { directory }, selectRestorableBackup);
    return (await readBackupManifest(contents)).position;
  };
  const write = (position: number, installation?: string) =>
    new BackupDirectory(directory).write(
      backupName(position * 1_000),
      packBackup({ version: "1", time: "2030-01-01T00:00:00Z", position, installation }, []),
    );
  writeFileSync(join(directory, backupName(0)), "damaged");
  await write(1);
  assert.equal(await open("."), 1);
  await write(2, "production");
  assert.equal(await open("."), 2);
  const assertListed = (...positions: number[]) =>
    assert.rejects(open("."), ({ code, message }) => {
      assert.deepEqual(
        message.match(/holdfast-\w+\.tar/g),
        positions.map((each) => backupName(each * 1_000)),
      );
      return code === "usage";
    });
  for (let position = 3; position <= 30; position++) await write(position, "staging");
  await assertListed(2, 30);
  // A server that has not been upgraded still writes to the location.
  await write(31);
  await write(32, "staging");
  await assertListed(2, 31, 32);
  assert.equal(await open(backupName(2_000)), 2);
});

test("a backup that cannot be read prevents the selection, unless it is archived", async () => {
  const check = (code) =>
    selectRestorableBackup(
      { read: () => Promise.reject(Object.assign(new Error(code), { code })) },
      ["a.tar"],
      "",
    );
  await assert.rejects(check("AccessDenied"), { code: "AccessDenied" });
  await assert.doesNotReject(check("InvalidObjectState"));
});

test("the backup of a passive copy is restored only by its name", async (t) => {
  const directory = temporaryDirectory(t);
  const time = "2030-01-01T00:00:00Z";
  const write = (position: number, about) =>
    new BackupDirectory(directory).write(
      backupName(position * 1_000),
      packBackup({ version: "1", time, position, ...about }, []),
    );
  const open = async (source: string) => {
    const { contents } = await openBackup(source, { directory }, selectRestorableBackup);
    return (await readBackupManifest(contents)).position;
  };
  await write(2, { installation: "copy", restoredFrom: time });
  await assert.rejects(open("."), { code: "backup-not-found", message: /only backups of passive copies/ });
  await write(1, { installation: "production" });
  assert.equal(await open("."), 1);
  assert.equal(await open(backupName(2_000)), 2);
});
