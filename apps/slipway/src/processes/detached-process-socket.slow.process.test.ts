import assert from "node:assert/strict";
import { once } from "node:events";
import { cpSync, existsSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import type { Socket } from "node:net";
import { dirname, join } from "node:path";
import { it } from "node:test";
import { fileURLToPath } from "node:url";

import { isRunning, needsPosix, TemporaryDirectory, until } from "@holdfast/testkit";

import {
  isDetachedProcessRunning,
  reconnectDetachedProcess,
  startDetachedProcess,
} from "./detached-process-socket.ts";

const PROGRAM = fileURLToPath(new URL("../testing/held-program.ts", import.meta.url));

async function pidFrom(holder: Socket | undefined): Promise<number> {
  assert.ok(holder !== undefined);
  const [data] = (await once(holder, "data")) as [Uint8Array];
  return Number(new TextDecoder().decode(data));
}

function socketIn(folder: string): string {
  return readFileSync(join(folder, "line"), "utf8").split("\n")[0];
}

function assertSocketRemoved(folder: string): void {
  // Windows uses named pipes, which have no directory.
  if (process.platform !== "win32") assert.equal(existsSync(dirname(socketIn(folder))), false);
}

function start(folder: string, lingerMs?: number): Promise<Socket> {
  return startDetachedProcess({
    module: PROGRAM,
    args: [join(folder, "note")],
    file: join(folder, "line"),
    directory: folder,
    environment: {},
    stdio: "ignore",
    lingerMs,
  });
}

it("a held process survives a change of holder", async () => {
  using folder = new TemporaryDirectory();
  const first = await start(folder.path);
  const pid = await pidFrom(first);
  first.destroy();
  const second = await reconnectDetachedProcess(join(folder.path, "line"));
  assert.equal(await pidFrom(second), pid);
  process.kill(pid, "SIGKILL");
  await until(async () => (await reconnectDetachedProcess(join(folder.path, "line"))) === undefined);
  assertSocketRemoved(folder.path);
});

it("the successor of a killed process removes its socket", { skip: needsPosix("socket files") }, async () => {
  using folder = new TemporaryDirectory();
  const killed = await start(folder.path);
  process.kill(await pidFrom(killed), "SIGKILL");
  await once(killed, "close");
  const socket = socketIn(folder.path);
  const next = await start(folder.path, 50);
  assert.equal(existsSync(dirname(socket)), false);
  const pid = await pidFrom(next);
  next.destroy();
  await until(() => !isRunning(pid));
});

it("a process without a holder exits on its own and removes its socket", async () => {
  using folder = new TemporaryDirectory();
  const holder = await start(folder.path, 50);
  const pid = await pidFrom(holder);
  // A second process lingers for longer, so its exit proves that the linger time of the first has passed.
  using otherFolder = new TemporaryDirectory();
  const other = await start(otherFolder.path, 200);
  const otherPid = await pidFrom(other);
  other.destroy();
  await until(() => !isRunning(otherPid));
  assert.equal(isRunning(pid), true, "a held process keeps running");
  holder.destroy();
  await until(() => !isRunning(pid));
  assert.equal(readFileSync(join(folder.path, "note"), "utf8"), "abandoned");
  assertSocketRemoved(folder.path);
});

it("a program that cannot start is an error, and a damaged file means no process", async () => {
  using folder = new TemporaryDirectory();
  const file = join(folder.path, "line");
  const program = { args: [], file, directory: folder.path, environment: {}, stdio: "ignore" } as const;
  await assert.rejects(
    startDetachedProcess({ ...program, module: join(folder.path, "none.js") }),
    /exited with code 1/,
  );
  writeFileSync(file, "");
  assert.equal(await reconnectDetachedProcess(file), undefined);
});

for (const [what, change] of Object.entries({
  deleted: (data) => rmSync(data, { recursive: true }),
  moved: (data) => renameSync(data, `${data}.moved`),
  "replaced by a copy": (data) => {
    rmSync(data, { recursive: true });
    // A new copy could reuse the deleted file's inode number. NTFS prevents that, but Wine does not.
    if (process.platform === "win32") renameSync(`${data}.copy`, data);
    else cpSync(`${data}.copy`, data, { recursive: true });
  },
})) {
  it(`a process with unlimited linger time exits when its directory is ${what}, and no copy can adopt it`, async () => {
    using folder = new TemporaryDirectory();
    const data = folder.make("data");
    const holder = await start(data);
    const pid = await pidFrom(holder);
    cpSync(data, `${data}.copy`, { recursive: true });
    change(data);
    const holders = await Promise.all(
      ["", ".copy", ".moved"].map((end) => reconnectDetachedProcess(join(data + end, "line"))),
    );
    for (const each of [holder, ...holders]) each?.destroy();
    assert.deepEqual(holders, [undefined, undefined, undefined]);
    await until(() => !isRunning(pid));
  });
}

it(
  "a process is found after the temporary directory was cleared, even with a file from an earlier version",
  { skip: needsPosix("socket files") },
  async () => {
    using folder = new TemporaryDirectory();
    const first = await start(folder.path);
    const pid = await pidFrom(first);
    const socket = socketIn(folder.path);
    // The process reads this file only while it has no holder, so it cannot see a partial write.
    writeFileSync(join(folder.path, "line"), socket);
    rmSync(dirname(socket), { recursive: true });
    first.destroy();
    // The socket's file exists before the process listens on it.
    await until(() => isDetachedProcessRunning(join(folder.path, "line")));
    const second = await reconnectDetachedProcess(join(folder.path, "line"));
    assert.equal(await pidFrom(second), pid);
    second.destroy();
    rmSync(join(folder.path, "line"));
    await until(() => !isRunning(pid));
  },
);
