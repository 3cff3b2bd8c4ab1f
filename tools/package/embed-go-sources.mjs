// Embeds the sources that `holdfast init --go` writes, so that the command needs neither a checkout nor a network.

import { join } from "node:path";
import { brotliCompressSync } from "node:zlib";

const READER = "packages/cli/src/init/go/checkout-sources.ts";

/**
 * An esbuild plugin that replaces `go-sources.ts` with a module that contains the compressed sources.
 *
 * @param {typeof import("esbuild").build} build
 * @param {string} root
 * @returns {import("esbuild").Plugin}
 */
export function embedGoSources(build, root) {
  return {
    name: "embed-go-sources",
    setup({ onLoad }) {
      onLoad({ filter: /[\\/]init[\\/]go[\\/]go-sources\.ts$/ }, async () => {
        // The build may run on a Node that cannot import TypeScript.
        const { outputFiles } = await build({ entryPoints: [join(root, READER)], write: false });
        const reader = `data:text/javascript,${encodeURIComponent(outputFiles[0]?.text ?? "")}`;
        const { readCheckoutSources } = await import(reader);
        const compressed = brotliCompressSync(JSON.stringify(readCheckoutSources(root))).toString("base64");
        return {
          contents: `import { brotliDecompressSync } from "node:zlib";
export function loadGoSources() {
  return JSON.parse(brotliDecompressSync(Buffer.from("${compressed}", "base64")).toString());
}`,
        };
      });
    },
  };
}
