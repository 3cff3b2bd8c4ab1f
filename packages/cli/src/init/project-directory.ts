/** Reads and writes the files of a user's project. */
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  writeFileSync,
  type Dirent,
} from "node:fs";
import { dirname, join } from "node:path";

import { CliError } from "../cli-error.ts";
import { ExitCode } from "../exit-code.ts";

const GENERATED = /^(\.|(node_modules|dist|build|out|coverage)$)/;
const DEPTH_MAX = 6;
export const TEMPORARY_SUFFIX = ".holdfast-tmp";

export function readFileIfExists(file: string): string | undefined {
  return existsSync(file) ? readFileSync(file, "utf8") : undefined;
}

/** Returns the directory and its ancestors, nearest first, up to the root of its Git repository. */
export function ancestorDirectories(directory: string): readonly string[] {
  const isTop = dirname(directory) === directory || existsSync(join(directory, ".git"));
  return isTop ? [directory] : [directory, ...ancestorDirectories(dirname(directory))];
}

/** Lists a package's JavaScript and TypeScript files as relative paths with "/". Omits nested packages and build output. */
export function listSources(directory: string, depth = 0): readonly string[] {
  const entries = listEntries(directory);
  if (depth > DEPTH_MAX || (depth > 0 && entries.some(({ name }) => name === "package.json"))) return [];
  return entries.flatMap((entry) => {
    const { name } = entry;
    if (GENERATED.test(name)) return [];
    if (entry.isDirectory())
      return listSources(join(directory, name), depth + 1).map((path) => `${name}/${path}`);
    return entry.isFile() && /\.[cm]?[jt]sx?$/.test(name) ? [name] : [];
  });
}

export function listEntries(directory: string): readonly Dirent[] {
  try {
    return readdirSync(directory, { withFileTypes: true });
  } catch {
    return []; // The directory does not exist yet, or belongs to another user, as a database volume does.
  }
}

/** Returns the text to append to a .gitignore file so that it contains the lines. */
export function missingLines(text: string, lines: readonly string[]): string {
  const known = new Set(text.split("\n").map((line) => line.trim().replaceAll(/^\/|\/$/g, "")));
  const missing = lines.filter((line) => !known.has(line.replace(/\/$/, "")));
  const newline = text.includes("\r\n") ? "\r\n" : "\n";
  const separator = text === "" || text.endsWith("\n") ? "" : newline;
  return missing.length === 0 ? "" : separator + missing.join(newline) + newline;
}

export function writeProjectFile(
  file: string,
  contents: string | Buffer,
  options: { readonly flag?: "a" } = {},
): void {
  writing(file, () => writeFileSync(file, contents, options));
}

/** Writes a file atomically. A replaced file loses its mode and links, so use this only for files that `init` owns. */
export function replaceProjectFile(file: string, contents: string): void {
  writing(file, () => {
    writeFileSync(file + TEMPORARY_SUFFIX, contents);
    renameSync(file + TEMPORARY_SUFFIX, file);
  });
}

function writing(file: string, write: () => void): void {
  try {
    mkdirSync(dirname(file), { recursive: true });
    write();
  } catch (error) {
    throw new CliError("project-not-written", `Cannot write ${file}: ${(error as Error).message}`, {
      exitCode: ExitCode.failed,
      hint: "Specify a writable directory: holdfast init my-app",
      cause: error,
    });
  }
}
