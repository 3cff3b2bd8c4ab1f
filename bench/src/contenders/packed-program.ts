/** Provides the `holdfast` command as users install it. In a checkout, each start first compares every source with the build. */
import { cpSync, mkdtempSync, rmSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

import { atExit } from "@holdfast/testkit";

import { isCurrentBuild } from "../../../packages/cli/bin/current-build.mjs";

const ROOT = fileURLToPath(new URL("../../..", import.meta.url));
const LAUNCHER = "packages/cli/bin/holdfast.mjs";

let root: string | undefined;

/** Returns the launcher's path. The benchmark builds first. Its tests do not, so they may run the checkout's sources. */
export function packedProgram(): string {
  root ??= isCurrentBuild(join(ROOT, "dist"), ROOT) ? copyPackage() : ROOT;
  return join(root, LAUNCHER);
}

/** Copies the package's files that a server reads. The copy is inside the checkout, where Node finds its dependencies. */
function copyPackage(): string {
  const copy = mkdtempSync(join(ROOT, "dist/packed-"));
  atExit(() => rmSync(copy, { recursive: true, force: true }));
  for (const path of ["package.json", "dist/node", LAUNCHER])
    cpSync(join(ROOT, path), join(copy, path), { recursive: true });
  return copy;
}
