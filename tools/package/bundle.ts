// Bundles the executable's program, including the code of its worker threads, into a single string.

import { readFileSync } from "node:fs";
import { join } from "node:path";

import { build, type BuildOptions, type Message, type Plugin } from "esbuild";

import { ROOT } from "../source-files.ts";
import { defineBuildId } from "./build-id.mjs";
import { COMPILER_SOURCE } from "./compiler.mjs";
import { bundlePage, CONSOLE, embedConsole } from "./console.mjs";
import { embedGoSources } from "./embed-go-sources.mjs";
import { embedThreads } from "./embed-threads.mjs";
import { LICENSES_FILE, licensesOf } from "./licenses.mjs";
import { wrapTopLevelAwait } from "./top-level-await.ts";

const MAIN = "packages/cli/src/main.ts";

/** The files that may use `import.meta`. They use it only when they run from files on disk. */
const LOCATION_AWARE_FILES: ReadonlySet<string> = new Set([
  "packages/cli/src/dev/services-load-error.ts",
  "packages/cli/src/shared/cli-spawn-command.ts",
  "packages/cli/src/loader/typescript.ts",
  "packages/server/src/sql/query-spawn-command.ts",
]);

const OPTIONS: BuildOptions = { absWorkingDir: ROOT, target: "node26" };

export async function bundleProgram(): Promise<{ readonly program: string; readonly licenses: string }> {
  const inputs = new Set([COMPILER_SOURCE]);
  const { metafile, outputFiles, warnings } = await build({
    ...OPTIONS,
    entryPoints: [MAIN],
    define: defineBuildId(ROOT),
    bundle: true,
    // Node 24 runs embedded programs as CommonJS only.
    format: "cjs",
    platform: "node",
    metafile: true,
    write: false,
    logLevel: "silent",
    // This entry point contains the WebAssembly module that the default one reads from a file.
    alias: { "@platformatic/wasm-utils": "@platformatic/wasm-utils/bundled" },
    plugins: [
      bodyInFunction(join(ROOT, MAIN)),
      selfContainedKafka(),
      embedThreads(build, OPTIONS, inputs),
      embedConsole(await bundlePage(build, ROOT, CONSOLE, inputs)),
      embedGoSources(build, ROOT),
    ],
  });
  const problems = warnings.filter((warning) => !isHarmless(warning)).map(describe);
  const [output] = outputFiles;
  if (problems.length > 0 || output === undefined) {
    throw new Error(`Cannot bundle ${MAIN}:\n${problems.join("\n")}`);
  }
  const licenses = licensesOf(ROOT, [...inputs, ...Object.keys(metafile.inputs)]);
  return {
    program: `${output.text}/* ${LICENSES_FILE}\n\n${licenses.replaceAll("*/", "* /")}*/\n`,
    licenses,
  };
}

/** Wraps the entry point in a function, because CommonJS has no top-level `await`. */
function bodyInFunction(entry: string): Plugin {
  return {
    name: "body-in-function",
    setup: ({ onLoad }) => {
      onLoad({ filter: /\.ts$/ }, ({ path }) => {
        if (path !== entry) return undefined;
        return { contents: wrapTopLevelAwait(path, readFileSync(path, "utf8")), loader: "ts" };
      });
    },
  };
}

/**
 * The executable cannot load files relative to itself. This bundles the modules that the Kafka client requires late, and makes it
 * treat its optional packages as missing.
 */
function selfContainedKafka(): Plugin {
  const missing = '((name) => { throw new Error(name + " is not bundled"); })';
  return {
    name: "self-contained-kafka",
    setup: ({ onLoad }) => {
      // These files load required modules late. Without their own `require`, the bundler includes those modules.
      onLoad({ filter: /@platformatic[\\/]kafka[\\/].*[\\/](ajv|murmur2|lazy)\.js$/ }, ({ path }) => ({
        contents: readFileSync(path, "utf8")
          .replaceAll(/^ *(let require|(const require =|require \?\?=) createRequire\(.*\));$/gm, "")
          .replace("import.meta.url.endsWith('.ts')", "false")
          .replace("require(path + extension)", 'require("./" + path.slice(2) + ".js")'),
      }));
      onLoad({ filter: /@platformatic[\\/]kafka[\\/].*\.js$/ }, ({ path }) => ({
        contents: readFileSync(path, "utf8").replaceAll("createRequire(import.meta.url)", missing),
      }));
    },
  };
}

function isHarmless({ id, location }: Message): boolean {
  return id === "empty-import-meta" && LOCATION_AWARE_FILES.has(location?.file ?? "");
}

function describe({ id, text, location }: Message): string {
  const place = location === null ? "" : `${location.file}:${location.line}: `;
  const hint = id === "empty-import-meta" ? " (the executable cannot load files relative to itself)" : "";
  return `${place}${text}${hint}`;
}
