/** Files that are made from the code and committed. Their tests compare them, and `UPDATE=1` in front of a test writes them. */
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";

import { withSection } from "./document-section.ts";

const ROOT = new URL("../../../", import.meta.url);

/** The one switch for all such files. */
export const IS_UPDATING = process.env["UPDATE"] === "1";

/** `path` is relative to the repository's root. With `section`, the text is what stands between the marks of that name. */
export function assertGenerated(path: string, text: string, section?: string): void {
  const file = new URL(path, ROOT);
  const found = readFileSync(file, "utf8");
  const wanted = section === undefined ? text : withSection(found, section, text);
  if (found === wanted) return;
  if (IS_UPDATING) return writeFileSync(file, wanted);

  const [foundLines, wantedLines] = [found.split("\n"), wanted.split("\n")];
  let line = 0;
  while (foundLines[line] === wantedLines[line]) line++;
  assert.fail(
    `${path}:${line + 1} is not what the code says. Run this test with UPDATE=1 in front, and commit the file.\n` +
      `  the file: ${foundLines[line] ?? "ends"}\n  the code: ${wantedLines[line] ?? "ends"}`,
  );
}
