/** Reads and writes the JSON results, and writes the tables in docs/internals/benchmarks.md. */
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { basename, dirname } from "node:path";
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

/** Each published run has its own section of the page, which is named after its result file. */
export function sectionOf(path: string): string {
  return basename(path, ".json");
}

export function writeReport(path: string): void {
  const marker = `<!-- ${sectionOf(path)}:begin -->`;
  if (!readFileSync(BENCHMARKS_PAGE, "utf8").includes(marker))
    throw new Error(`${BENCHMARKS_PAGE} has no section ${marker}. Rename ${path}, or add the section.`);
  writeSection(sectionOf(path), figuresMarkdown(readResults(path)), BENCHMARKS_PAGE);
}
