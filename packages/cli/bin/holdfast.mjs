#!/usr/bin/env node
// Starts the CLI: the compiled program in an installed package, or the sources in a checkout. This file is plain JavaScript
// so that an old Node can still print the message about the required version.

import { existsSync } from "node:fs";
import module, { createRequire } from "node:module";
import { dirname, join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";

/**
 * Node 24.15 is the first version with all the SQLite features that we use. Older versions also have known vulnerabilities
 * that are unacceptable in a server.
 */
const NODE_MIN = { major: 24, minor: 15 };
/** The Node to install if the running one is too old. */
const RECOMMENDED_MAJOR = 26;
/** The oldest Node that can run `init`. */
const INIT_MAJOR_MIN = 20;
const isWindows = process.platform === "win32";
const self = fileURLToPath(import.meta.url);
const root = join(dirname(self), "../../..");
const compiled = join(root, "dist/node/command.js");
const args = process.argv.slice(2);
const isServer = args[0] === "serve" || args[0] === "partition-process";

/**
 * The environment variable that holds the pid of the launcher. The launcher is a CLI process that runs on an outdated Node
 * and has started this process on a newer one.
 */
const LAUNCHER = "HOLDFAST_LAUNCHER";
const PARENT_POLL_MS = 200;

const { bun, deno, node: version } = process.versions;
if (bun === undefined && deno === undefined && isNewEnough(version)) {
  endWithLauncher();
  await runProgram();
} else {
  const node = findInstalledNode();
  // `init` may run on an old Node, because it adds a newer Node to the project.
  if (node === undefined && args[0] === "init" && Number.parseInt(version, 10) >= INIT_MAJOR_MIN)
    await import(pathToFileURL(await programFile()).href);
  else if (node === undefined) {
    const runtime =
      bun === undefined ? (deno === undefined ? `Node ${version}` : `Deno ${deno}`) : `Bun ${bun}`;
    console.error(
      `holdfast requires Node ${NODE_MIN.major}.${NODE_MIN.minor} or later, but is running on ${runtime}. ` +
        `Install a supported version, or run: ${["npx -p", nodePackage(), "-- holdfast", ...args.map(quoted)].join(" ")}`,
    );
    process.exit(1);
  } else await run(node);
}

function isNewEnough(version) {
  const [major, minor] = version.split(".").map(Number);
  return major > NODE_MIN.major || (major === NODE_MIN.major && minor >= NODE_MIN.minor);
}

/**
 * Returns the name of the npm package that contains the Node binary for this platform. The generic `node` package is not
 * used, because it needs an install script, which npm 12 does not run.
 */
function nodePackage() {
  const system = isWindows ? "win" : process.platform;
  const platform = `${system}-${process.arch}`;
  return `node-${platform === "darwin-arm64" ? "bin-" : ""}${platform}@${RECOMMENDED_MAJOR}`;
}

/**
 * Quotes an argument for a shell. Redacts arguments that may contain a secret, because the message ends up in build and
 * container logs.
 */
function quoted(word) {
  if (/:\/\/.*@|(password|secret|tokens?|headers|authorization|key|cookie)\s*[=:]/is.test(word)) return "…";
  // cmd.exe has no single quotes. A doubled quote is an escape in both cmd.exe and PowerShell.
  if (isWindows) return /^[\w+=:./\\-]+$/.test(word) ? word : `"${word.replaceAll('"', '""')}"`;
  return /^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;
}

async function runProgram() {
  const file = await programFile();
  if (file === compiled) {
    const { enableCodeCache, runAsScripts } = createRequire(compiled)("./code-cache.cjs");
    const directory = enableCodeCache();
    if (isServer) return await runAsScripts(directory);
  }
  // Enable the cache before importing main.ts, because importing the first uncached TypeScript file loads the compiler.
  else module.enableCompileCache();
  return await import(pathToFileURL(file).href);
}

async function programFile() {
  const source = join(dirname(self), "../src/main.ts");
  if (!existsSync(source)) return compiled;
  // Use the compiled program only for `serve`, because only a server runs long enough for its memory use to matter. `dev` is
  // excluded because it loads handlers that import the checkout's sources.
  if (!isServer) return source;
  const { isCurrentBuild } = await import("./current-build.mjs");
  return isCurrentBuild(join(root, "dist"), root) ? compiled : source;
}

/**
 * Returns the path of a recent enough Node that is installed as an npm package, if any. A Holdfast checkout installs one,
 * and users can too.
 */
function findInstalledNode() {
  const system = isWindows ? "win" : process.platform;
  const require = createRequire(import.meta.url);
  const platform = `${system}-${process.arch}`;
  for (const name of [`node-${platform}`, `node-bin-${platform}`, "node"]) {
    try {
      const manifest = require.resolve(`${name}/package.json`);
      const binary = join(dirname(manifest), "bin", system === "win" ? "node.exe" : "node");
      if (isNewEnough(require(manifest).version) && existsSync(binary)) return binary;
    } catch {
      // Not installed under this name. Try the next one.
    }
  }
  return undefined;
}

async function run(node) {
  const { spawn } = await import("node:child_process");
  const env = { ...process.env, [LAUNCHER]: String(process.pid) };
  const child = spawn(node, [self, ...args], { stdio: "inherit", env });
  if (isWindows) {
    // The console sends these events to the child too, and `child.kill` would terminate it before it has shut down.
    for (const signal of ["SIGINT", "SIGBREAK", "SIGHUP"]) process.on(signal, () => {});
  } else {
    // A terminal sends Ctrl-C to the whole process group. Forwarding it would look like a second Ctrl-C.
    process.on("SIGINT", () => process.stdin.isTTY || child.kill("SIGINT"));
    process.on("SIGTERM", () => child.kill("SIGTERM"));
    process.on("SIGHUP", () => child.kill("SIGHUP"));
  }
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

/** Kills this process when the launcher exits, because a launcher cannot forward SIGKILL. */
function endWithLauncher() {
  const launcher = process.env[LAUNCHER];
  if (launcher === undefined) return;
  delete process.env[LAUNCHER];
  const watch = () => isParentRunning(Number(launcher)) || process.kill(process.pid, "SIGKILL");
  setInterval(watch, PARENT_POLL_MS).unref();
}

function isParentRunning(pid) {
  // POSIX gives an orphan a new parent. On Windows, `process.ppid` never changes.
  if (!isWindows) return process.ppid === pid;
  try {
    return process.kill(pid, 0);
  } catch (error) {
    return error.code !== "ESRCH";
  }
}
