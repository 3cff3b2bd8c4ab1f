import { build } from "esbuild";

import { embedThreads } from "../../../../../../tools/package/embed-threads.mjs";

/** The database drivers are CommonJS modules, which load Node's built-ins with `require`. */
const DEFINE_REQUIRE =
  'const require = process.getBuiltinModule("node:module").createRequire(import.meta.url);';

/**
 * Writes a program that embeds the engine to one `.mjs` file, for a test that starts it many times. From source, the program
 * spends most of a short run on loading modules, even with a compile cache.
 */
export async function bundleProgram(source: string, bundle: string): Promise<void> {
  await build({
    entryPoints: [source],
    outfile: bundle,
    bundle: true,
    platform: "node",
    format: "esm",
    banner: { js: DEFINE_REQUIRE },
    plugins: [embedThreads(build, {})],
    logLevel: "silent",
  });
}
