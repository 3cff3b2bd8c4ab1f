// Caches the compiled code of the `holdfast` command. The build copies this file to dist/node.
//
// Node's compile cache stores a module before it runs, so every start compiles the functions again. V8 can store a script
// after it has run. A server therefore runs the package's modules as scripts, which also avoids Node's ES module loader.

const fs = require("node:fs");
const nodeModule = require("node:module");
const { tmpdir } = require("node:os");
const { basename, dirname, join } = require("node:path");
const { pathToFileURL } = require("node:url");
const { Script } = require("node:vm");

const ENTRY = "./command.js";
/** The number of caches that one user keeps. Each installation has one cache per Node version. */
const CACHES_MAX = 8;
const CHECKSUM_BYTES = 4;
const WRITABLE_BY_OTHERS = 0o022;
const STICKY = 0o1000;

/** Enables Node's compile cache in this installation's private directory. Returns the directory, if one is available. */
function enableCodeCache() {
  if (process.env["NODE_DISABLE_COMPILE_CACHE"] !== undefined) return undefined;
  try {
    const directory = createCacheDirectory(process.env["NODE_COMPILE_CACHE"] || tmpdir());
    nodeModule.enableCompileCache(directory);
    return directory;
  } catch {
    // Do not fall back to Node's default directory, which all users share.
    process.env["NODE_DISABLE_COMPILE_CACHE"] = "1";
    return undefined;
  }
}

/** @param {string} parent */
function createCacheDirectory(parent) {
  const caches = join(parent, `holdfast-code-cache-${process.geteuid?.() ?? "user"}`);
  fs.mkdirSync(caches, { recursive: true, mode: 0o700 });
  if (!isPrivate(caches)) throw new Error(`Other users can change ${caches}`);
  const { ino, mtimeMs } = fs.statSync(join(__dirname, ENTRY));
  const directory = join(caches, `${process.version}-${process.arch}-${ino}-${mtimeMs}`);
  if (fs.existsSync(directory)) return directory;
  const newestFirst = fs
    .readdirSync(caches)
    .map((name) => ({ name, changedAt: fs.lstatSync(join(caches, name)).mtimeMs }))
    .toSorted((a, b) => b.changedAt - a.changedAt);
  for (const { name } of newestFirst.slice(CACHES_MAX - 1))
    fs.rmSync(join(caches, name), { recursive: true, force: true });
  fs.mkdirSync(directory, { recursive: true, mode: 0o700 });
  return directory;
}

/**
 * Returns true if no other user can write to the directory or replace it. Such a user could run code in this process.
 *
 * @param {string} directory
 */
function isPrivate(directory) {
  const user = process.geteuid?.();
  // Windows has no file modes, but restricts access to a user's profile.
  if (user === undefined)
    return fs.realpathSync.native(directory).startsWith(`${process.env["USERPROFILE"]}\\`);
  const [own, parent] = [fs.lstatSync(directory), fs.statSync(dirname(directory))];
  const isReplaceable = (parent.mode & WRITABLE_BY_OTHERS) !== 0 && (parent.mode & STICKY) === 0;
  if (isReplaceable || (parent.uid !== 0 && parent.uid !== user)) return false;
  return own.isDirectory() && own.uid === user && (own.mode & WRITABLE_BY_OTHERS) === 0;
}

/**
 * Runs the command from scripts. Its first call of `flushCompileCache` stores the code that was not cached. The command must
 * not load an application, whose imports would create a second copy of the package's classes.
 *
 * @param {string | undefined} directory
 */
function runAsScripts(directory) {
  const { crc32 } = require("node:zlib");
  const { meta, toFunctionBody } = require("./require-module.cjs");
  const modules = new Map();
  /** @type {Array<{ path: string, script: Script, sourceChecksum: number }>} */
  const uncached = [];
  modules.set("node:module", Object.create(nodeModule, { flushCompileCache: { value: flush } }));
  return load(ENTRY);

  /** @param {string} specifier */
  function load(specifier) {
    if (!modules.has(specifier))
      modules.set(specifier, specifier.startsWith("./") ? run(specifier) : require(specifier));
    return modules.get(specifier);
  }

  /** @param {string} specifier */
  async function loadDynamically(specifier) {
    return specifier.startsWith("./") ? load(specifier) : await import(specifier);
  }

  /** @param {string} specifier */
  function run(specifier) {
    const file = join(__dirname, specifier);
    const source = fs.readFileSync(file);
    const sourceChecksum = crc32(source);
    const path = directory && join(directory, `${basename(file)}.cache`);
    const head = `${specifier === ENTRY ? "async " : ""}function (__load, __import, __meta)`;
    const script = new Script(`(${head} {"use strict";${toFunctionBody(source.toString())}\n})`, {
      filename: pathToFileURL(file).href,
      cachedData: path ? read(path, sourceChecksum) : undefined,
    });
    if (path && script.cachedDataRejected !== false) uncached.push({ path, script, sourceChecksum });
    return script.runInThisContext()(load, loadDynamically, meta);
  }

  /**
   * V8 checks its own version and flags, but neither the data nor the source text. The checksum covers both, so it also
   * detects an interrupted or concurrent write.
   *
   * @param {string} path
   * @param {number} sourceChecksum
   */
  function read(path, sourceChecksum) {
    try {
      const bytes = fs.readFileSync(path);
      const data = bytes.subarray(CHECKSUM_BYTES);
      return bytes.readUInt32LE() === crc32(data, sourceChecksum) ? data : undefined;
    } catch {
      return undefined; // The script is compiled instead.
    }
  }

  function flush() {
    // Stop using the directory. The system may delete old temporary files, and another user could then take the name.
    directory = undefined;
    nodeModule.flushCompileCache();
    try {
      for (const { path, script, sourceChecksum } of uncached.splice(0)) {
        const data = script.createCachedData();
        const checksum = Buffer.alloc(CHECKSUM_BYTES);
        checksum.writeUInt32LE(crc32(data, sourceChecksum));
        fs.writeFileSync(path, Buffer.concat([checksum, data]), { mode: 0o600 });
      }
    } catch {
      // The directory is read-only, full or deleted, so the next start compiles again.
    }
  }
}

module.exports = { enableCodeCache, runAsScripts };
