// Makes one page of the console (packages/console), and one of Slipway's dashboard, which is in the same style. A page needs nothing
// beside it: its styles and its program are in it.

import { createHash } from "node:crypto";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { gzipSync } from "node:zlib";

/**
 * @typedef Page
 * @property {string} name
 * @property {string} file Where a checkout has it, below dist/.
 * @property {string} folder Where `main.tsx` is.
 * @property {string} styles Beside that.
 * @property {string} withoutScript For browsers that run no program.
 */

/** @type {Page} */
export const CONSOLE = {
  name: "Holdfast",
  file: "console/page.json",
  folder: "packages/console/src",
  styles: "console.css",
  withoutScript: "The console needs JavaScript. The command line does the same: holdfast help",
};

/** @type {Page} */
export const DASHBOARD = {
  name: "Slipway",
  file: "slipway/page.json",
  folder: "apps/slipway/src/web/dashboard",
  styles: "dashboard.css",
  withoutScript: "The dashboard needs JavaScript. The command line does the same: slipway --help",
};

/** What a browser may have to load before it shows something, compressed. */
const BYTES_MAX = 200_000;
const SHELL = "packages/ui/src/page.html";
/** As `console-page.ts` of the server names the file of the page. */
const PAGE_URL = /new URL\("[^"]+\/dist\/console\/page\.json", import\.meta\.url\)/;

/**
 * Returns the page and its content security policy as JSON. `build` is esbuild's. The paths of what went into it are added to `inputs`.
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
    // What has `light-dark()`, `:has()` and `dialog`.
    target: ["chrome123", "firefox121", "safari17.5"],
    bundle: true,
    minify: true,
    format: "iife",
    platform: "browser",
    jsx: "automatic",
    jsxImportSource: "preact",
    metafile: true,
    write: false,
    logLevel: "silent",
  });
  for (const path of [...Object.keys(metafile.inputs), SHELL]) inputs.add(path);

  const text = (/** @type {string} */ ending) =>
    outputFiles.find(({ path }) => path.endsWith(ending))?.text.trim() ?? "";
  const [program, styles] = [text(".js"), text(".css")];
  const notice = await readFile(join(root, "node_modules/preact/LICENSE"), "utf8");
  const page = (await readFile(join(root, SHELL), "utf8"))
    .replace("<!-- notice -->", () => `<!-- Contains Preact:\n${notice.trim()}\n-->`)
    .replace("<!-- title -->", name)
    .replace("<!-- without JavaScript -->", withoutScript)
    .replace("<style></style>", () => `<style>${styles}</style>`)
    .replace("<script></script>", () => `<script>${program}</script>`);
  const compressed = gzipSync(page, { level: 9 });
  if (compressed.length > BYTES_MAX) {
    throw new Error(
      `The page of ${name} has ${compressed.length} bytes, compressed, and may have ${BYTES_MAX}`,
    );
  }
  return JSON.stringify({ policy: policyOf(program, styles), gzip: compressed.toString("base64") });
}

/**
 * An esbuild plugin that puts the page into the server's program, in place of the address of its file.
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
        if (!PAGE_URL.test(source)) throw new Error(`${path} does not name the file of the page`);
        return { contents: source.replace(PAGE_URL, () => JSON.stringify(page)), loader: "ts" };
      });
    },
  };
}

/**
 * Nothing runs but this program, and it talks to nobody but its own server.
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
