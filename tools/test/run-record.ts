// The results of a resumable run, as one JSON line per test process. A result counts only for the Git tree and the depth that it
// was recorded with. A line is appended when its process ends, so an interruption loses only the processes that were running.

import { appendFileSync, existsSync, readFileSync } from "node:fs";

import type { Depth } from "@holdfast/testkit";

import type { ProcessResult } from "./test-process.ts";

export interface RunIdentity {
  readonly tree: string;
  readonly depth: Depth;
}

export interface RecordedRun extends RunIdentity, Omit<ProcessResult, "tests"> {
  /** "skipped" means that the only failures are skips that are not permitted. */
  readonly result: "passed" | "failed" | "skipped";
}

export class RunRecord {
  readonly #path: string;
  readonly #identity: RunIdentity;
  /** The runs that included each file, oldest first. */
  readonly #runs = new Map<string, RecordedRun[]>();

  constructor(path: string, identity: RunIdentity) {
    this.#path = path;
    this.#identity = identity;
    if (!existsSync(path)) return;
    const text = readFileSync(path, "utf8");
    // A crash, a full disk or an editor can leave an unterminated last line, which the next line must not continue.
    if (!text.endsWith("\n")) appendFileSync(path, "\n");
    for (const run of text.split("\n").map(parseRun))
      if (run?.tree === identity.tree && run.depth === identity.depth) this.#add(run);
  }

  append({ files, seconds, passed, skips, failures, tests }: ProcessResult): void {
    const failedSkips = tests.filter(({ kind }) => kind === "skip").length - skips.length;
    const run: RecordedRun = {
      ...this.#identity,
      result: failures.length === 0 ? "passed" : failures.length === failedSkips ? "skipped" : "failed",
      seconds: Number(seconds.toFixed(1)),
      files,
      passed,
      skips,
      failures,
    };
    appendFileSync(this.#path, `${JSON.stringify(run)}\n`, { flush: true });
    this.#add(run);
  }

  /** Returns the files that have not passed. Those that failed come last, so that a resumed run first makes progress. */
  remaining(files: readonly string[]): string[] {
    return [
      ...files.filter((path) => !this.#runs.has(path)),
      ...files.filter((path) => this.#runs.has(path) && this.#find(path, "passed") === undefined),
    ];
  }

  passedRuns(files: readonly string[]): RecordedRun[] {
    return [...new Set(files.flatMap((path) => this.#find(path, "passed") ?? []))];
  }

  /** Returns the failures of files that later passed without a change. They still count, because a real fault may appear only once. */
  unrepeatedFailures(files: readonly string[]): string[] {
    const passed = files.filter((path) => this.#find(path, "passed") !== undefined);
    const failures = new Set(passed.flatMap((path) => this.#find(path, "failed")?.failures ?? []));
    const advice = `Fix the cause. If the machine caused the failure, delete its line from ${this.#path}, and continue the run.`;
    return Array.from(
      failures,
      (failure) => `${failure.trimEnd()}\nFLAKY: this failed earlier, and then passed. ${advice}`,
    );
  }

  #find(path: string, result: RecordedRun["result"]): RecordedRun | undefined {
    return this.#runs.get(path)?.find((run) => run.result === result);
  }

  #add(run: RecordedRun): void {
    for (const path of run.files) this.#runs.set(path, [...(this.#runs.get(path) ?? []), run]);
  }
}

function parseRun(line: string): RecordedRun | undefined {
  try {
    return JSON.parse(line) as RecordedRun;
  } catch {
    return undefined; // The line is empty or incomplete, so its files run again.
  }
}
