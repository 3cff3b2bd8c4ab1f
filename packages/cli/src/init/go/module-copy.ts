/**
 * Creates and updates a project's copy of the Go module. A file in the copy records the checksums of what was written, which
 * distinguishes local edits from the files of another release.
 */
import { createHash } from "node:crypto";
import { existsSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { join, relative, sep } from "node:path";

import { CliError } from "../../cli-error.ts";
import { ExitCode } from "../../exit-code.ts";
import { readFileIfExists, TEMPORARY_SUFFIX, replaceProjectFile } from "../project-directory.ts";
import type { FileContents } from "./checkout-sources.ts";
import { goModuleConflict } from "./go-mod.ts";

/** Has the format of `sha256sum`. */
const CHECKSUMS_FILE = "holdfast.sum";

export type ModuleCopyResult = {
  readonly status: "created" | "updated" | "current";
  /** The edited files that were replaced or deleted. */
  readonly discarded: readonly string[];
};

/**
 * Changes nothing if it throws a conflict. Files that the user has added are kept. Each file is replaced atomically and the
 * checksums are written last, so after a crash every file matches either its recorded checksum or `files`.
 */
export function syncModuleCopy(directory: string, files: FileContents, force: boolean): ModuleCopyResult {
  const desired = new Map(Object.entries(files).map(([path, text]) => [path, checksum(text)]));
  const recorded = readChecksums(directory);
  const actual = checksumsOfFiles(directory);
  const different = [...actual].filter(([path, sum]) => sum !== desired.get(path)).map(([path]) => path);
  if (recorded === undefined && different.length > 0) {
    throw goModuleConflict(
      `${directory} contains files that holdfast init did not write`,
      "Move that directory, or name a new one in the replace directive of go.mod.",
    );
  }
  const outdated = different.filter((path) => desired.has(path) || recorded?.has(path) === true);
  const edited = outdated.filter((path) => actual.get(path) !== recorded?.get(path));
  if (edited.length > 0 && !force) {
    throw new CliError("go-module-edited", `${directory} has local edits in ${edited.join(", ")}`, {
      exitCode: ExitCode.conflict,
      hint: "Nothing was changed. Save the edits that you need, then run the command again with --force to discard them.",
    });
  }

  const obsolete = outdated.filter((path) => !desired.has(path));
  const changed = Object.entries(files).filter(([path]) => actual.get(path) !== desired.get(path));
  for (const path of obsolete) rmSync(join(directory, path));
  for (const [path, text] of changed) replaceProjectFile(join(directory, path), text);
  const checksums = Array.from(desired, ([path, sum]) => `${sum}  ${path}\n`).join("");
  const checksumsFile = join(directory, CHECKSUMS_FILE);
  if (readFileIfExists(checksumsFile)?.replaceAll("\r\n", "\n") !== checksums)
    replaceProjectFile(checksumsFile, checksums);
  if (recorded === undefined) return { status: "created", discarded: [] };
  return { status: obsolete.length + changed.length > 0 ? "updated" : "current", discarded: edited };
}

export function isModuleCopy(directory: string): boolean {
  return existsSync(join(directory, CHECKSUMS_FILE));
}

/** Ignores the style of line endings, because Git may convert them. */
function checksum(text: string): string {
  return createHash("sha256").update(text.replaceAll("\r\n", "\n")).digest("hex");
}

function readChecksums(directory: string): ReadonlyMap<string, string> | undefined {
  const lines = readFileIfExists(join(directory, CHECKSUMS_FILE))?.matchAll(/^([\da-f]{64}) {2}(.+)$/gm);
  return lines && new Map(Array.from(lines, ([, sum = "", path = ""]) => [path, sum]));
}

function checksumsOfFiles(directory: string): ReadonlyMap<string, string> {
  const entries = existsSync(directory)
    ? readdirSync(directory, { recursive: true, withFileTypes: true })
    : [];
  const files = entries
    .filter(
      (entry) => entry.isFile() && !entry.name.endsWith(TEMPORARY_SUFFIX) && !entry.name.startsWith("."),
    )
    .map(({ parentPath, name }) => join(parentPath, name))
    .toSorted();
  return new Map(
    files.map((file) => [
      relative(directory, file).replaceAll(sep, "/"),
      checksum(readFileSync(file, "utf8")),
    ]),
  );
}
