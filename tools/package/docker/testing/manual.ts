import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";

import { ROOT } from "../../../source-files.ts";

/** Returns the first code block of a page in docs/ that contains `text`. */
export function manualBlock(page: string, text: string): string {
  const blocks = readFileSync(join(ROOT, `docs/${page}.md`), "utf8").matchAll(/^```\w+\n([^]*?)^```/gm);
  const block = blocks.map(([, code]) => code).find((code) => code.includes(text));
  assert.ok(block !== undefined, `docs/${page}.md has no code block with "${text}"`);
  return block;
}

/** Returns the first line of a code block that contains `text`. */
export function manualLine(page: string, text: string): string {
  return manualBlock(page, text)
    .split("\n")
    .find((line) => line.includes(text));
}
