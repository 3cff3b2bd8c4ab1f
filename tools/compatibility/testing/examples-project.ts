/**
 * Builds a project with the unchanged examples of an earlier release and their tests. It has none of that release's product
 * code: each product module that they import forwards to the installed tarball.
 */
import assert from "node:assert/strict";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";

import { packedTarball, runBuild } from "@holdfast/testkit";

import { INSTALLED_NAMES } from "../../package/entry-points.mjs";
import { extractRelease } from "./releases.ts";

const EMBEDDED = "packages/server/src/hosts/embedded";
const EXTRACTED = [
  "examples",
  // Tests take SQL and shell commands from the guides.
  "docs/*.md",
  "package-lock.json",
  "tsconfig.base.json",
  "packages/testkit",
  "packages/ui/src/testing/browser.ts",
  // The harnesses and contracts of the transaction tests. Their directory differs between releases.
  "packages/server/src/*/testing/*",
  "packages/server/src/*.contract.ts",
];
/** The examples use these dependencies of other workspaces. The release's lock file determines the versions. */
const TOOLS = ["@types/node", "@types/pg", "playwright-core", "typescript"];

const CLI = 'import "../../../node_modules/.bin/holdfast";';
/** Replacements for the modules that the release's tests use by path. */
const REPLACEMENTS = {
  "packages/cli/bin/holdfast.mjs": CLI,
  "packages/cli/src/main.ts": CLI,
  [`${EMBEDDED}/holdfast.ts`]: 'export * from "holdfast/server";',
  [`${EMBEDDED}/test-engine.ts`]: 'export * from "holdfast/testing";',
  [`${EMBEDDED}/testing/semantics-harness.ts`]:
    'export const statusOf = ({ engine }, id) => engine.tables.invocations.get(id)?.status ?? "gone";',
};

export async function createExamplesProject(commit: string, directory: string): Promise<void> {
  await extractRelease(commit, directory, EXTRACTED);
  const write = (path: string, text: string): void => {
    mkdirSync(dirname(join(directory, path)), { recursive: true });
    writeFileSync(join(directory, path), text);
  };
  for (const [path, text] of Object.entries(REPLACEMENTS)) write(path, text);

  const { version } = JSON.parse(readFileSync(join(directory, "examples/package.json"), "utf8"));
  for (const [specifier, installed] of INSTALLED_NAMES) {
    const [, workspace, subpath = "index"] = specifier.split("/");
    const exports = { ".": "./index.ts", "./*": "./*.ts" };
    write(
      `packages/${workspace}/package.json`,
      JSON.stringify({ name: `@holdfast/${workspace}`, version, type: "module", exports }),
    );
    write(`packages/${workspace}/${subpath}.ts`, `export * from "${installed}";`);
  }

  const dependencies = {
    holdfast: `file:${await packedTarball()}`,
    ...Object.fromEntries(TOOLS.map((name) => [name, "*"])),
  };
  write(
    "package.json",
    JSON.stringify({ type: "module", workspaces: ["examples", "packages/*"], dependencies }),
  );
  const args = ["install", "--ignore-scripts", "--prefer-offline", "--no-audit", "--no-fund"];
  const { status, stderr } = runBuild("npm", args, { cwd: directory });
  assert.equal(status, 0, stderr);
}
