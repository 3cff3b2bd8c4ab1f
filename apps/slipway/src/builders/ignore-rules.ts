import { existsSync } from "node:fs";
import { basename, dirname, join, posix } from "node:path";
import { createContext, runInContext, type Context } from "node:vm";

import { TerminalError } from "@holdfast/sdk/v1";
import ignore, { type Ignore } from "ignore";

import { readAppFileLines } from "../app-files/text-files.ts";

export const SLIPWAY_IGNORE_FILE = ".slipwayignore";
/** Read in this order, so the second file takes precedence. */
const IGNORE_FILES = [".gitignore", SLIPWAY_IGNORE_FILE];
/** Matching ignores case on systems with case-insensitive file names, as Git does. */
const hasLetterCase = process.platform !== "win32" && process.platform !== "darwin";
const MATCH_MS_MAX = 1_000;
/** Within these limits, matching is fast enough to run without the overhead of a timeout. */
const SIMPLE = { lines: 2_000, wildcards: 2, pathLength: 256 };

type Matcher = Ignore["test"];

/**
 * The `vm` context for matching with a timeout. Contexts are expensive to create and matching is synchronous, so all
 * matchers share one.
 */
let timedContext: Context | undefined;

/**
 * Decides which files of a directory are ignored. Applies the `.gitignore` and `.slipwayignore` files in the directory, its
 * subdirectories and its parents up to the repository root. As in Git, the closest file wins.
 */
export class IgnoreRules {
  /** Warnings about unreadable lines in the ignore files loaded so far. */
  readonly warnings: string[] = [];
  readonly #root: string;
  readonly #files: readonly string[];
  /** The parent directories of the root, innermost first, each with its relative path to the root. */
  readonly #above: readonly { readonly folder: string; readonly path: string }[];
  readonly #rules = new Map<string, Matcher | undefined>();

  constructor(root: string, above = parentFolders(root), files = IGNORE_FILES) {
    this.#root = root;
    this.#files = files;
    // Users sometimes deploy a build output directory that the repository ignores. If the root itself is ignored, do not
    // apply the rules of its parent directories to its contents.
    const isIgnored = above.some(({ folder, path }) => this.#match(folder, `${path}/`) === true);
    this.#above = isIgnored ? [] : above;
  }

  /**
   * Returns whether the path is ignored. Callers must check a directory before its contents, and skip the contents if it is
   * ignored.
   */
  ignores(path: string, isFolder: boolean): boolean {
    const name = isFolder ? `${path}/` : path;
    for (let folder = posix.dirname(path); ; folder = posix.dirname(folder)) {
      const verdict = this.#match(
        join(this.#root, folder),
        folder === "." ? name : name.slice(folder.length + 1),
      );
      if (verdict !== undefined) return verdict;
      if (posix.dirname(folder) === folder) break;
    }
    for (const { folder, path: between } of this.#above) {
      const verdict = this.#match(folder, `${between}/${name}`);
      if (verdict !== undefined) return verdict;
    }
    return false;
  }

  #match(folder: string, path: string): boolean | undefined {
    if (!this.#rules.has(folder)) this.#rules.set(folder, this.#read(folder));
    const verdict = this.#rules.get(folder)?.(path);
    if (verdict?.ignored === true) return true;
    return verdict?.unignored === true ? false : undefined;
  }

  #read(folder: string): Matcher | undefined {
    const warn = (warning: string): void => void this.warnings.push(warning);
    const lines = this.#files.flatMap((name) => readAppFileLines(join(folder, name), warn));
    return lines.length === 0 ? undefined : createMatcher(lines);
  }
}

/**
 * Creates a matcher for the patterns. The time of a match grows with the number of patterns and wildcards, which the
 * repository's author chooses. Only a `vm` timeout can interrupt a match.
 */
function createMatcher(lines: readonly string[]): Matcher {
  const rules = ignore({ ignorecase: !hasLetterCase }).add(lines.join("\n"));
  const isSimple = (line: string): boolean => line.split(/\*+/).length - 1 <= SIMPLE.wildcards;
  const areSimple = lines.length <= SIMPLE.lines && lines.every(isSimple);
  return (path) => {
    if (areSimple && path.length <= SIMPLE.pathLength) return rules.test(path);
    const context = (timedContext ??= createContext());
    context["rules"] = rules;
    context["path"] = path;
    try {
      return runInContext("rules.test(path)", context, { timeout: MATCH_MS_MAX }) as ReturnType<Matcher>;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "ERR_SCRIPT_EXECUTION_TIMEOUT") throw error;
      throw new TerminalError(
        `Matching ${path} against the ignore files takes too long. Use fewer patterns, or fewer wildcards in a pattern.`,
        { code: "source_invalid", status: 400 },
      );
    }
  };
}

/** Returns the parent directories up to `top` or the repository root. Empty if `root` is inside neither. */
export function parentFolders(
  root: string,
  top?: string,
): readonly { readonly folder: string; readonly path: string }[] {
  const above: { folder: string; path: string }[] = [];
  let path = "";
  for (let folder = root; folder !== top && !existsSync(join(folder, ".git")); folder = dirname(folder)) {
    const parent = dirname(folder);
    if (parent === folder) return [];
    path = path === "" ? basename(folder) : `${basename(folder)}/${path}`;
    above.push({ folder: parent, path });
  }
  return above;
}
