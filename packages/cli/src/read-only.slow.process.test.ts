/** Tests `holdfast doctor` on a read-only file system, which the test mounts in its own namespace. */

import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { statSync } from "node:fs";
import { test } from "node:test";

import { service } from "@holdfast/sdk";
import { Holdfast } from "@holdfast/server";
import { EngineProcess, HOLDFAST, TemporaryDirectory, until } from "@holdfast/testkit";

const IN_NAMESPACE = ["--map-root-user", "--mount", "sh", "-c"];
const canMount = spawnSync("unshare", [...IN_NAMESPACE, "mount -t tmpfs tmpfs /mnt"]).status === 0;
const READ_ONLY =
  'mount --bind "$1" "$1" && mount -o remount,ro,bind "$1" && exec "$2" "$3" doctor "$1" --json';

const mail = service("mail", { deliver: async () => "sent" });

async function filled(directory: string): Promise<void> {
  await using engine = await Holdfast.open({ dir: directory, services: [mail], log: () => {} });
  await engine.call(mail.deliver);
}

function doctor(directory: string) {
  const words = [...IN_NAMESPACE, READ_ONLY, "sh", directory, process.execPath, HOLDFAST];
  const { status, stdout, stderr } = spawnSync("unshare", words, { encoding: "utf8" });
  assert.equal(status, 0, stderr);
  return JSON.parse(stdout);
}

test(
  "doctor inspects a read-only copy of the data",
  { skip: !canMount && "needs Linux with user namespaces" },
  async () => {
    using directory = new TemporaryDirectory();
    await filled(directory.path);
    assert.equal(doctor(directory.path).tables.invocations, 1);
  },
);

test(
  "doctor inspects a read-only copy from a server that was killed before it emptied its write-ahead log",
  { skip: !canMount && "needs Linux with user namespaces" },
  async () => {
    using directory = new TemporaryDirectory();
    await filled(directory.path);
    await using server = await EngineProcess.start({
      data: directory.path,
      settings: { "checkpoint.interval": "100ms" },
    });
    const log = directory.file("checkpoint.db-wal");
    await until(() => (statSync(log, { throwIfNoEntry: false })?.size ?? 0) > 0);
    await server.kill();
    assert.equal(doctor(directory.path).tables.invocations, 1);
  },
);
