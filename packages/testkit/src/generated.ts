/**
 * Checks files that are generated from the code and committed. Their tests compare them with the code, and running a test
 * with `UPDATE=1` rewrites them.
 */
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";

import { withSection } from "./document-section.ts";

const ROOT = new URL("../../../", import.meta.url);

/** True if generated files should be rewritten. This one switch applies to all of them. */
export const IS_UPDATING = process.env["UPDATE"] === "1";

/**
 * Asserts that a file contains the generated `text`. `path` is relative to the repository root. With `section`, only the
 * text between that section's markers is compared.
 */
export function assertGenerated(path: string, text: string, section?: string): void {
  const file = new URL(path, ROOT);
  const found = readFileSync(file, "utf8");
  const expected = section === undefined ? text : withSection(found, section, text);
  if (found === expected) return;
  if (IS_UPDATING) return writeFileSync(file, expected);

  const [foundLines, wantedLines] = [found.split("\n"), expected.split("\n")];
  let line = 0;
  while (foundLines[line] === wantedLines[line]) line++;
  assert.fail(
    `${path}:${line + 1} is out of date. Run this test with UPDATE=1 set, and commit the file.\n` +
      `  found:    ${foundLines[line] ?? "(end of file)"}\n  expected: ${wantedLines[line] ?? "(end of file)"}`,
  );
}
