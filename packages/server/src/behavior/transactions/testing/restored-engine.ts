/** Opens embedded engines on new or restored data. */
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";

import { ENDPOINT_FACTORY_KEY } from "@holdfast/protocol";
import { inProcessEndpoint } from "@holdfast/sdk";
import { TemporaryDirectory } from "@holdfast/testkit";

import { restoreBackup } from "../../../admin/operations/backup/directory-backup.ts";
import { Holdfast } from "../../../hosts/embedded/holdfast.ts";

const ignore = () => {};
const directories = new WeakMap();

export const directoryOf = (engine) => directories.get(engine);

export async function backUp(engine) {
  await using backup = await engine.backup();
  return await buffer(Readable.from(backup.contents).map((chunk) => Buffer.from(chunk)));
}

export const restoreInto = (dir, backup) => restoreBackup(Readable.from([backup]), dir, { activate: true });

/** An embedded engine has no option for a codec, so this definition creates an endpoint that has one. */
function withCodec(services, codec) {
  return [{ [ENDPOINT_FACTORY_KEY]: () => inProcessEndpoint(services, { log: ignore, codec }) }];
}

export async function open(t, backup, services, { codec, ...options } = {}) {
  const directory = new TemporaryDirectory();
  if (backup !== undefined) await restoreInto(directory.path, backup);
  const engine = await Holdfast.open({
    dir: directory.path,
    services: codec === undefined ? services : withCodec(services, codec),
    log: ignore,
    onWarning: ignore,
    ...options,
  });
  t.after(() => engine.close().then(() => directory[Symbol.dispose]()));
  directories.set(engine, directory.path);
  return engine;
}
