import { existsSync } from "node:fs";
import { basename, dirname, join, posix } from "node:path";

import ignore, { type Ignore } from "ignore";

import { readLines } from "./text-files.ts";

export const OWN_IGNORE_FILE = ".slipwayignore";
/** Read in this order: what the second says counts more. */
const IGNORE_FILES = [".gitignore", OWN_IGNORE_FILE];
/** Git does the same on systems whose file names have no letter case. */
const hasLetterCase = process.platform !== "win32" && process.platform !== "darwin";

/**
 * Which files of a folder are left out by the `.gitignore` and `.slipwayignore` files in it, in the folders inside, and in those
 * above it up to the repository's root. As with Git, the closest file decides.
 */
export class IgnoreRules {
  /** About lines that could not be read, in the files that were needed so far. */
  readonly warnings: string[] = [];
  readonly #root: string;
  readonly #files: readonly string[];
  /** Folders above the root, from the inside out, with the path from there to the root. */
  readonly #above: readonly { readonly folder: string; readonly path: string }[];
  readonly #rules = new Map<string, Ignore | undefined>();

  constructor(root: string, above = foldersAbove(root), files = IGNORE_FILES) {
    this.#root = root;
    this.#files = files;
    // What is built is often ignored, and may be deployed as it is: then the rules above say nothing about its contents.
    const isIgnored = above.some(({ folder, path }) => this.#judge(folder, `${path}/`) === true);
    this.#above = isIgnored ? [] : above;
  }

  /** Folders are asked about before what they contain, which nobody asks about when they are ignored. */
  ignores(path: string, isFolder: boolean): boolean {
    const name = isFolder ? `${path}/` : path;
    for (let folder = posix.dirname(path); ; folder = posix.dirname(folder)) {
      const verdict = this.#judge(
        join(this.#root, folder),
        folder === "." ? name : name.slice(folder.length + 1),
      );
      if (verdict !== undefined) return verdict;
      if (folder === ".") break;
    }
    for (const { folder, path: between } of this.#above) {
      const verdict = this.#judge(folder, `${between}/${name}`);
      if (verdict !== undefined) return verdict;
    }
    return false;
  }

  #judge(folder: string, path: string): boolean | undefined {
    if (!this.#rules.has(folder)) this.#rules.set(folder, this.#read(folder));
    const verdict = this.#rules.get(folder)?.test(path);
    if (verdict?.ignored === true) return true;
    return verdict?.unignored === true ? false : undefined;
  }

  #read(folder: string): Ignore | undefined {
    const warn = (warning: string): void => void this.warnings.push(warning);
    const lines = this.#files.flatMap((name) => readLines(join(folder, name), warn));
    return lines.length === 0 ? undefined : ignore({ ignorecase: !hasLetterCase }).add(lines.join("\n"));
  }
}

/** None if the root is not inside of a repository. */
function foldersAbove(root: string): readonly { readonly folder: string; readonly path: string }[] {
  const above: { folder: string; path: string }[] = [];
  let path = "";
  for (let folder = root; !existsSync(join(folder, ".git")); folder = dirname(folder)) {
    const parent = dirname(folder);
    if (parent === folder) return [];
    path = path === "" ? basename(folder) : `${basename(folder)}/${path}`;
    above.push({ folder: parent, path });
  }
  return above;
}
