// Generates the library's type declarations, for its entry points and everything that they import. That includes the entry
// files of the server's parts, so the types that those export must not need a package that users have not installed.

import { spawnSync } from "node:child_process";
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join, posix } from "node:path";

import { INSTALLED_NAMES } from "./entry-points.mjs";

const COMMENT = /(\/\*[\s\S]*?\*\/)/;
const SPECIFIER = /(?<=\bfrom |\bimport |\bimport\()"([^"]+)"/g;
/** One level of the compiler's indentation. Tabs make the package 60 kB smaller. */
const INDENT = /(?<=^(?: {4})*) {4}/gm;
/** The types of Node 20 do not load the library that declares these classes, and a user's `lib` may not either. */
const DISPOSABLE_STACK = /\b(Async)?DisposableStack\b/;
const DISPOSABLE_LIBRARY = '/// <reference lib="esnext.disposable" />\n';

/**
 * Returns the declaration files, keyed by path relative to dist/types. `folder` is a scratch directory.
 *
 * @param {string} root
 * @param {Readonly<Record<string, string>>} entries
 * @param {string} folder
 * @returns {Map<string, string>}
 */
export function declarationsOf(root, entries, folder) {
  const workspaces = workspaceExports(root);
  compile(root, Object.values(entries), workspaces, folder);
  /** @type {Map<string, string>} */
  const texts = new Map();
  const sources = Object.values(entries);
  for (const source of sources) {
    const path = declarationPath(source);
    if (texts.has(path)) continue;
    const text = readFileSync(
      join(folder, source.replace(/^packages\//, "").replace(/\.ts$/, ".d.ts")),
      "utf8",
    );
    const parts = text.split(COMMENT).map((part, index) => {
      if (index % 2 === 1) return withInstalledNames(part);
      return part.replaceAll(SPECIFIER, (whole, /** @type {string} */ specifier) => {
        const isRelative = specifier.startsWith(".");
        const target = isRelative ? posix.join(posix.dirname(source), specifier) : workspaces.get(specifier);
        if (target === undefined) return whole;
        sources.push(target);
        const found = posix.relative(posix.dirname(path), declarationPath(target)).replace(/\.d\.ts$/, ".js");
        return JSON.stringify(found.startsWith(".") ? found : `./${found}`);
      });
    });
    const indented = parts.join("").replaceAll(INDENT, "\t");
    texts.set(path, (DISPOSABLE_STACK.test(text) ? DISPOSABLE_LIBRARY : "") + indented);
  }
  return texts;
}

/** @param {string} source */
export function declarationPath(source) {
  return source.replace(/^packages\/(\w+)\/src\//, "$1/").replace(/\.ts$/, ".d.ts");
}

/** @param {string} comment */
function withInstalledNames(comment) {
  return [...INSTALLED_NAMES].reduce((text, [from, to]) => text.replaceAll(from, to), comment);
}

/**
 * Maps the import specifier of each workspace export to its source file.
 *
 * @param {string} root
 * @returns {Map<string, string>}
 */
function workspaceExports(root) {
  return new Map(
    readdirSync(join(root, "packages")).flatMap((workspace) => {
      // As in npm, only an entry with a manifest is a workspace.
      const manifest = join(root, "packages", workspace, "package.json");
      if (!existsSync(manifest)) return [];
      const { name, exports = {} } = JSON.parse(readFileSync(manifest, "utf8"));
      return Object.entries(exports).map(([subpath, target]) => {
        const file = typeof target === "string" ? target : target.node;
        return [posix.join(name, subpath), posix.join("packages", workspace, file)];
      });
    }),
  );
}

/**
 * @param {string} root
 * @param {readonly string[]} files
 * @param {ReadonlyMap<string, string>} workspaces
 * @param {string} folder
 */
function compile(root, files, workspaces, folder) {
  mkdirSync(folder, { recursive: true });
  const project = {
    extends: join(root, "tsconfig.base.json"),
    compilerOptions: {
      lib: ["es2024", "esnext.disposable", "dom", "dom.iterable", "dom.asynciterable"],
      types: ["node"],
      typeRoots: [join(root, "node_modules/@types")],
      noEmit: false,
      declaration: true,
      emitDeclarationOnly: true,
      // `npm run check` verifies the types.
      noCheck: true,
      // If resolved through node_modules, the workspaces would count as external packages, which are not compiled.
      paths: Object.fromEntries([...workspaces].map(([name, file]) => [name, [join(root, file)]])),
      rootDir: join(root, "packages"),
      outDir: folder,
    },
    files: files.map((file) => join(root, file)),
  };
  const path = join(folder, "tsconfig.json");
  writeFileSync(path, JSON.stringify(project));
  const compiler = join(root, "node_modules/typescript/bin/tsc");
  const { status, error, stdout } = spawnSync(process.execPath, [compiler, "--project", path], {
    encoding: "utf8",
  });
  if (status !== 0) throw new Error(`Cannot generate type declarations: ${error?.message ?? stdout.trim()}`);
}
