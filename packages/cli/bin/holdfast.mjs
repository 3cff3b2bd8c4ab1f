#!/usr/bin/env node
// Starts the program: compiled where it is installed, from its sources in a checkout. Plain JavaScript, so that an old Node
// still reaches the sentence that says what it needs.

import { existsSync } from "node:fs";
import module, { createRequire } from "node:module";
import { dirname, join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";

/** Node 24.15 is the first with all that is used of SQLite, and older ones have known holes that a server must not have. */
const NODE_MIN = { major: 24, minor: 15 };
const self = fileURLToPath(import.meta.url);
const root = join(dirname(self), "../../..");
const args = process.argv.slice(2);

/** Names the process that started this one because its own Node is too old. */
const LAUNCHER = "HOLDFAST_LAUNCHER";
const PARENT_POLL_MS = 200;

const { bun, deno, node: version } = process.versions;
if (bun === undefined && deno === undefined && isNewEnough(version)) {
  endWithLauncher();
  // Node keeps what it makes of each source file, so that the next start takes half the time. Said before main.ts is read:
  // the first TypeScript without it loads the compiler.
  module.enableCompileCache?.();
  await import(pathToFileURL(await programFile()).href);
} else {
  const node = findInstalledNode();
  // It gives the project a newer Node.
  if (node === undefined && args[0] === "init") await import(pathToFileURL(await programFile()).href);
  else if (node === undefined) {
    const runtime = bun === undefined ? (deno === undefined ? version : `Deno ${deno}`) : `Bun ${bun}`;
    console.error(
      `holdfast needs Node ${NODE_MIN.major}.${NODE_MIN.minor} or newer and this is ${runtime}. ` +
        `Install that, or run: ${["npx -p", nodePackage(), "-- holdfast", ...args.map(quoted)].join(" ")}`,
    );
    process.exit(1);
  } else await run(node);
}

function isNewEnough(version) {
  const [major, minor] = version.split(".").map(Number);
  return major > NODE_MIN.major || (major === NODE_MIN.major && minor >= NODE_MIN.minor);
}

/** The package that holds Node for this machine. The package `node` needs an install script, which npm 12 does not run. */
function nodePackage() {
  const system = process.platform === "win32" ? "win" : process.platform;
  const platform = `${system}-${process.arch}`;
  return `node-${platform === "darwin-arm64" ? "bin-" : ""}${platform}@${NODE_MIN.major}`;
}

/** As a shell takes it. What may hold a secret is left out, because this ends up in the logs of builds and containers. */
function quoted(word) {
  if (/:\/\/.*@|(password|secret|tokens?|headers|authorization|key|cookie)\s*[=:]/is.test(word)) return "…";
  return /^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;
}

async function programFile() {
  const compiled = join(root, "dist/node/command.js");
  const source = join(dirname(self), "../src/main.ts");
  if (!existsSync(source)) return compiled;
  // Only a server stays long enough for its memory to matter; `dev` loads handlers that import the sources beside it.
  if (args[0] !== "serve") return source;
  const { isCurrentBuild } = await import("./current-build.mjs");
  return isCurrentBuild(join(root, "dist"), root) ? compiled : source;
}

/** Node as a package, if there is one that is new enough: a checkout of Holdfast installs it, and a user can. */
function findInstalledNode() {
  const system = process.platform === "win32" ? "win" : process.platform;
  const require = createRequire(import.meta.url);
  const platform = `${system}-${process.arch}`;
  for (const name of [`node-${platform}`, `node-bin-${platform}`, "node"]) {
    try {
      const manifest = require.resolve(`${name}/package.json`);
      const binary = join(dirname(manifest), "bin", system === "win" ? "node.exe" : "node");
      if (isNewEnough(require(manifest).version) && existsSync(binary)) return binary;
    } catch {
      // Not installed under this name: the next one may be.
    }
  }
  return undefined;
}

async function run(node) {
  const { spawn } = await import("node:child_process");
  const env = { ...process.env, [LAUNCHER]: String(process.pid) };
  const child = spawn(node, [self, ...args], { stdio: "inherit", env });
  // A terminal sends Ctrl-C to the whole group; sending it again would look like an impatient second one.
  process.on("SIGINT", () => process.stdin.isTTY || child.kill("SIGINT"));
  process.on("SIGTERM", () => child.kill("SIGTERM"));
  process.on("SIGHUP", () => child.kill("SIGHUP"));
  child.on("error", (error) => {
    console.error(`holdfast could not start ${node}: ${error.message}`);
    process.exit(1);
  });
  child.on("exit", (code, signal) => {
    if (signal === null) process.exit(code ?? 1);
    process.removeAllListeners(signal);
    process.kill(process.pid, signal);
  });
}

/** A launcher that is killed cannot pass that on. */
function endWithLauncher() {
  const launcher = process.env[LAUNCHER];
  if (launcher === undefined) return;
  delete process.env[LAUNCHER];
  const watch = () => String(process.ppid) === launcher || process.kill(process.pid, "SIGKILL");
  setInterval(watch, PARENT_POLL_MS).unref();
}
