import { existsSync } from "node:fs";
import { join, posix } from "node:path";

import { detectionError } from "../app-files/package-json.ts";
import { IgnoreRules } from "./ignore-rules.ts";

/**
 * Matches command-line references to files that Node cannot start without, as in "--env-file=.env" and "node dist/main.js".
 * Only Node is checked, because many other programs tolerate missing files.
 */
const NEEDED_FILES = [/--env-file=([\w./-]+)/g, /\bnode (?:-\S+ )*([\w./-]+\.[cm]?[jt]s)(?=\s|$)/g];

/**
 * Rejects a start command that references a file that is missing because `.gitignore` excluded it from the upload.
 *
 * @throws TerminalError "build_detect_failed" with suggested fixes.
 */
export function explainMissingFiles(root: string, folder: string, command: string): void {
  const rules = new IgnoreRules(root, []);
  const missing = NEEDED_FILES.flatMap((pattern) => [...command.matchAll(pattern)])
    .map(([, path = ""]) => path)
    .find(
      (path) =>
        !posix.isAbsolute(path) &&
        !existsSync(join(root, folder, path)) &&
        isIgnored(rules, posix.join(folder, path)),
    );
  if (missing === undefined) return;
  const variables = command.includes(`--env-file=${missing}`)
    ? "set its variables with env set and remove --env-file, or "
    : "";
  throw detectionError(
    `"${command}" needs ${missing}, which is not uploaded because .gitignore lists it. Generate the file during the build, or ${variables}add ` +
      `"!${missing}" to .slipwayignore.`,
  );
}

/** Returns whether the file or one of its parent directories is ignored. */
function isIgnored(rules: IgnoreRules, path: string): boolean {
  if (path.startsWith("..")) return false;
  const parts = path.split("/");
  return parts.some((_, index) =>
    rules.ignores(parts.slice(0, index + 1).join("/"), index < parts.length - 1),
  );
}
