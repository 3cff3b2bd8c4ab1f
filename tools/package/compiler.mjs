// Minifies the TypeScript compiler that `holdfast dev` and `holdfast check` use into one file. As a dependency it would add
// 24 MB.

import { createRequire } from "node:module";
import { join } from "node:path";

/** The compiler's file name in the executable's assets, and with .br in dist/node. packages/cli/src/loader/typescript.ts loads it. */
export const COMPILER_FILE = "typescript.cjs";
/** The compiler's path from the root, for `licensesOf`. */
export const COMPILER_SOURCE = "packages/cli/node_modules/typescript/lib/typescript.js";

/**
 * @param {typeof import("esbuild").build} build
 * @param {string} root
 * @returns {Promise<string>}
 */
export async function minifiedCompiler(build, root) {
  const require = createRequire(join(root, "packages/cli/package.json"));
  const wanted = require("./package.json").devDependencies.typescript;
  if (require("typescript/package.json").version !== wanted)
    throw new Error(`packages/cli needs TypeScript ${wanted}. Run \`npm install\``);
  const { outputFiles } = await build({
    entryPoints: [require.resolve("typescript")],
    platform: "node",
    minify: true,
    // Keeps the license notice.
    legalComments: "inline",
    write: false,
    logLevel: "silent",
  });
  return outputFiles[0]?.text ?? "";
}
