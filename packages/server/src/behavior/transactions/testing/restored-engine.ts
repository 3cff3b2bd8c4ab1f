/** Opens embedded engines on new or restored data. */
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";

import { TemporaryDirectory } from "@holdfast/testkit";

import { restoreBackup } from "../../../admin/operations/backup/directory-backup.ts";
import { Holdfast } from "../../../hosts/embedded/holdfast.ts";

const ignore = () => {};

export async function backUp(engine) {
  await using backup = await engine.backup();
  return await buffer(Readable.from(backup.contents).map((chunk) => Buffer.from(chunk)));
}

export async function open(t, backup, services, options = {}) {
  const directory = new TemporaryDirectory();
  if (backup !== undefined) await restoreBackup(Readable.from([backup]), directory.path, { activate: true });
  const engine = await Holdfast.open({
    dir: directory.path,
    services,
    log: ignore,
    onWarning: ignore,
    ...options,
  });
  t.after(() => engine.close().then(() => directory[Symbol.dispose]()));
  return engine;
}
