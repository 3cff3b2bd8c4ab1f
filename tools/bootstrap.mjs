// The entry point of `npm start`, `npm test` and `npm run package`. It runs on the machine's own Node (20 or newer),
// installs the locked dependencies, and then hands over to the Node version that this repository pins. It is plain
// JavaScript without dependencies because it runs before any are installed.
//
//   node tools/bootstrap.mjs ENTRY [arguments]

import { spawn } from "node:child_process";
import { createHash } from "node:crypto";
import { once } from "node:events";
import { existsSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";

import { fail, failIfLibatomicIsMissing, hideSecretArguments, run } from "./launcher.mjs";

const BOOTSTRAP_MAJOR_MIN = 20;
const NODE_MAJOR_MIN = 26;
const INSTALL_POLL_MS = 200;
const PROGRESS_MS = 5_000;

const ENTRIES = {
  start: "apps/slipway/src/main.ts",
  test: "tools/test/main.ts",
  "test-record": "tools/test/record/main.ts",
  package: "tools/package/main.ts",
  "package-slipway": "tools/package/slipway/main.ts",
  release: "tools/release/main.ts",
  docs: "tools/site/main.ts",
  bench: "bench/src/main.ts",
  sim: "packages/simulator/src/main.ts",
  "fault-tests": "fault-tests/src/main.ts",
  outcome: "fault-tests/src/outcome/main.ts",
  fuzz: "fuzz/src/main.ts",
  interop: "interop/src/main.ts",
};

const root = fileURLToPath(new URL("..", import.meta.url));
const ownMajor = Number.parseInt(process.versions.node, 10);
const [verb, ...args] = process.argv.slice(2);

if (ownMajor < BOOTSTRAP_MAJOR_MIN) {
  fail(
    `Holdfast needs Node ${BOOTSTRAP_MAJOR_MIN} or newer to install its dependencies, but the current version is ${process.versions.node}.`,
  );
}
const entry = Object.hasOwn(ENTRIES, verb ?? "") ? ENTRIES[verb] : undefined;
if (entry === undefined)
  fail(`usage: node tools/bootstrap.mjs ${Object.keys(ENTRIES).join("|")} [arguments]`);

hideSecretArguments();
await install();
run(findNode(), [join(root, entry), ...args], {
  isSlipway: verb === "start",
  // Node's compile cache halves the time to the first line of output from the second `npm start` onward.
  env: { NODE_COMPILE_CACHE: join(root, "node_modules", ".cache", "node-compile"), ...process.env },
});

/**
 * Updates node_modules to match package-lock.json. The installation is skipped if a stored hash of the lock file matches, or
 * if npm's own list matches after a manual `npm ci`.
 */
async function install() {
  const stamp = join(root, "node_modules", ".holdfast-lock");
  const hash = createHash("sha256")
    .update(readFileSync(join(root, "package-lock.json")))
    .digest("hex");
  const isInstalled = () => existsSync(stamp) && readFileSync(stamp, "utf8").trim() === hash;
  if (isInstalled()) return;
  if (hasAllLocked()) {
    writeFileSync(stamp, `${hash}\n`);
    return;
  }

  // If two commands start concurrently in a fresh clone, the second waits for the first to finish installing.
  const turn = join(root, ".install-turn");
  const waiting = showProgress(() => "Waiting for another command to finish installing dependencies");
  while (!takeTurn(turn)) await sleep(INSTALL_POLL_MS);
  clearInterval(waiting);
  process.once("exit", () => rmSync(turn, { force: true }));
  if (!isInstalled()) {
    console.error(
      "Installing dependencies and the pinned Node (required whenever package-lock.json changes)…",
    );
    const installing = showProgress(describeInstallation);
    await installLocked();
    clearInterval(installing);
    console.error("Installed.");
    writeFileSync(stamp, `${hash}\n`);
  }
  rmSync(turn, { force: true });
}

/** Prints progress as whole lines, so that logs look the same as a terminal. Returns the timer. */
function showProgress(describe) {
  const begin = Date.now();
  const show = () => console.error(`  ${describe()} (${Math.round((Date.now() - begin) / 1_000)} s)`);
  return setInterval(show, PROGRESS_MS);
}

/**
 * Describes the progress of the installation. npm prints nothing until it finishes, so this inspects the files that it has
 * written.
 */
function describeInstallation() {
  if (existsSync(join(root, "node_modules", ".package-lock.json"))) return "Building Holdfast";
  const fits = (list, own) => list === undefined || list.includes(own);
  const wanted = Object.entries(packagesIn(join(root, "package-lock.json")))
    .filter(([, { os, cpu }]) => fits(os, process.platform) && fits(cpu, process.arch))
    .map(([path]) => path);
  const arrived = wanted.filter((path) => existsSync(join(root, path, "package.json")));
  return `${arrived.length} of ${wanted.length} packages installed`;
}

/** Returns true if npm's own list shows that all locked packages are installed, except for those for other platforms. */
function hasAllLocked() {
  // npm writes this file last.
  const list = join(root, "node_modules", ".package-lock.json");
  if (!existsSync(list)) return false;
  const locked = packagesIn(join(root, "package-lock.json"));
  const installed = packagesIn(list);
  const isSame = (path) => JSON.stringify(installed[path]) === JSON.stringify(locked[path]);
  return (
    Object.keys(installed).every(isSame) &&
    Object.keys(locked).every((path) => locked[path].optional === true || Object.hasOwn(installed, path))
  );
}

/** Returns the packages in a lock file, keyed by path. Workspace entries are excluded because they are linked, not installed. */
function packagesIn(path) {
  const { packages } = JSON.parse(readFileSync(path, "utf8"));
  return Object.fromEntries(Object.entries(packages).filter(([place]) => place.includes("node_modules/")));
}

/**
 * Acquires the installation lock, which is a file that contains its owner's process id. Returns false if another process
 * holds it. If the owner is dead, deletes the file so that the next attempt succeeds.
 */
function takeTurn(path) {
  try {
    writeFileSync(path, String(process.pid), { flag: "wx" });
    return true;
  } catch (error) {
    if (error.code !== "EEXIST") throw error;
  }
  try {
    process.kill(Number(readFileSync(path, "utf8")), 0);
  } catch (error) {
    if (error.code === "ESRCH") rmSync(path, { force: true });
  }
  return false;
}

async function installLocked() {
  const [command, prefix, shell] = npmCommand();
  const npm = spawn(command, [...prefix, "ci", "--no-audit", "--no-fund", "--loglevel=error"], {
    cwd: root,
    shell,
    stdio: ["ignore", "pipe", "pipe"],
  });
  let output = "";
  for (const stream of [npm.stdout, npm.stderr])
    stream.setEncoding("utf8").on("data", (text) => (output += text));
  const [status, signal] = await once(npm, "close").catch((error) =>
    fail(`Could not start npm: ${error.message}`),
  );
  if (signal !== null) fail(`npm ci was terminated by ${signal}.`);
  if (status === 0) return;
  // The installation ends with a build, which is the first use of the pinned Node.
  failIfLibatomicIsMissing(output);
  fail(`${output}npm ci failed with exit code ${status}.`);
}

/**
 * Returns the npm that started this process, or else the one on PATH. On Windows that is a .cmd file, which needs a shell.
 *
 * @returns {[command: string, prefix: string[], shell: boolean]}
 */
function npmCommand() {
  const path = process.env.npm_execpath;
  if (path !== undefined && /npm-cli\.c?js$/.test(path) && existsSync(path))
    return [process.execPath, [path], false];
  return process.platform === "win32" ? ["npm.cmd", [], true] : ["npm", [], false];
}

function findNode() {
  const system = process.platform === "win32" ? "win" : process.platform;
  for (const prefix of ["node", "node-bin"]) {
    const folder = join(root, "node_modules", `${prefix}-${system}-${process.arch}`, "bin");
    const binary = join(folder, system === "win" ? "node.exe" : "node");
    if (existsSync(binary)) return binary;
  }
  if (ownMajor >= NODE_MAJOR_MIN) return process.execPath;
  return fail(
    `No Node package is available for ${process.platform}-${process.arch}, and the current version is ${process.versions.node}. ` +
      `Install Node ${NODE_MAJOR_MIN} or newer and run the same command again.`,
  );
}
