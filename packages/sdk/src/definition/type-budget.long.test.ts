/**
 * Measures the type-checking cost of the reference program. Slow library types slow down every editor that opens a handler,
 * so this cost has a budget.
 */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { fileURLToPath } from "node:url";

import { TemporaryDirectory } from "@holdfast/testkit";

const ROOT = fileURLToPath(new URL("../../../../", import.meta.url));
const PROGRAM = join(ROOT, "examples/src/deploy-approval.ts");
const INSTANTIATIONS_MAX = 3_000;
const TIMEOUT_MS = 300_000;

/** A program with the same imports and no other code. It measures the baseline cost of checking the SDK's own sources. */
const IMPORTS_ONLY = `
export { handler, service, TerminalError, workflow } from "@holdfast/sdk/v1";
export { z } from "zod";
`;

/** A program with a recursive type. */
const JSON_STEP = `
import { service } from "@holdfast/sdk/v1";
type Json = string | number | boolean | null | Json[] | { [key: string]: Json };
declare function load(): Promise<Json>;
export const settings = service("settings", { read: async (ctx) => ctx.run("load", () => load()) });
`;
const JSON_INSTANTIATIONS_MAX = 500;

test(`the reference program costs fewer than ${INSTANTIATIONS_MAX} type instantiations and needs no type argument`, () => {
  const folder = new TemporaryDirectory().path;
  symlinkSync(join(ROOT, "node_modules"), join(folder, "node_modules"), "junction");
  const importsOnly = join(folder, "imports-only.ts");
  writeFileSync(join(folder, "package.json"), `{"type":"module"}`);
  writeFileSync(importsOnly, IMPORTS_ONLY);
  const jsonStep = join(folder, "json-step.ts");
  writeFileSync(jsonStep, JSON_STEP);
  const baseline = instantiations(folder, importsOnly);
  const cost = instantiations(folder, PROGRAM) - baseline;
  assert.ok(cost > 0, `a cost of ${cost} was not measured`);
  assert.ok(cost < INSTANTIATIONS_MAX, `it costs ${cost}`);
  const jsonCost = instantiations(folder, jsonStep) - baseline;
  assert.ok(jsonCost < JSON_INSTANTIATIONS_MAX, `a step that returns JSON costs ${jsonCost}`);

  const calls = /\b(?:service|object|workflow|handler|shared|ctx\.\w+)\s*</;
  assert.doesNotMatch(readFileSync(PROGRAM, "utf8"), calls);
});

function instantiations(folder: string, file: string): number {
  const config = join(folder, "tsconfig.json");
  const options = {
    lib: ["es2024", "esnext.disposable", "dom", "dom.iterable", "dom.asynciterable"],
    types: ["node"],
  };
  const typeRoots = [join(ROOT, "node_modules/@types")];
  writeFileSync(
    config,
    JSON.stringify({
      extends: join(ROOT, "tsconfig.base.json"),
      compilerOptions: { ...options, typeRoots },
      files: [file],
    }),
  );
  const compiler = join(ROOT, "node_modules/typescript/bin/tsc");
  // Each checker instantiates the SDK's types again, so with several, the count depends on how they divide the files.
  const args = [
    compiler,
    "--project",
    config,
    "--checkers",
    "1",
    "--extendedDiagnostics",
    "--pretty",
    "false",
  ];
  const { status, stdout } = spawnSync(process.execPath, args, { encoding: "utf8", timeout: TIMEOUT_MS });
  assert.equal(status, 0, stdout);
  return Number(/^Instantiations:\s+(\d+)/m.exec(stdout)?.[1]);
}
