// `released/KIND.txt` lists the public names of all releases, one per line. Never remove a line.

import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";

export function assertReleasedNamesExist(kind: string, current: readonly string[]): void {
  const existing = new Set(current);
  const missing = readReleasedNames(kind).filter((name) => !existing.has(name));
  assert.ok(
    missing.length === 0,
    `These released names no longer exist. Restore them, or keep them as deprecated aliases:\n${missing.join("\n")}`,
  );
}

/** Returns the number of names that were new. */
export function addReleasedNames(kind: string, current: readonly string[]): number {
  const released = readReleasedNames(kind);
  const all = [...new Set([...released, ...current])].toSorted();
  writeFileSync(listPath(kind), `${all.join("\n")}\n`);
  return all.length - released.length;
}

function readReleasedNames(kind: string): string[] {
  return readFileSync(listPath(kind), "utf8").match(/.+/g) ?? [];
}

function listPath(kind: string): string {
  return join(import.meta.dirname, "released", `${kind}.txt`);
}
