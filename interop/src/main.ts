/**
 * The entry point of `npm run test:interop`. Builds the programs whose toolchains are installed, and runs all tests of this
 * workspace with every kill. `-- --write` writes the results to docs/reference/restate-sdks.md. `-- --from FILE`, which can be
 * repeated, runs nothing and writes the results of earlier partial runs (`npm run test:long -- --only interop/src/go/
 * --results FILE`).
 */
import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";

import { TemporaryDirectory, writeSection } from "@holdfast/testkit";

import { compatibilityTable, type FinishedTest } from "./table.ts";

const TESTS = fileURLToPath(new URL("../../tools/test/main.ts", import.meta.url));
const DOCUMENT = fileURLToPath(new URL("../../docs/reference/restate-sdks.md", import.meta.url));

const { values } = parseArgs({
  options: {
    write: { type: "boolean", default: false },
    from: { type: "string", multiple: true, default: [] },
  },
});

if (values.from.length > 0) writeTable(values.from);
else runEverything();

function writeTable(files: readonly string[]): void {
  const lines = files.flatMap((file) => readFileSync(file, "utf8").split("\n").filter(Boolean));
  const finished = lines.map((line) => JSON.parse(line) as FinishedTest);
  writeSection("compatibility", compatibilityTable(finished, new Date()), DOCUMENT);
}

function runEverything(): void {
  using directory = new TemporaryDirectory();
  const results = directory.file("results.jsonl");
  const phases = ["build", "unit", "process", "long"].flatMap((phase) => ["--phase", phase]);
  const tests = spawnSync(process.execPath, [TESTS, "--only", "interop/", "--results", results, ...phases], {
    stdio: "inherit",
    env: { ...process.env, INTEROP_EVERY_KILL: "1" },
  });
  if (tests.status !== 0) process.exitCode = 1;
  if (values.write) writeTable([results]);
}
