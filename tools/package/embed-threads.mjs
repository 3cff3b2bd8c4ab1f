// Embeds the code of worker threads in a bundle as strings, because a bundle has no separate files for them.

import { readFile } from "node:fs/promises";
import { dirname, join } from "node:path";

import { compress } from "./compress.mjs";

/** Matches the URL argument of `startWorker` (packages/storage/src/start-worker.ts). */
const THREAD_URL = /(?<=startWorker\()new URL\("(\.[^"]+)", import\.meta\.url\)/g;
const DECOMPRESS_IMPORT = 'import { brotliDecompressSync as decompressThread } from "node:zlib";';

/**
 * Returns an expression that decompresses the text.
 *
 * @param {string} text
 */
function compressedExpression(text) {
  return `decompressThread(Buffer.from("${compress(text).toString("base64")}", "base64")).toString()`;
}

/**
 * An esbuild plugin that replaces the file URL of a worker thread with its bundled code. `build` is esbuild's function. The
 * threads' source paths are added to `inputs`. With `compresses`, a thread's code is decompressed whenever it starts.
 *
 * @param {typeof import("esbuild").build} build
 * @param {import("esbuild").BuildOptions} options
 * @param {Set<string>} [inputs]
 * @param {{ compresses?: boolean }} [how]
 * @returns {import("esbuild").Plugin}
 */
export function embedThreads(build, options, inputs = new Set(), { compresses = false } = {}) {
  return {
    name: "embed-threads",
    setup({ onLoad }) {
      onLoad({ filter: /\.ts$/ }, async ({ path }) => {
        const source = await readFile(path, "utf8");
        const files = [...source.matchAll(THREAD_URL)].map(([, file = ""]) => join(dirname(path), file));
        if (files.length === 0) return undefined;
        const threads = await Promise.all(files.map(bundled));
        const warnings = threads.flatMap((thread) => thread.warnings);
        const texts = threads.map(({ text }) =>
          compresses ? compressedExpression(text) : JSON.stringify(text),
        );
        const contents = source.replaceAll(THREAD_URL, () => texts.shift() ?? "");
        return {
          contents: compresses ? `${contents}\n${DECOMPRESS_IMPORT}` : contents,
          loader: "ts",
          warnings,
        };
      });
    },
  };

  /** @param {string} entry */
  async function bundled(entry) {
    const { metafile, outputFiles, warnings } = await build({
      ...options,
      entryPoints: [entry],
      bundle: true,
      // A thread that starts from a string would resolve packages from the working directory, where they may be missing.
      external: [],
      // Node evaluates a worker's source string only as CommonJS.
      format: "cjs",
      platform: "node",
      metafile: true,
      write: false,
      logLevel: "silent",
    });
    for (const input of Object.keys(metafile.inputs)) inputs.add(input);
    const text = outputFiles[0]?.text ?? "";
    // esbuild also warns about code that tree shaking later removes.
    const uses = warnings.filter(({ id }) => id !== "empty-import-meta" || text.includes("import_meta"));
    // Each thread contains its own copy of shared code, so minify it. Identifiers stay, for stack traces.
    // `keepNames` would instead call `Object.defineProperty` whenever a closure is created.
    const small = await build({
      stdin: { contents: text },
      minifySyntax: true,
      minifyWhitespace: true,
      lineLimit: 200,
      format: "cjs",
      platform: "node",
      write: false,
      logLevel: "silent",
      ...(options.target === undefined ? {} : { target: options.target }),
    });
    return { text: small.outputFiles[0]?.text ?? "", warnings: uses };
  }
}
