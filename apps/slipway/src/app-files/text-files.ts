/** Decodes an application's text files for Slipway, and re-encodes them for build tools. */

import { globSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";

import { TerminalError } from "@holdfast/sdk/v1";

import { decodeText, normalizeNewlines, nulBytesError } from "../model/text-decoding.ts";

/** Files that package managers, compilers and Node read directly. Most of these tools support only plain UTF-8. */
const READ_BY_TOOLS = [
  "{package.json,package-lock.json,pnpm-workspace.yaml,.npmrc,.env}",
  "{requirements*.txt,requirements/*.txt,constraints.txt,pyproject.toml,.python-version}",
  "go.mod",
];

/** These files are decoded and parsed synchronously, so their size is limited. */
const TEXT_MB_MAX = 8;
const LOCK_FILE_MB_MAX = 64;
const LOCK_FILE = /(^|[/\\])(package-lock\.json|pnpm-lock\.yaml|yarn\.lock)$/;

/**
 * Reads a text file. Returns undefined if it does not exist.
 *
 * @throws TerminalError "build_detect_failed" if the file is too large or has lines that cannot be decoded reliably.
 */
export function readAppTextFile(path: string): string | undefined {
  const text = decodeFile(path);
  const fault = nulBytesError(text ?? "");
  if (fault === undefined) return text;
  throw new TerminalError(`${basename(path)}: line ${fault}`, { code: "build_detect_failed", status: 422 });
}

/**
 * Reads a file in which each line can be interpreted on its own. Replaces lines that cannot be decoded reliably with empty
 * lines, and reports the first such line to `onPassedOver`.
 */
export function readAppFileLines(path: string, onPassedOver: (warning: string) => void): readonly string[] {
  const text = decodeFile(path);
  const fault = nulBytesError(text ?? "");
  if (fault !== undefined) onPassedOver(`${basename(path)}: line ${fault} The affected lines are ignored.`);
  return text?.split("\n").map((line) => (line.includes("\0") ? "" : line)) ?? [];
}

/**
 * Reads a file for an ASCII keyword search, so decoding problems are ignored. Returns "" if the file is missing or too
 * large.
 */
export function readTextLossy(path: string): string {
  return isTooLarge(path) ? "" : (decodeFile(path)?.replaceAll("\0", "") ?? "");
}

function decodeFile(path: string): string | undefined {
  if (!isTooLarge(path))
    return isFile(path) ? normalizeNewlines(decodeText(readFileSync(path)).text) : undefined;
  throw new TerminalError(`${basename(path)} is larger than the limit of ${maxMegabytes(path)} MB.`, {
    code: "build_detect_failed",
    status: 422,
  });
}

function isTooLarge(path: string): boolean {
  return isFile(path) && statSync(path).size > maxMegabytes(path) * 1024 * 1024;
}

function maxMegabytes(path: string): number {
  return LOCK_FILE.test(path) ? LOCK_FILE_MB_MAX : TEXT_MB_MAX;
}

/**
 * Converts to plain UTF-8 the files that build tools would otherwise misread. `directory` is the build's own copy of the
 * source. Returns the names of the converted files.
 */
export function convertFilesToUtf8(directory: string): readonly string[] {
  const recoded: string[] = [];
  for (const name of globSync(READ_BY_TOOLS, { cwd: directory })) {
    const path = join(directory, name);
    const text = isTooLarge(path) ? undefined : decodeFile(path);
    // Leave a file unchanged if Slipway cannot decode it. The tool that uses the file may still be able to read it.
    if (text === undefined || text.includes("\0")) continue;
    // All tools accept Windows line endings.
    if (text === readFileSync(path, "utf8").replaceAll(/(?<!\r)\r\n/g, "\n")) continue;
    const { mode } = statSync(path);
    rmSync(path); // The file may be read-only.
    writeFileSync(path, text, { mode });
    recoded.push(name);
  }
  return recoded;
}

/**
 * Returns whether the path is a regular file. For example, `.env` may be a directory that holds a Python virtual
 * environment. Also returns false if a parent component of the path is not a directory.
 */
export function isFile(path: string): boolean {
  try {
    return statSync(path).isFile();
  } catch {
    return false;
  }
}
