import assert from "node:assert/strict";
import { once } from "node:events";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import type { Socket } from "node:net";
import { dirname, join } from "node:path";
import { it } from "node:test";
import { fileURLToPath } from "node:url";

import { isRunning, TemporaryDirectory, until } from "@holdfast/testkit";

import { holdAgain, startHeld } from "./lifeline.ts";

const PROGRAM = fileURLToPath(new URL("../../testing/held-program.ts", import.meta.url));

async function pidFrom(holder: Socket | undefined): Promise<number> {
  assert.ok(holder !== undefined);
  const [data] = (await once(holder, "data")) as [Uint8Array];
  return Number(new TextDecoder().decode(data));
}

function start(folder: string, lingerMs: number): Promise<Socket> {
  return startHeld({
    module: PROGRAM,
    args: [join(folder, "note")],
    file: join(folder, "line"),
    directory: folder,
    environment: {},
    stdio: "ignore",
    lingerMs,
  });
}

it("a held process survives the change of its holder", async () => {
  using folder = new TemporaryDirectory();
  const first = await start(folder.path, 60_000);
  const pid = await pidFrom(first);
  first.destroy();
  const second = await holdAgain(join(folder.path, "line"));
  assert.equal(await pidFrom(second), pid);
  process.kill(pid, "SIGKILL");
  await until(async () => (await holdAgain(join(folder.path, "line"))) === undefined);
  assert.equal(existsSync(dirname(readFileSync(join(folder.path, "line"), "utf8"))), false);
});

it("the successor of a killed process removes its socket", async () => {
  using folder = new TemporaryDirectory();
  const killed = await start(folder.path, 60_000);
  process.kill(await pidFrom(killed), "SIGKILL");
  await once(killed, "close");
  const socket = readFileSync(join(folder.path, "line"), "utf8");
  const next = await start(folder.path, 50);
  assert.equal(existsSync(dirname(socket)), false);
  const pid = await pidFrom(next);
  next.destroy();
  await until(() => !isRunning(pid));
});

it("a process that nobody holds ends by itself, and leaves no socket", async () => {
  using folder = new TemporaryDirectory();
  const holder = await start(folder.path, 50);
  const pid = await pidFrom(holder);
  await new Promise((resolve) => setTimeout(resolve, 200));
  assert.equal(isRunning(pid), true, "it does not end while it is held");
  holder.destroy();
  await until(() => !isRunning(pid));
  assert.equal(readFileSync(join(folder.path, "note"), "utf8"), "abandoned");
  assert.equal(existsSync(dirname(readFileSync(join(folder.path, "line"), "utf8"))), false);
});

it("what cannot start is an error, and a damaged file is no process", async () => {
  using folder = new TemporaryDirectory();
  const file = join(folder.path, "line");
  const program = { args: [], file, directory: folder.path, environment: {}, stdio: "ignore" } as const;
  await assert.rejects(startHeld({ ...program, module: join(folder.path, "none.js") }), /exit code 1/);
  writeFileSync(file, "");
  assert.equal(await holdAgain(file), undefined);
});
