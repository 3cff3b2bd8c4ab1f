/**
 * Applies `.dockerignore` using Docker's rules. This is not left to buildah, because buildah reads only UTF-8 and its old
 * versions do not apply the file to bind mounts.
 */

import { existsSync } from "node:fs";
import { readdir, rm } from "node:fs/promises";
import { join, posix } from "node:path";

import { readAppTextFile } from "../../app-files/text-files.ts";

/**
 * One element of a pattern. "*" matches within a directory, "**" matches anything, and "directories" matches any number of
 * whole directories.
 */
type Token = "*" | "**" | "directories" | ((character: string) => boolean);

/** A path pattern from `.dockerignore` or COPY. Matching never backtracks, because the patterns are user input. */
export class DockerPathGlob {
  readonly #tokens: readonly Token[];

  constructor(pattern: string) {
    const parts = pattern.match(/\*\*\/?|\\.|\[(?:\\.|[^\]\\[])+\]|./gsu) ?? [];
    // In Docker, a leading "**" followed by plain text matches any prefix.
    const isSuffix = /^\*\*[^/*?[\\][^*?[\\]*$/.test(pattern);
    this.#tokens = parts.map((part, index): Token => {
      if (part.startsWith("**")) return isSuffix || index === parts.length - 1 ? "**" : "directories";
      if (part === "*") return part;
      if (part === "?") return (character) => character !== "/";
      if (part.startsWith("[") && part.length > 1) return parseCharClass(part);
      const literal = part.replace(/^\\(?=.)/s, "");
      return (character) => character === literal;
    });
  }

  /** Whether the pattern matches the path or one of its parent directories. */
  covers(path: string): boolean {
    const characters = Array.from(path);
    // The offsets in the path, in ascending order, at which a match of the preceding tokens can end.
    let ends = [0];
    for (const token of this.#tokens) {
      if (ends.length === 0) return false;
      ends = advance(token, ends, characters);
    }
    return ends.some((end) => (characters[end] ?? "/") === "/");
  }
}

function advance(token: Token, ends: readonly number[], characters: readonly string[]): number[] {
  if (typeof token === "function")
    return ends
      .filter((end) => end < characters.length && token(characters[end] ?? ""))
      .map((end) => end + 1);
  const [starts, next] = [new Set(ends), [] as number[]];
  for (let at = ends[0] ?? 0, isOpen = false; at <= characters.length; at += 1) {
    const isAfterSlash = characters[at - 1] === "/";
    if (token === "*") isOpen = starts.has(at) || (isOpen && !isAfterSlash);
    else isOpen = token === "**" || starts.has(at) || isAfterSlash;
    if (isOpen) next.push(at);
  }
  return next;
}

function parseCharClass(part: string): Token {
  const isNegated = part.startsWith("[^");
  const ranges = [...part.slice(isNegated ? 2 : 1, -1).matchAll(/\\?(.)(?:-\\?(.))?/gsu)];
  return (character) =>
    ranges.some(([, low = "", high = low]) => low <= character && character <= high) !== isNegated;
}

export class DockerIgnore {
  /** The ignore file in effect, relative to the build context. */
  readonly file: string | undefined;
  readonly #rules: readonly {
    readonly text: string;
    readonly pattern: DockerPathGlob;
    readonly isException: boolean;
  }[];

  /**
   * `root` is the build context. `dockerfile` is relative to `root`.
   *
   * @throws TerminalError "build_detect_failed" if the ignore file cannot be decoded.
   */
  constructor(root: string, dockerfile: string) {
    const names = [
      `${dockerfile}.dockerignore`,
      `${dockerfile}.containerignore`,
      ".containerignore",
      ".dockerignore",
    ];
    this.file = names.find((name) => existsSync(join(root, name)));
    const lines = (this.file && readAppTextFile(join(root, this.file)))?.split("\n") ?? [];
    this.#rules = lines
      .filter((line) => !line.startsWith("#"))
      .flatMap((line) => {
        const isException = line.trim().startsWith("!");
        const written = line
          .trim()
          .slice(isException ? 1 : 0)
          .trim();
        const text = posix.normalize(written).replaceAll(/^\/|\/$/g, "");
        return written === "" ? [] : [{ text, pattern: new DockerPathGlob(text), isException }];
      });
  }

  /** Returns whether the path is ignored. The last matching rule wins. */
  ignores(path: string): boolean {
    return this.#rules.findLast(({ pattern }) => pattern.covers(path))?.isException === false;
  }

  /** Returns whether the path and all of its descendants are ignored. Returns false if a `!` rule could match a descendant. */
  ignoresAll(path: string): boolean {
    const mayReachBelow = (text: string): boolean => /[*?[\\]/.test(text) || text.startsWith(`${path}/`);
    return (
      this.ignores(path) && !this.#rules.some(({ text, isException }) => isException && mayReachBelow(text))
    );
  }

  /** Deletes the ignored files from a build's copy of the source. Returns whether the directory still has entries. */
  async prune(root: string, directory = ""): Promise<boolean> {
    if (this.#rules.length === 0) return true;
    let hasEntries = false;
    for (const entry of await readdir(join(root, directory), { withFileTypes: true })) {
      const path = posix.join(directory, entry.name);
      const keepsChildren = entry.isDirectory() && !this.ignoresAll(path) && (await this.prune(root, path));
      if (keepsChildren || !this.ignores(path)) hasEntries = true;
      else await rm(join(root, path), { recursive: true, force: true });
    }
    return hasEntries;
  }
}
