/** Loads the TypeScript compiler on first use. The package and the executable each contain a minified copy (tools/package/compiler.mjs). */
import { createRequire } from "node:module";
import { dirname } from "node:path";
import { getAsset, isSea } from "node:sea";
import { compileFunction } from "node:vm";

import type TypeScript from "typescript";

/**
 * The URL of this module. The module hooks must resolve its imports without the compiler, because this module loads the
 * compiler.
 */
export const COMPILER_IMPORTER: string = import.meta.url;

let loaded: typeof TypeScript | undefined;

/** Returns the compiler. Loading is synchronous because Node's module hooks call this function. */
export function typescript(): typeof TypeScript {
  loaded ??= (isSea() ? fromExecutable() : createRequire(import.meta.url)("#compiler")) as typeof TypeScript;
  return loaded;
}

function fromExecutable(): unknown {
  const filename = "typescript.cjs";
  const module = { exports: {} };
  const parameters = ["module", "exports", "require", "__filename", "__dirname"];
  const run = compileFunction(getAsset(filename, "utf8"), parameters, { filename }) as (
    ...values: unknown[]
  ) => void;
  run(module, module.exports, createRequire(process.execPath), process.execPath, dirname(process.execPath));
  return module.exports;
}
