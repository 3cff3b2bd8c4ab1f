/** Provides the packed `holdfast` package. The files of one test run share it, because packing rebuilds the product. */
import { existsSync, readFileSync, renameSync } from "node:fs";
import { join } from "node:path";

import { runProgram } from "./run-program.ts";
import { TemporaryDirectory } from "./temporary-directory.ts";

const ROOT = join(import.meta.dirname, "../../..");

/** Returns the path of the tarball. Do not change or remove the file. */
export async function packedTarball(): Promise<string> {
  // The variable is not set if a file runs without the test runner.
  const shared = process.env["HOLDFAST_TEST_RUN_DIRECTORY"] ?? new TemporaryDirectory().path;
  const { name, version } = JSON.parse(readFileSync(join(ROOT, "package.json"), "utf8")) as {
    name: string;
    version: string;
  };
  const fileName = `${name}-${version}.tgz`;
  const tarball = join(shared, fileName);
  if (existsSync(tarball)) return tarball;
  // The rename keeps a concurrent test from reading a partial file.
  using work = new TemporaryDirectory(shared);
  await runProgram("npm", ["pack", "--pack-destination", work.path], { directory: ROOT });
  renameSync(work.file(fileName), tarball);
  return tarball;
}
