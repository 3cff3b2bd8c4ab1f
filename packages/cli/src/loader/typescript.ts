/** Loads the TypeScript compiler on first use. The package and the executable each contain a minified copy (tools/package/compiler.mjs). */
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { dirname } from "node:path";
import { getAsset, isSea } from "node:sea";
import { compileFunction } from "node:vm";
import { brotliDecompressSync } from "node:zlib";

import type TypeScript from "typescript";

/**
 * The URL of this module. The module hooks must resolve its imports without the compiler, because this module loads the
 * compiler.
 */
export const TS_LOADER_URL: string = import.meta.url;

const FILE = "typescript.cjs";

let loaded: typeof TypeScript | undefined;

/** Returns the compiler. Loading is synchronous because Node's module hooks call this function. */
export function loadTypeScript(): typeof TypeScript {
  loaded ??= load() as typeof TypeScript;
  return loaded;
}

function load(): unknown {
  if (isSea()) return evaluate(getAsset(FILE, "utf8"), process.execPath);
  const require = createRequire(import.meta.url);
  // The package has a compressed copy, and a checkout has the dependency.
  const path = require.resolve("#compiler");
  return path.endsWith(".br")
    ? evaluate(brotliDecompressSync(readFileSync(path)).toString(), path)
    : require(path);
}

/** Runs CommonJS code as if it were the file at `path`. */
function evaluate(code: string, path: string): unknown {
  const module = { exports: {} };
  const parameters = ["module", "exports", "require", "__filename", "__dirname"];
  const run = compileFunction(code, parameters, { filename: FILE }) as (...values: unknown[]) => void;
  run(module, module.exports, createRequire(path), path, dirname(path));
  return module.exports;
}
