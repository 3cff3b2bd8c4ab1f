/** Text files of an application, as Slipway reads them and as the tools of a build get them. */

import { globSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";

import { TerminalError } from "@holdfast/sdk";

import { decodeText, plainLines, zeroBytesFault } from "../model/user-text.ts";

/** Package managers, compilers and Node read these themselves, and most of them know nothing but plain UTF-8. */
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
 * Undefined if there is no such file.
 *
 * @throws TerminalError "build_detect_failed" if it is too large, or if lines of it would be misread.
 */
export function readText(path: string): string | undefined {
  const text = decodeFile(path);
  const fault = zeroBytesFault(text ?? "");
  if (fault === undefined) return text;
  throw new TerminalError(`${basename(path)}: line ${fault}`, { code: "build_detect_failed", status: 422 });
}

/** For a file whose lines count one by one. Those that would be misread are made empty, and `onPassedOver` gets a sentence about the first. */
export function readLines(path: string, onPassedOver: (warning: string) => void): readonly string[] {
  const text = decodeFile(path);
  const fault = zeroBytesFault(text ?? "");
  if (fault !== undefined) onPassedOver(`${basename(path)}: line ${fault} Such lines are passed over.`);
  return text?.split("\n").map((line) => (line.includes("\0") ? "" : line)) ?? [];
}

/** For a file in which only some words of ASCII are looked for, and which is never refused. Empty if it is missing or too large. */
export function skimText(path: string): string {
  return isTooLarge(path) ? "" : (decodeFile(path)?.replaceAll("\0", "") ?? "");
}

function decodeFile(path: string): string | undefined {
  if (!isTooLarge(path)) return isFile(path) ? plainLines(decodeText(readFileSync(path)).text) : undefined;
  throw new TerminalError(`${basename(path)} is larger than the limit of ${megabytesMaxOf(path)} MB.`, {
    code: "build_detect_failed",
    status: 422,
  });
}

function isTooLarge(path: string): boolean {
  return isFile(path) && statSync(path).size > megabytesMaxOf(path) * 1024 * 1024;
}

function megabytesMaxOf(path: string): number {
  return LOCK_FILE.test(path) ? LOCK_FILE_MB_MAX : TEXT_MB_MAX;
}

/** Writes the files that tools would misread again as plain UTF-8, in a build's own copy of the source. Returns their names. */
export function recodeForTools(directory: string): readonly string[] {
  const recoded: string[] = [];
  for (const name of globSync(READ_BY_TOOLS, { cwd: directory })) {
    const path = join(directory, name);
    const text = isTooLarge(path) ? undefined : decodeFile(path);
    // Its tool may get along with what cannot be read here.
    if (text === undefined || text.includes("\0")) continue;
    // Every tool takes the line ends of Windows.
    if (text === readFileSync(path, "utf8").replaceAll(/(?<!\r)\r\n/g, "\n")) continue;
    const { mode } = statSync(path);
    rmSync(path); // It may be read-only.
    writeFileSync(path, text, { mode });
    recoded.push(name);
  }
  return recoded;
}

/** A `.env` may be Python's virtual environment, and a path may lead through a file. */
function isFile(path: string): boolean {
  try {
    return statSync(path).isFile();
  } catch {
    return false;
  }
}
