import { existsSync } from "node:fs";
import { join, posix } from "node:path";

import { detectFailed } from "../app-files/manifest.ts";
import { IgnoreRules } from "./ignore-rules.ts";

/** Files without which Node does not start: "--env-file=.env", and "node dist/main.js". Many other programs do without theirs. */
const NEEDED_FILES = [/--env-file=([\w./-]+)/g, /\bnode (?:-\S+ )*([\w./-]+\.[cm]?[jt]s)(?=\s|$)/g];

/**
 * Explains a start that cannot work: its command line names a file that is not there, because a `.gitignore` has kept it out of the
 * upload.
 *
 * @throws TerminalError "build_detect_failed" with the ways out.
 */
export function explainMissingFiles(root: string, folder: string, command: string): void {
  const rules = new IgnoreRules(root, []);
  const missing = NEEDED_FILES.flatMap((pattern) => [...command.matchAll(pattern)])
    .map(([, path = ""]) => path)
    .find((path) => !existsSync(join(root, folder, path)) && isIgnored(rules, posix.join(folder, path)));
  if (missing === undefined) return;
  const variables = command.includes(`--env-file=${missing}`)
    ? "set its variables for the environment and leave out --env-file, or "
    : "";
  throw detectFailed(
    `"${command}" needs ${missing}, which is not uploaded because .gitignore lists it. Let the build make it, or ${variables}add ` +
      `"!${missing}" to .slipwayignore.`,
  );
}

/** A file is also ignored with one of its folders. */
function isIgnored(rules: IgnoreRules, path: string): boolean {
  if (path.startsWith("..")) return false;
  const parts = path.split("/");
  return parts.some((_, index) =>
    rules.ignores(parts.slice(0, index + 1).join("/"), index < parts.length - 1),
  );
}
