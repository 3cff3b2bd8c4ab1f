/** Reads and writes the JSON results, and writes the tables in docs/internals/benchmarks.md. */
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { fileURLToPath } from "node:url";

import { writeSection } from "@holdfast/testkit";

import { figuresMarkdown } from "./markdown.ts";
import type { Results } from "./results.ts";

export const BENCHMARKS_PAGE: string = fileURLToPath(
  new URL("../../../docs/internals/benchmarks.md", import.meta.url),
);

export function writeResults(path: string, results: Results): void {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, `${JSON.stringify(results, undefined, 1)}\n`);
}

export function readResults(path: string): Results {
  return JSON.parse(readFileSync(path, "utf8")) as Results;
}

export function writeReport(run: Results): void {
  writeSection("figures", figuresMarkdown(run), BENCHMARKS_PAGE);
}
