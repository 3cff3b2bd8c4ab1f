// The results of full runs, as one line of text per test process:
//
//   RESULT KEY SECONDS ID[,ID...] [INPUT...] [# comment]
//
// Each ID stands for a test file, and KEY for everything else that the result depends on (fingerprints.ts). A line counts for
// every commit that has the same hashes, so records of different commits and machines can be concatenated. A line is appended when
// its process ends, so an interruption loses only the processes that were running. A truncated line never counts for more than
// the complete line, because KEY covers the list of inputs.

import { appendFileSync, existsSync, readFileSync } from "node:fs";

import type { ProcessResult } from "../test-process.ts";
import { type Fingerprints, HASH_LENGTH } from "./fingerprints.ts";
import { inputsOf } from "./inputs.ts";

const HASH = `[0-9a-f]{${HASH_LENGTH}}`;
/** A line may be indented or quoted, as in a message. */
const LINE = new RegExp(`\\b(passed|failed) (${HASH}) (\\d+)s (${HASH}(?:,${HASH})*)([^#\\n]*)(.*)`, "g");

export interface RecordedRun {
  readonly result: "passed" | "failed";
  readonly key: string;
  readonly seconds: number;
  readonly ids: readonly string[];
  readonly inputs: readonly string[];
  readonly comment: string;
}

export function parseRuns(text: string): RecordedRun[] {
  return Array.from(
    text.matchAll(LINE),
    ([, result, key = "", seconds, ids = "", inputs = "", comment = ""]) => ({
      result: result === "passed" ? "passed" : "failed",
      key,
      seconds: Number(seconds),
      ids: ids.split(","),
      inputs: inputs.match(/\S+/g) ?? [],
      comment: comment.slice(1).trim(),
    }),
  );
}

export function formatRun({ result, key, seconds, ids, inputs, comment }: RecordedRun): string {
  return [result, key, `${seconds}s`, ids.join(), ...inputs, ...(comment === "" ? [] : ["#", comment])].join(
    " ",
  );
}

/** The lines of a record that count for one commit and depth. */
export class RunRecord {
  readonly #path: string;
  readonly #fingerprints: Fingerprints;
  /** The runs that count for each file, oldest first. */
  readonly #runs = new Map<string, RecordedRun[]>();

  constructor(path: string, fingerprints: Fingerprints) {
    this.#path = path;
    this.#fingerprints = fingerprints;
    if (existsSync(path)) for (const run of parseRuns(readFileSync(path, "utf8"))) this.#add(run);
  }

  /** A process whose only failures are skips has no result, so it can pass after the missing program is installed. */
  append({ files, seconds, skips, failures, tests, reads, logs }: ProcessResult): void {
    const [first = ""] = files;
    const failedSkips = tests.filter(({ kind }) => kind === "skip").length - skips.length;
    if (failures.length > 0 && failures.length === failedSkips) return;
    const inputs = inputsOf(files, reads);
    const [failure] = failures;
    const result = failure === undefined ? "passed" : "failed";
    this.appendRuns([
      {
        result,
        key: this.#fingerprints.key(first, inputs, result),
        seconds: Math.ceil(seconds),
        ids: files.map((path) => this.#fingerprints.id(path)),
        inputs,
        comment: failure === undefined ? first : `${failure.split(/[\r\n]/, 1)[0]} (logs in ${logs})`,
      },
    ]);
  }

  appendRuns(runs: readonly RecordedRun[]): void {
    // A crash, a full disk or an editor can leave an unterminated last line, which the next line must not continue.
    const isOpen = existsSync(this.#path) && /[^\n]$/.test(readFileSync(this.#path, "utf8").slice(-1));
    const lines = runs.map((run) => `${formatRun(run)}\n`).join("");
    appendFileSync(this.#path, isOpen ? `\n${lines}` : lines, { flush: true });
    for (const run of runs) this.#add(run);
  }

  /** Returns the files that have not passed. */
  remaining(files: readonly string[]): string[] {
    return files.filter((path) => this.latest(path, "passed") === undefined);
  }

  /** Returns the failures of files that also passed without a change. They still count, because a real fault may appear only once. */
  unrepeatedFailures(files: readonly string[]): string[] {
    const passed = files.filter((path) => this.latest(path, "passed") !== undefined);
    const failures = new Set(passed.flatMap((path) => this.latest(path, "failed") ?? []));
    const advice = `Fix the cause. If the machine caused the failure, delete its line from ${this.#path}, and continue the run.`;
    return Array.from(
      failures,
      ({ comment }) => `${comment}\nFLAKY: this failed in one run, and passed in another. ${advice}`,
    );
  }

  latest(path: string, result: RecordedRun["result"]): RecordedRun | undefined {
    return this.#runs.get(path)?.findLast((run) => run.result === result);
  }

  /** Returns the shortest text that gives another machine the same results. */
  export(): string {
    const runs = new Set(
      [...this.#runs.keys()].flatMap((path) =>
        [this.latest(path, "failed") ?? [], this.latest(path, "passed") ?? []].flat(),
      ),
    );
    return Array.from(
      runs,
      (run) => `${formatRun(run.result === "passed" ? { ...run, comment: "" } : run)}\n`,
    ).join("");
  }

  #add(run: RecordedRun): void {
    const files = run.ids.flatMap((id) => this.#fingerprints.pathOf(id) ?? []);
    // Any file of a process may have caused its failure, so a change of one of them may be the fix.
    if (run.result === "failed" && files.length < run.ids.length) return;
    for (const path of files)
      if (run.key === this.#fingerprints.key(path, run.inputs, run.result))
        this.#runs.set(path, [...(this.#runs.get(path) ?? []), run]);
  }
}
