// The commands of `.ci/run` that show, move and use the record of the full run. They run no test.

import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";

import { OptionError, runCommand, testDepth } from "@holdfast/testkit";

import { ROOT } from "../../source-files.ts";
import { readDurations, writeDurations } from "../durations.ts";
import { isQuick, kindOf } from "../file-kinds.ts";
import { expectedMinutes, partOf, PARTS } from "../parts.ts";
import { carryResults } from "./carry.ts";
import { EVIDENCE_PAGE, withResults } from "./evidence.ts";
import { Fingerprints, readCommitFiles } from "./fingerprints.ts";
import { parseRuns, RunRecord } from "./run-record.ts";

const HELP =
  "Usage: node tools/test/record/main.ts status|export|import|carry|durations|evidence RECORD COMMIT [FILE | CANDIDATE PREFIX...]";

await runCommand(HELP, () => {
  const [command, path, commit, source, ...affected] = process.argv.slice(2);
  if (path === undefined || commit === undefined) throw new OptionError("Name a record and a commit.");
  const files = readCommitFiles(commit);
  const tests = [...files.keys()].filter((file) => kindOf(file) !== undefined);
  const record = new RunRecord(path, new Fingerprints(files, command === "durations" ? "full" : testDepth()));

  if (command === "export") process.stdout.write(record.export());
  else if (command === "durations") updateDurations(record, tests);
  else if (command === "evidence") updateEvidence(record, tests, commit);
  else if (command === "status") printStatus(record, tests);
  else if (command === "carry" && source !== undefined) {
    const unknown = affected.find((prefix) => !tests.some((test) => test.startsWith(prefix)));
    if (unknown !== undefined) throw new OptionError(`No path of a test starts with "${unknown}".`);
    const count = carryResults({
      recordPath: path,
      depth: testDepth(),
      candidate: source,
      candidateFiles: readCommitFiles(source),
      files,
      tests,
      affected,
    });
    console.log(`${count} files that passed on ${source} now count for ${commit}.`);
  } else if (command === "import" && source !== undefined) {
    const runs = parseRuns(readFileSync(source, "utf8"));
    if (runs.length === 0) {
      console.error('The file contains no results. Write it with ".ci/run export > FILE", as UTF-8.');
      return 1;
    }
    const before = record.remaining(tests).length;
    record.appendRuns(runs);
    const added = before - record.remaining(tests).length;
    console.log(`The file has ${runs.length} results. They add ${added} passed files for ${commit}.`);
    printStatus(record, tests);
  } else throw new OptionError(`Unknown command "${command}".`);
  return 0;
});

function printStatus(record: RunRecord, tests: readonly string[]): void {
  const durations = readDurations();
  const width = Math.max(...PARTS.map(({ length }) => length));
  for (const part of PARTS) {
    const files = tests.filter((path) => partOf(path) === part);
    const remaining = record.remaining(files);
    const failures = new Set(files.flatMap((path) => record.latest(path, "failed") ?? []));
    const minutes = Math.ceil(expectedMinutes(remaining, durations));
    const unmeasured = remaining.filter((path) => !isQuick(path) && durations[path] === undefined).length;
    const doubt = unmeasured === 0 ? "" : ` (not measured: ${unmeasured})`;
    const left = remaining.length === 0 ? "" : `, about ${minutes} min left${doubt}`;
    console.log(
      `${part.padEnd(width)}  ${files.length - remaining.length} of ${files.length} files passed${left}`,
    );
    for (const { comment } of failures) console.log(`  FAILED, and counts until it is fixed: ${comment}`);
  }
}

function updateEvidence(record: RunRecord, tests: readonly string[], commit: string): void {
  const manifest = execFileSync("git", ["show", `${commit}:package.json`], { cwd: ROOT, encoding: "utf8" });
  const { version } = JSON.parse(manifest) as { readonly version: string };
  const date = new Date().toISOString().slice(0, "YYYY-MM-DD".length);
  const tested = { commit, version, depth: testDepth(), date, tests };
  const path = join(ROOT, EVIDENCE_PAGE);
  writeFileSync(path, withResults(readFileSync(path, "utf8"), record, tested));
  console.log(`${EVIDENCE_PAGE} has the results of ${commit}.`);
}

/** The files of one process share its duration equally. A file that has not passed keeps its earlier figure. */
function updateDurations(record: RunRecord, tests: readonly string[]): void {
  const earlier = readDurations();
  const entries = tests.flatMap((path) => {
    const run = record.latest(path, "passed");
    const seconds = run === undefined ? earlier[path] : Math.ceil(run.seconds / run.ids.length);
    return isQuick(path) || seconds === undefined ? [] : [[path, seconds] as const];
  });
  writeDurations(Object.fromEntries(entries));
  console.log(`tools/test/durations.json has the durations of ${entries.length} files.`);
}
