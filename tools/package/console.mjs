// Builds the console (packages/console) and Slipway's dashboard, which shares its style. Each is a single self-contained
// HTML page with inline styles, font and script.

import { createHash } from "node:crypto";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { gzipSync } from "node:zlib";

import { licensesOf } from "./licenses.mjs";

/**
 * @typedef Page
 * @property {string} name
 * @property {string} file The output path in a checkout, relative to dist/.
 * @property {string} folder The directory that contains `main.tsx`.
 * @property {string} styles The name of the style sheet in that directory.
 * @property {string} withoutScript The message for browsers with JavaScript disabled.
 */

/** @type {Page} */
export const CONSOLE = {
  name: "Holdfast",
  file: "console/page.json",
  folder: "packages/console/src",
  styles: "console.css",
  withoutScript: "The console requires JavaScript. To use the CLI instead, run: holdfast help",
};

/** @type {Page} */
export const DASHBOARD = {
  name: "Slipway",
  file: "slipway/page.json",
  folder: "apps/slipway/src/web/dashboard",
  styles: "dashboard.css",
  withoutScript: "The dashboard requires JavaScript. To use the CLI instead, run: slipway --help",
};

/** The font in `theme.css` is a reduced copy of a file in this package, so the pages must carry its license. */
const FONT_LICENSE = "node_modules/@fontsource-variable/inter/LICENSE";
const SHELL = "packages/ui/src/page.html";
/** Matches the page's file URL in the server's `console-page.ts`. */
const PAGE_URL = /new URL\("[^"]+\/dist\/console\/page\.json", import\.meta\.url\)/;

/**
 * Leaves out the protocol modules that a page does not use. They only define constants and functions, but esbuild cannot
 * prove that for a constant that a function call computes.
 *
 * @type {import("esbuild").Plugin}
 */
const dropUnusedProtocol = {
  name: "drop-unused-protocol",
  setup({ onResolve }) {
    onResolve({ filter: /^\..*\.ts$/ }, ({ path, resolveDir }) =>
      /[\\/]packages[\\/]protocol[\\/]src\b/.test(resolveDir)
        ? { path: join(resolveDir, path), sideEffects: false }
        : undefined,
    );
  },
};

/**
 * Returns the page and its content security policy as JSON. `build` is esbuild's function. The source paths are added to
 * `inputs`.
 *
 * @param {typeof import("esbuild").build} build
 * @param {string} root
 * @param {Page} page
 * @param {Set<string>} [inputs]
 * @returns {Promise<string>}
 */
export async function bundlePage(
  build,
  root,
  { name, folder, styles: stylesFile, withoutScript },
  inputs = new Set(),
) {
  const { metafile, outputFiles } = await build({
    absWorkingDir: root,
    entryPoints: [`${folder}/main.tsx`, `${folder}/${stylesFile}`],
    outdir: join(root, "dist"),
    // Browser versions that support `light-dark()`, `:has()` and `dialog`.
    target: ["chrome123", "firefox121", "safari17.5"],
    bundle: true,
    minify: true,
    format: "iife",
    platform: "browser",
    jsx: "automatic",
    jsxImportSource: "preact",
    legalComments: "none",
    loader: { ".woff2": "dataurl" },
    plugins: [dropUnusedProtocol],
    metafile: true,
    write: false,
    logLevel: "silent",
  });
  const sources = [...Object.keys(metafile.inputs), FONT_LICENSE, SHELL];
  for (const path of sources) inputs.add(path);

  const text = (/** @type {string} */ ending) =>
    outputFiles.find(({ path }) => path.endsWith(ending))?.text.trim() ?? "";
  const [program, styles] = [text(".js"), text(".css")];
  // A comment cannot contain "--", which licenses use to draw lines.
  const notice = licensesOf(root, sources).replaceAll(/--+/g, "");
  const page = (await readFile(join(root, SHELL), "utf8"))
    .replace("<!-- notice -->", () => `<!-- Contains these packages:\n\n${notice.trim()}\n-->`)
    .replace("<!-- title -->", name)
    .replace("<!-- without JavaScript -->", withoutScript)
    .replace("<style></style>", () => `<style>${styles}</style>`)
    .replace("<script></script>", () => `<script>${program}</script>`);
  // A lower `memLevel` makes shorter blocks, whose codes fit the font, the styles and the script separately.
  const compressed = gzipSync(page, { level: 9, memLevel: 6 });
  return JSON.stringify({ policy: policyOf(program, styles), gzip: compressed.toString("base64") });
}

/**
 * An esbuild plugin that embeds the page in the server bundle, replacing the URL of its file.
 *
 * @param {string} page
 * @returns {import("esbuild").Plugin}
 */
export function embedConsole(page) {
  return {
    name: "embed-console",
    setup({ onLoad }) {
      onLoad({ filter: /[\\/]console-page\.ts$/ }, async ({ path }) => {
        const source = await readFile(path, "utf8");
        if (!PAGE_URL.test(source)) throw new Error(`${path} does not reference the page's file`);
        return { contents: source.replace(PAGE_URL, () => JSON.stringify(page)), loader: "ts" };
      });
    },
  };
}

/**
 * Returns a content security policy that allows only this script and these styles, and connections only to the page's own
 * server.
 *
 * @param {string} program
 * @param {string} styles
 */
function policyOf(program, styles) {
  return [
    "default-src 'none'",
    `script-src '${hashOf(program)}'`,
    `style-src '${hashOf(styles)}'`,
    "connect-src 'self'",
    "img-src data:",
    "font-src data:",
    "base-uri 'none'",
    "form-action 'none'",
    "frame-ancestors 'none'",
    "require-trusted-types-for 'script'",
    "trusted-types 'none'",
  ].join("; ");
}

/** @param {string} text */
function hashOf(text) {
  return `sha256-${createHash("sha256").update(text).digest("base64")}`;
}
