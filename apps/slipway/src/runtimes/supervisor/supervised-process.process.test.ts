import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { it } from "node:test";
import { pathToFileURL } from "node:url";

import { isRunning, TemporaryDirectory, until } from "@holdfast/testkit";

import { childEnvironment } from "../../processes/child-environment.ts";
import { SupervisedProcess } from "./supervised-process.ts";

it("a program whose supervisor is killed is terminated, or reported on Windows", async (t) => {
  const folder = new TemporaryDirectory();
  const read = (name: string) => readFileSync(folder.file(name), "utf8");
  writeFileSync(folder.file("pid.cjs"), "console.log(String(process.pid));");
  const environment = childEnvironment(process.env, { owner: folder.path, directory: folder.path }, {});
  const preload = `--import=${pathToFileURL(folder.file("pid.cjs"))}`;
  const start = (commandLine: string) =>
    SupervisedProcess.start(folder.path, {
      commandLine,
      directory: folder.path,
      environment,
      supervisorEnvironment: { ...environment, NODE_OPTIONS: preload },
      log: folder.file("log"),
      lingerMs: 0,
      graceMs: 0,
      note: {},
    });

  const worker = await start('node -r ./pid.cjs -e "setInterval(Date.now, 1000)"');
  t.after(() => worker.detach());
  await until(() => read("log").endsWith("\n"));
  const pid = Number(read("log"));
  process.kill(Number.parseInt(read("supervisor.log"), 10), "SIGKILL");
  const exit = await worker.exited;
  const isWindows = process.platform === "win32";
  if (isWindows) process.kill(pid);
  await until(() => !isRunning(pid));
  assert.equal(exit?.reason.includes("may still be running"), isWindows);

  // Only the first of these runs follows a kill.
  for (let run = 0; run < 2; run++) await (await start("exit 0")).exited;
  assert.equal([...read("log").matchAll(/may still be running/g)].length, isWindows ? 1 : 0);
});
