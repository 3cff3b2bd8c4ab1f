import { readFileSync, writeFileSync } from "node:fs";

/** Edits a file, and fails if its text has changed so that the edit no longer applies. */
export function replaceOnce(file: string, placeholder: string, value: string): void {
  const parts = readFileSync(file, "utf8").split(placeholder);
  if (parts.length !== 2) throw new Error(`${file} must contain ${JSON.stringify(placeholder)} exactly once`);
  writeFileSync(file, parts.join(value));
}
