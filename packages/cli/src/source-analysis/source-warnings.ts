/** Runs all checks of the source, and formats their findings. */
import { relative, resolve } from "node:path";

import type { Node } from "typescript";

import { HandlerContexts } from "./contexts.ts";
import { findIgnoredResults } from "./ignored-results.ts";
import { SourceProject } from "./project.ts";
import { findStepAssignments } from "./step-assignments.ts";
import { ts } from "./syntax.ts";

const EXTENSIONS = [".ts", ".mts", ".cts", ".tsx", ".js", ".mjs", ".cjs", ".jsx"];
/** The compiler also skips node_modules, and names that start with a dot. */
const EXCLUDED = ["**/dist", "build", "out", "coverage", "**/__tests__", "**/*.test.*", "**/*.spec.*"];
const IGNORE_HINT = "If this is intended, add the comment // holdfast-ignore.";

/** Checks files, directories and what they import. Each warning starts with a location that is relative to `directory`. */
export function findSourceWarnings(paths: readonly string[], directory: string): string[] {
  const files = paths.flatMap((path) => (ts.sys.directoryExists(path) ? listCandidates(path) : [path]));
  const project = new SourceProject(files);
  const contexts = new HandlerContexts(project);
  const warnings = [...findStepAssignments(project, contexts), ...findIgnoredResults(project, contexts)]
    .filter(({ node }) => !isIgnored(node))
    .map(
      ({ node, message }) =>
        `${relative(directory, node.getSourceFile().fileName)}:${lineIndex(node) + 1}: ${message} ${IGNORE_HINT}`,
    );
  return [...new Set(warnings)].toSorted(new Intl.Collator("en", { numeric: true }).compare);
}

/** Returns the files that might define handlers, so that the rest of a large application is not parsed. */
function listCandidates(directory: string): string[] {
  return ts.sys
    .readDirectory(directory, EXTENSIONS, EXCLUDED, ["**/*"])
    .map((file) => resolve(file))
    .filter((file) => /holdfast|(?<![.\w])(service|object|workflow)\(/.test(ts.sys.readFile(file) ?? ""));
}

function lineIndex(node: Node): number {
  return node.getSourceFile().getLineAndCharacterOfPosition(node.getStart()).line;
}

/** The comment applies to its own line or, if it starts a line, to the next one. */
function isIgnored(node: Node): boolean {
  const lines = node.getSourceFile().text.split(/\r\n|[\n\r\u2028\u2029]/);
  const index = lineIndex(node);
  return (
    /\/[/*]\s*holdfast-ignore\b/.test(lines[index] ?? "") ||
    /^\s*\/[/*]\s*holdfast-ignore\b/.test(lines[index - 1] ?? "")
  );
}
