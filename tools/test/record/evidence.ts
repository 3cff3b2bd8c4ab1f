// Fills in the results of the evidence page. The page itself lists the tests, because a list in a shared source file would
// invalidate the whole record whenever a description changes (inputs.ts).

import { withSection } from "@holdfast/testkit";

import { carriedFrom } from "./carry.ts";
import type { RunRecord } from "./run-record.ts";

export const EVIDENCE_PAGE = "docs/concepts/evidence.md";
const NOT_RUN = "Not run on this release";

/** A table row that ends with a link to a test file, a command and a result. */
const ROW = /^(\|.*\]\(\.\.\/\.\.\/([^)]+\.test\.ts)\) \| `([^`]+)` \|)[^|\n]*\|$/gm;

export interface TestedCommit {
  readonly commit: string;
  readonly version: string;
  readonly depth: string;
  /** The day on which the record is read. The record itself has no dates. */
  readonly date: string;
  /** All test files of the commit. */
  readonly tests: readonly string[];
}

export function listedTests(page: string): { readonly path: string; readonly command: string }[] {
  return Array.from(page.matchAll(ROW), (row) => ({ path: row[2] ?? "", command: row[3] ?? "" }));
}

/** Replaces every result of the page, so that none remains from another commit. */
export function withResults(page: string, record: RunRecord, tested: TestedCommit): string {
  const { commit, version, depth, date, tests } = tested;
  const results = tests.map((path) => resultOf(record, path));
  const passed = results.filter((result) => result.startsWith("Passed")).length;
  const notRun = results.filter((result) => result === NOT_RUN).length;
  const summary =
    `These are the results of Holdfast ${version} at commit \`${commit}\` and the depth \`${depth}\`, as of ${date}.\n` +
    `Of all ${tests.length} test files of that commit, ${passed} passed, ${tests.length - passed - notRun} failed, ` +
    `and ${notRun} did not run.${describeCarried(record, tests)}`;
  const filled = page.replaceAll(
    ROW,
    (_, start: string, path: string) => `${start} ${resultOf(record, path)} |`,
  );
  return withSection(filled, "evidence", summary);
}

function describeCarried(record: RunRecord, tests: readonly string[]): string {
  const runs = tests.flatMap((path) => record.latest(path, "passed") ?? []);
  const commits = Map.groupBy(
    runs.flatMap((run) => carriedFrom(run) ?? []),
    (commit) => commit,
  );
  if (commits.size === 0) return "";
  const counts = Array.from(commits, ([commit, { length }]) => `${length} on \`${commit}\``).join(", ");
  return `\nSome files passed on an earlier release candidate, and were not repeated after a fix: ${counts}.`;
}

/** As in the full run, a pass does not cancel a failure of the same code. */
function resultOf(record: RunRecord, path: string): string {
  const pass = record.latest(path, "passed");
  if (record.latest(path, "failed") !== undefined)
    return pass === undefined ? "**Failed**" : "**Failed in one run, and passed in another**";
  if (pass === undefined) return NOT_RUN;
  const commit = carriedFrom(pass);
  return commit === undefined ? "Passed" : `Passed on \`${commit}\``;
}
