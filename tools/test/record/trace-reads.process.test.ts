import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";

import { runProgram, temporaryDirectory } from "@holdfast/testkit";

import { ROOT } from "../../source-files.ts";
import { runTestProcess } from "../test-process.ts";

const PROGRAM = `
  import fs, { readFileSync } from "node:fs";
  import { readFile } from "node:fs/promises";
  import { pathToFileURL } from "node:url";
  const copies = process.env.HOLDFAST_TEST_LOG_DIRECTORY;
  readFileSync("README.md", "utf8");
  readFileSync("README.md");
  await readFile(pathToFileURL("CHANGELOG.md"));
  await fs.createReadStream(process.cwd() + "/tools/../SECURITY.md").toArray();
  fs.writeFileSync(copies + "/page.md", "");
  // None of these is a separate file of the repository.
  readFileSync("package.json");
  readFileSync(copies + "/page.md");
  readFileSync("node_modules/zod/README.md");
  fs.readdirSync(copies);
  fs.existsSync("package.json");
  readFileSync("CONTRIBUTING.md");
  fs.globSync("docs/*.md");
  fs.cpSync("package.json", copies + "/package.json");
  fs.cpSync("docs/start", copies + "/start", { recursive: true });
`;

test("the trace lists each page and directory that a process reads, and notes a listing", async (t) => {
  const logs = temporaryDirectory(t);
  const preload = `--import=${new URL("trace-reads.ts", import.meta.url).href}`;
  await runProgram(process.execPath, [preload, "--input-type=module", "--eval", PROGRAM], {
    directory: ROOT,
    environment: { HOLDFAST_TEST_LOG_DIRECTORY: logs },
  });
  assert.equal(
    readFileSync(join(logs, "reads.txt"), "utf8"),
    "README.md\nCHANGELOG.md\nSECURITY.md\nCONTRIBUTING.md\nfile-names\ndocs/start/\n",
  );
});

test("the files of a process are not inputs of each other", async () => {
  const files = ["tools/test/type-errors.test.ts", "tools/test/event-reporter.test.ts"];
  const { failures, reads } = await runTestProcess(files, { isStrict: true, tracesReads: true });
  assert.deepEqual({ failures, reads }, { failures: [], reads: [] });
});
