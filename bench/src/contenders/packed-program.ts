/** Provides the `holdfast` command as users install it. In a checkout, each start first compares every source with the build. */
import { execFileSync } from "node:child_process";
import { cpSync, mkdtempSync, rmSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

import { atExit } from "@holdfast/testkit";

const ROOT = fileURLToPath(new URL("../../..", import.meta.url));
const LAUNCHER = "packages/cli/bin/holdfast.mjs";

let root = ROOT;

/** Returns the launcher's path. It is the checkout's until `usePackedProgram` is called, because tests do not build. */
export function holdfastLauncher(): string {
  return join(root, LAUNCHER);
}

/** Compiles a checkout into its `dist` directory. */
export function buildCheckout(checkout: string = ROOT): void {
  const script = join(checkout, "tools/package/library.mjs");
  execFileSync(process.execPath, [script], { stdio: ["ignore", "ignore", "inherit"] });
}

/** Call after a build. Copies the files that a server reads to a directory inside the checkout, where Node finds its dependencies. */
export function usePackedProgram(): void {
  const copy = mkdtempSync(join(ROOT, "dist/packed-"));
  atExit(() => rmSync(copy, { recursive: true, force: true }));
  for (const path of ["package.json", "dist/node", LAUNCHER])
    cpSync(join(ROOT, path), join(copy, path), { recursive: true });
  root = copy;
}
