// Lists the golden data with hashes of its contents. `UPDATE=1` recreates a missing fixture with the current code, which would
// hide an incompatible change. Once a release has recorded a hash, such a replacement fails a test.

import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import { join } from "node:path";

import { listSourceFiles, ROOT } from "../../source-files.ts";

/** Matches the name of a golden file. The name omits the parent directories, so that the fixtures can move. */
const GOLDEN_FILE =
  /(?<=\/)(data-format-.+|format-1\/.+|[^/]*golden[^/]*\.tar\.gz|(charts-[\da-f]+|release-[\d.]+)\.json)$/;
/** New samples are appended to this file, so each line has its own hash. */
const ENCODED_SAMPLES = "packages/engine/src/codec/fixtures/format-1.txt";

export function goldenData(): Promise<string[]> {
  const files = listSourceFiles().flatMap((path) => {
    const name = GOLDEN_FILE.exec(path)?.[0];
    return name === undefined ? [] : [`${name} ${hash(readFileSync(join(ROOT, path)))}`];
  });
  const lines = readFileSync(join(ROOT, ENCODED_SAMPLES), "utf8").trimEnd().split("\n");
  const samples = lines.map((line) => `format-1.txt ${line.split(": ")[0]} ${hash(line)}`);
  return Promise.resolve([...files, ...samples]);
}

function hash(contents: Buffer | string): string {
  return createHash("sha256").update(contents).digest("hex").slice(0, 16);
}
