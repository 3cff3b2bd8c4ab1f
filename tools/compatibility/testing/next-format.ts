/** Provides a program whose data format is newer than that of the latest release. */
import assert from "node:assert/strict";
import { cpSync, mkdirSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";

import { ROOT } from "../../source-files.ts";

/** The format of release 0.6.0. */
export const RELEASED_FORMAT = 10;
export const NEXT_FORMAT: number = RELEASED_FORMAT + 1;

/**
 * Copies the current sources to `directory`, where they get the next format unless they have a new one already. In the copy, retiring
 * a service stands for a request that needs that format.
 */
export function writeNextFormatCheckout(directory: string): void {
  const copy = (path: string): void =>
    cpSync(join(ROOT, path), join(directory, path), {
      recursive: true,
      verbatimSymlinks: true,
      filter: (source) => !source.endsWith(".test.ts"),
    });
  mkdirSync(join(directory, "node_modules"), { recursive: true });
  for (const path of ["package.json", "packages", "node_modules/@holdfast"]) copy(path);
  for (const name of readdirSync(join(ROOT, "node_modules")))
    if (name !== "@holdfast")
      symlinkSync(join(ROOT, "node_modules", name), join(directory, "node_modules", name));
  const replace = (path: string, pattern: RegExp, replacement: string): void => {
    const text = readFileSync(join(directory, path), "utf8");
    assert.match(text, pattern);
    writeFileSync(join(directory, path), text.replace(pattern, replacement));
  };
  const versions = "packages/engine/src/versions.ts";
  replace(versions, /STORE_VERSION = \d+/, `STORE_VERSION = ${NEXT_FORMAT}`);
  replace(versions, /BEHAVIORS = \{/, `$& nextFormat: editionOfFormat(${NEXT_FORMAT}),`);
  replace("packages/server/src/admin/operations/deployments/retirement.ts", /"routingFacts"/, '"nextFormat"');
}
