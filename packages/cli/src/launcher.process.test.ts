/** Tests bin/holdfast.mjs on a Node that is too old for the engine. */
import assert from "node:assert/strict";
import { cpSync, mkdirSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { fileURLToPath } from "node:url";

import { Child, TemporaryDirectory, until } from "@holdfast/testkit";

import { nodeBinPackage } from "./init/install-packages.ts";

const LAUNCHER = fileURLToPath(new URL("../bin/holdfast.mjs", import.meta.url));
const VERSIONS =
  'Object.defineProperty(process, "versions", { value: { ...process.versions, node: "20.1.0" } })';

/** Starts the launcher on a Node that reports an old version. Its child processes report the real version. */
function launch(launcher, ...words) {
  const args = ["--import", `data:text/javascript,${encodeURIComponent(VERSIONS)}`, launcher, ...words];
  return new Child({ command: process.execPath, args });
}

test("the launcher suggests a command, even if the locally installed Node is also too old", async () => {
  using directory = new TemporaryDirectory();
  const launcher = directory.file("packages/cli/bin/holdfast.mjs");
  cpSync(LAUNCHER, launcher);
  mkdirSync(directory.file("node_modules/node/bin"), { recursive: true });
  writeFileSync(directory.file("node_modules/node/package.json"), '{"version":"22.1.0"}');
  cpSync(process.execPath, directory.file("node_modules/node/bin/node"));
  const secrets = ["--log=postgres://me:hush@db/log", "postgres://db?password=hush", "admin.token=hush"];
  const { code, stderr } = await launch(launcher, "call", "it's", ...secrets).ended;
  const quoted = process.platform === "win32" ? `"it's"` : "'it'\\''s'";
  const command = `npx -p ${nodeBinPackage(process)} -- holdfast call ${quoted} … … …`;
  const [needs, help = ""] = stderr.split(/(?<=\.) (?=Install)/);
  assert.equal(needs, "holdfast requires Node 24.15 or later, but is running on Node 20.1.0.");
  assert.equal(help, `Install a supported version, or run: ${command}\n`);
  assert.equal(code, 1);
});

test("killing the launcher also kills the program that it started on another Node", async () => {
  using directory = new TemporaryDirectory();
  const ports = ["--ingress-port", "0", "--admin-port", "0"];
  const launcher = launch(LAUNCHER, "serve", "--data", directory.file("data"), ...ports, "--json");
  const { adminUrl } = await launcher.line("ready", (line) =>
    line.includes('"ready"') ? JSON.parse(line) : undefined,
  );
  process.kill(launcher.pid, "SIGKILL");
  await until(
    () =>
      fetch(adminUrl).then(
        () => false,
        () => true,
      ),
    "the server ends",
  );
});
