import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";

import { BackupDirectory, backupName, packBackup, readManifest } from "@holdfast/server/backup";
import { temporaryDirectory } from "@holdfast/testkit";

import { openBackup } from "./open-backup.ts";

test("the newest backup of another installation is not selected silently", async (t) => {
  const directory = temporaryDirectory(t);
  const warnings: string[] = [];
  const open = async (source: string) => {
    const { contents } = await openBackup(source, { directory }, (warning) => warnings.push(warning));
    return (await readManifest(contents)).position;
  };
  const write = (position: number, installation?: string) =>
    new BackupDirectory(directory).write(
      backupName(position * 1_000),
      packBackup({ version: "1", time: "2030-01-01T00:00:00Z", position, installation }, []),
    );
  writeFileSync(join(directory, backupName(0)), "damaged");
  await write(1);
  await write(2, "production");
  assert.deepEqual([await open("."), warnings], [2, []]);
  await write(3, "staging");
  assert.equal(await open("."), 3);
  assert.ok(warnings[0].includes(backupName(2_000)));
  await write(4, "production");
  await write(5, "staging");
  await assert.rejects(open("."), { code: "usage" });
  assert.equal(await open(backupName(4_000)), 4);
});
