import assert from "node:assert/strict";
import { createReadStream } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";

import { object } from "@holdfast/sdk";
import { temporaryDirectory } from "@holdfast/testkit";

import {
  backUpDirectory,
  DirectoryLockedError,
  DirectoryNotEmptyError,
  Holdfast,
  restoreBackup,
  writeBackupFile,
} from "../../index.ts";

const counter = object("counter", {
  add: async (ctx) => {
    const count = Number((await ctx.state.get("count")) ?? 0) + 1;
    ctx.state.set("count", count);
    return count;
  },
});

async function addIn(dir: string): Promise<number> {
  await using engine = await Holdfast.open({ dir, services: [counter] });
  return await engine.call(counter.add, "a");
}

test("a backup of a running engine contains the calls made before it, and none made after it", async (t) => {
  const folder = temporaryDirectory(t);
  const [file, restored] = [join(folder, "backup.tar"), join(folder, "restored")];
  await using engine = await Holdfast.open({ dir: join(folder, "data"), services: [counter] });
  await engine.call(counter.add, "a");
  await assert.rejects(engine.backup({ rateMax: 0 }), TypeError);
  {
    await using backup = await engine.backup();
    await assert.rejects(engine.backup(), { code: "backup-unavailable" });
    await engine.call(counter.add, "a");
    await engine.checkpoint();
    await writeBackupFile(file, backup);
    await assert.rejects(writeBackupFile(file, backup), /can be read only once/);
    assert.throws(() => backup.contents[Symbol.asyncIterator](), /can be read only once/);
    await assert.rejects(writeBackupFile(file, { ...backup, contents: ReadableStream.from([]) }), /is empty/);
  }
  await restoreBackup(createReadStream(file), restored);
  assert.equal(await addIn(restored), 2);
  await assert.rejects(backUpDirectory(join(folder, "data")), DirectoryLockedError);
});

test("a backup of a closed directory can only be restored into an empty directory", async (t) => {
  const folder = temporaryDirectory(t);
  const [data, restored] = [join(folder, "data"), join(folder, "restored")];
  await addIn(data);
  await using backup = await backUpDirectory(data);
  await assert.rejects(restoreBackup(backup.contents, data), DirectoryNotEmptyError);
  await restoreBackup(backup.contents, restored);
  assert.equal(await addIn(restored), 2);
});
