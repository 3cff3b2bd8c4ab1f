// Builds the executable for this machine from the running Node binary, and caches it.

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
} from "node:fs";
import { join } from "node:path";

import { build } from "esbuild";

import { ROOT } from "../source-files.ts";
import { bundleProgram } from "./bundle.ts";
import { minifiedCompiler } from "./compiler.mjs";
import { writeExecutable } from "./inject-program.ts";
import { runQuietly } from "./run-quietly.ts";

const SYSTEM = process.platform;
export const EXECUTABLE_NAME: string = SYSTEM === "win32" ? "holdfast.exe" : "holdfast";

const CACHE = join(ROOT, "node_modules", ".cache", "holdfast-package");
/** How long older builds stay in the cache, because another process may be about to copy one. */
const KEPT_MS = 600_000;

/** Builds the executable and returns its path. Reuses the cached build if nothing has changed. */
export async function buildExecutable(): Promise<string> {
  const { program } = await bundleProgram();
  const path = join(CACHE, `${hashOf(program)}-${EXECUTABLE_NAME}`);
  if (existsSync(path)) return path;

  mkdirSync(CACHE, { recursive: true });
  const folder = mkdtempSync(join(CACHE, "build-"));
  try {
    const executable = join(folder, EXECUTABLE_NAME);
    const compiler = await minifiedCompiler(build, ROOT);
    const node = process.execPath;
    writeExecutable(executable, { program, compiler, system: SYSTEM, targetNode: node, hostNode: node });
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

function forgetOthers(current: string): void {
  for (const name of readdirSync(CACHE)) {
    const path = join(CACHE, name);
    const isOld = Date.now() - statSync(path).mtimeMs > KEPT_MS;
    if (path !== current && isOld) rmSync(path, { recursive: true, force: true });
  }
}
