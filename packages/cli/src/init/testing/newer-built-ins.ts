/**
 * Finds the built-in APIs that the library uses and an older Node lacks, also in code that no test runs on that Node. It does
 * not detect a new option or argument of an existing API.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";

import { runProgram } from "@holdfast/testkit";
import { build } from "esbuild";

import { embedThreads } from "../../../../../tools/package/embed-threads.mjs";
import { LIBRARY, PORTABLE } from "../../../../../tools/package/entry-points.mjs";
import * as polyfills from "../../../../../tools/package/older-node.mjs";
import { findUses } from "./built-in-uses.ts";
import { ROOT } from "./runtimes.ts";

/** The uses that need no polyfill, as patterns for "FILE NAME". */
const ALLOWED = [
  // This code runs only with a server, which requires Node 24.
  /^packages\/(server\/src\/(sql|base\/http)|log-postgres)\//,
  /\/lambda-envelope\.ts node:zlib\.zstd/,
  // sqlite.mjs adds these properties.
  / DatabaseSync\.is(Open|Transaction)$/,
  // This code tests whether the API exists.
  /\/block-slices\.ts ArrayBuffer\.transfer$/,
  /\/value-compression\.ts node:zlib\.zstd/,
  /\/(exact-json|state-admin)\.ts JSON\.(is)?[rR]awJSON$/,
];
/** Without this module, sqlite.mjs rejects the features that use it. */
const SQLITE = /^(node:sqlite|DatabaseSync|StatementSync)\./;

/** Returns "FILE NAME" for each unguarded use of an API that one of the Node binaries lacks. */
export async function findUnsupportedUses(
  nodes: readonly string[],
  extraFiles: readonly string[],
): Promise<string[]> {
  const [current, ...older] = await Promise.all([process.execPath, ...nodes].map(listBuiltIns));
  const missing = older
    .flatMap((names) =>
      [...current].filter(
        (name) => !names.has(name) && (names.has("node:sqlite.DatabaseSync") || !SQLITE.test(name)),
      ),
    )
    .filter((name) => !(name in polyfills || name.replace("globalThis.", "").split(".")[0] in polyfills));
  return findUses([...(await librarySources()), ...extraFiles], new Set(missing))
    .map(({ file, name }) => `${file} ${name}`)
    .filter((use) => !ALLOWED.some((pattern) => pattern.test(use)));
}

async function listBuiltIns(node: string): Promise<Set<string>> {
  return new Set(JSON.parse(await runProgram(node, [join(import.meta.dirname, "list-built-ins.mjs")])));
}

/** Returns the sources of the entry points, of their worker threads, and of `init`. */
async function librarySources(): Promise<string[]> {
  const { peerDependencies } = JSON.parse(readFileSync(join(ROOT, "package.json"), "utf8"));
  const inputs = new Set<string>();
  const options = { absWorkingDir: ROOT };
  const { metafile } = await build({
    ...options,
    entryPoints: [
      ...new Set([...Object.values(LIBRARY), ...Object.values(PORTABLE)]),
      "packages/cli/src/commands/init.ts",
    ],
    external: Object.keys(peerDependencies),
    plugins: [embedThreads(build, options, inputs)],
    bundle: true,
    platform: "node",
    format: "esm",
    outdir: "dist",
    metafile: true,
    write: false,
    logLevel: "silent",
  });
  return [...new Set([...inputs, ...Object.keys(metafile.inputs)])].filter((path) =>
    /^packages\/.*\.ts$/.test(path),
  );
}
