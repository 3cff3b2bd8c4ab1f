// Builds the executable by injecting the bundled program into a copy of the running Node binary.

import { createHash } from "node:crypto";
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";

import { build } from "esbuild";

import { ROOT } from "../source-files.ts";
import { bundleProgram } from "./bundle.ts";
import { COMPILER_FILE, minifiedCompiler } from "./compiler.mjs";
import { runQuietly } from "./run-quietly.ts";
import { stripElf } from "./strip-elf.ts";

const SYSTEM = process.platform;
export const EXECUTABLE_NAME: string = SYSTEM === "win32" ? "holdfast.exe" : "holdfast";

const CACHE = join(ROOT, "node_modules", ".cache", "holdfast-package");
/** How long older builds stay in the cache, because another process may be about to copy one. */
const KEPT_MS = 600_000;

/** The name of the resource that Node looks for in its own binary, and the fuse that enables the lookup. Node defines both. */
const BLOB_NAME = "NODE_SEA_BLOB";
const FUSE = "NODE_SEA_FUSE_fce680ab2cc467b6e072b8b5df1996b2";
const EXECUTABLE_MODE = 0o755;

/** Builds the executable and returns its path. Reuses the cached build if nothing has changed. */
export async function buildExecutable(): Promise<string> {
  const program = await bundleProgram();
  const path = join(CACHE, `${hashOf(program)}-${EXECUTABLE_NAME}`);
  if (existsSync(path)) return path;

  mkdirSync(CACHE, { recursive: true });
  const folder = mkdtempSync(join(CACHE, "build-"));
  try {
    const executable = join(folder, EXECUTABLE_NAME);
    writeNode(executable);
    inject(executable, writeBlob(folder, program, await minifiedCompiler(build, ROOT)));
    runQuietly(executable, ["version"]);
    renameSync(executable, path);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
  forgetOthers(path);
  return path;
}

/** Hashes all inputs of the build. */
function hashOf(program: string): string {
  const hash = createHash("sha256").update(JSON.stringify([process.versions, SYSTEM, process.arch]));
  hash.update(program);
  hash.update(readFileSync(join(ROOT, "package-lock.json")));
  const sources = readdirSync(import.meta.dirname, { withFileTypes: true })
    .filter((entry) => entry.isFile() && /(?<!\.test)\.(ts|mjs)$/.test(entry.name))
    .map(({ name }) => name);
  for (const name of sources.toSorted()) hash.update(readFileSync(join(import.meta.dirname, name)));
  return hash.digest("hex").slice(0, 16);
}

function writeNode(path: string): void {
  const node = readFileSync(process.execPath);
  if (!node.includes(FUSE)) {
    throw new Error(
      `Cannot build on ${process.execPath}: this Node build does not support single executable applications`,
    );
  }
  writeFileSync(path, stripElf(node), { mode: EXECUTABLE_MODE });
  if (SYSTEM === "darwin") runQuietly("codesign", ["--remove-signature", path]);
}

/** Has Node generate the single-executable blob for the program. */
function writeBlob(folder: string, program: string, compiler: string): string {
  // Stack traces show this bare file name, and services-load-error.ts depends on it.
  const settings = {
    main: "holdfast.cjs",
    output: "holdfast.blob",
    disableExperimentalSEAWarning: true,
    useCodeCache: true,
    assets: { [COMPILER_FILE]: COMPILER_FILE },
    // This warning is about the user's package.json. cli-spawn-command.ts disables it in development too.
    execArgv: ["--disable-warning=MODULE_TYPELESS_PACKAGE_JSON"],
  };
  writeFileSync(join(folder, settings.main), program);
  writeFileSync(join(folder, COMPILER_FILE), compiler);
  writeFileSync(join(folder, "sea.json"), JSON.stringify(settings));
  runQuietly(process.execPath, ["--experimental-sea-config", "sea.json"], folder);
  return join(folder, settings.output);
}

function inject(executable: string, blob: string): void {
  const postject = join(ROOT, "node_modules/postject/dist/cli.js");
  const segment = SYSTEM === "darwin" ? ["--macho-segment-name", "NODE_SEA"] : [];
  runQuietly(process.execPath, [postject, executable, BLOB_NAME, blob, "--sentinel-fuse", FUSE, ...segment]);
  // macOS does not run binaries with an invalid signature.
  if (SYSTEM === "darwin") runQuietly("codesign", ["--sign", "-", executable]);
}

function forgetOthers(current: string): void {
  for (const name of readdirSync(CACHE)) {
    const path = join(CACHE, name);
    const isOld = Date.now() - statSync(path).mtimeMs > KEPT_MS;
    if (path !== current && isOld) rmSync(path, { recursive: true, force: true });
  }
}
