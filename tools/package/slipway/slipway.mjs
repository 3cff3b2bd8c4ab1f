#!/usr/bin/env node
// The `slipway` command in the tarball. It runs on the user's Node and starts Slipway on a recent enough one, so it is plain
// JavaScript for Node 20.

import { existsSync, realpathSync } from "node:fs";
import { createRequire } from "node:module";
import { delimiter, dirname, join, sep } from "node:path";
import { fileURLToPath } from "node:url";

import { fail, hideSecretArguments, run } from "../../launcher.mjs";

const self = fileURLToPath(import.meta.url);
const require = createRequire(self);
const root = join(dirname(self), "..");
const { engines } = require("holdfast/package.json");
const [MAJOR_MIN, MINOR_MIN] = engines.node.replace(">=", "").split(".").map(Number);

hideSecretArguments();
// Under `npm exec`, INIT_CWD is the user's directory. Otherwise the variable may be inherited and refer to another
// directory.
const folder = (process.env.npm_command === "exec" && process.env.INIT_CWD) || process.cwd();
run(findNode(), [join(root, "src", "main.js"), ...process.argv.slice(2)], {
  isSlipway: true,
  env: { SLIPWAY_CALLED_AS: calledAs(), ...process.env, INIT_CWD: folder },
});

/**
 * Returns the Node binary to use, preferring the running one. The packaged one is an optional dependency, so it may be
 * missing.
 */
function findNode() {
  const [major, minor] = process.versions.node.split(".").map(Number);
  if (major > MAJOR_MIN || (major === MAJOR_MIN && minor >= MINOR_MIN)) return process.execPath;
  const isWindows = process.platform === "win32";
  const platform = `${isWindows ? "win" : process.platform}-${process.arch}`;
  const binaries = require.resolve
    .paths("node")
    .flatMap((modules) => [`node-${platform}`, `node-bin-${platform}`].map((name) => join(modules, name)))
    .map((name) => join(name, "bin", isWindows ? "node.exe" : "node"));
  return (
    binaries.find((binary) => existsSync(binary)) ??
    fail(
      `Slipway needs Node ${MAJOR_MIN}.${MINOR_MIN} or newer. This is Node ${process.versions.node}, and no packaged Node for ${platform} is installed. ` +
        "Install a newer Node, or install Slipway again without --omit=optional.",
    )
  );
}

/**
 * Returns the command to show in messages. It must work in the user's shell, which lacks the directories that npm adds to
 * PATH.
 */
function calledAs() {
  const isUnderNpm = process.env.npm_command !== undefined;
  const onPath = (process.env.PATH ?? "")
    .split(delimiter)
    .filter((entry) => !(isUnderNpm && entry.endsWith(join("node_modules", ".bin"))))
    .map((entry) => join(entry, "slipway"))
    .find((file) => existsSync(file));
  // On Windows, npm installs a script instead of a link.
  if (onPath !== undefined && (process.platform === "win32" || realpathSync(onPath) === self))
    return "slipway";
  // Outside the project, npx would download a package with this name from the registry.
  const project = dirname(dirname(root));
  const isInProject = `${folder}${sep}`.startsWith(`${project}${sep}`);
  if (isInProject && existsSync(join(project, "node_modules", ".bin", "slipway"))) return "npx slipway";
  const path = process.argv[1];
  if (process.platform === "win32") return `node "${path}"`;
  return /^[\w@%+=:,./-]+$/.test(path) ? path : `'${path.replaceAll("'", "'\\''")}'`;
}
