/** Runs replay checks of journals against a services file. */
import {
  CheckTally,
  conclude,
  isReplacedSchedule,
  losesStrictness,
  needsBaseline,
  STRICT_UNSUPPORTED,
  verdictOfManifest,
  type CheckReport,
  type JournalLine,
  type Verdict,
} from "@holdfast/protocol";

import type { Environment } from "../environment.ts";
import { framesOf, type Deferred, type JournalSource } from "./journals.ts";
import { JudgeProcess } from "./judge-process.ts";

/**
 * The maximum number and total length of journals that await a verdict. The limits are high because the SDK waits briefly
 * before some verdicts.
 */
const OPEN_MAX = 500;
const OPEN_LENGTH_MAX: number = 64 * 1024 * 1024;

export class FileCheck {
  /**
   * True if, for some invocation, the check found no problem but did not compare the step values. The verdict of such an
   * invocation may be unknown.
   */
  hasUncomparedValues = false;
  readonly #file: string;
  readonly #environment: Environment;
  readonly #tally = new CheckTally();
  readonly #open = new Map<string, JournalLine>();
  #openLength = 0;
  /**
   * The handlers that have crashed or hung the child process. Their remaining invocations are skipped, because each one
   * would require a new process.
   */
  readonly #fatal = new Set<string>();
  #process: JudgeProcess;
  /**
   * The invocations that were still waiting for a verdict when the child process crashed or hung. They are sent to the next
   * process.
   */
  #orphans: JournalLine[] | undefined;
  /** The lines that need a baseline. Defined only while baselines can still be requested from the source. */
  #deferred: Deferred[] | undefined;
  /** The first verdict of each line whose replay check is being repeated. */
  readonly #firstVerdicts = new WeakMap<JournalLine, Verdict>();
  #seen = 0;
  #wake: () => void = () => {};

  constructor(file: string, environment: Environment) {
    this.#file = file;
    this.#environment = environment;
    this.#process = this.#start();
  }

  /**
   * Checks all journals. If a verdict depends on a baseline from the currently deployed code, the journal is read again with
   * that baseline and checked a second time.
   */
  async run(
    { lines, withBaselines }: JournalSource,
    onProgress: (count: number) => void,
  ): Promise<CheckReport> {
    try {
      const deferred: Deferred[] = [];
      this.#deferred = withBaselines && deferred;
      await this.#judgeAll(lines, onProgress);
      this.#deferred = undefined;
      if (withBaselines !== undefined) await this.#judgeAll(withBaselines(deferred), onProgress);
      return this.#tally.report();
    } finally {
      this.#process.stop();
    }
  }

  async #judgeAll(lines: AsyncIterable<JournalLine>, onProgress: (count: number) => void): Promise<void> {
    const manifest = await this.#process.manifest;
    const services = new Set(manifest.services.map(({ name }) => name));
    for await (const line of lines) {
      const verdict = losesStrictness(manifest, () => framesOf(line))
        ? STRICT_UNSUPPORTED
        : verdictOfManifest(manifest, line);
      if (!services.has(line.service)) this.#tally.addOther(line);
      else if (isReplacedSchedule(manifest, line)) continue;
      else if (verdict === undefined) this.#judge(line);
      else this.#count(line, verdict);
      onProgress((this.#seen += 1));
      await this.#waitUntil(() => this.#open.size < OPEN_MAX && this.#openLength < OPEN_LENGTH_MAX);
    }
    await this.#waitUntil(() => this.#open.size === 0);
  }

  #conclude(line: JournalLine, verdict: Verdict): void {
    const { id, schedule, baseline } = line;
    if (this.#deferred !== undefined && needsBaseline(verdict)) {
      this.#deferred.push({ id, ...(schedule && { schedule }) });
      return;
    }
    const first = this.#firstVerdicts.get(line);
    const concluded = conclude(first ?? verdict, baseline, schedule !== undefined, first && verdict);
    if (concluded.valuesDiffer !== true || first !== undefined) return this.#count(line, concluded);
    this.#firstVerdicts.set(line, verdict);
    this.#judge(line);
  }

  #start(): JudgeProcess {
    return new JudgeProcess(this.#file, this.#environment, {
      onVerdict: (id, verdict) => {
        const line = this.#open.get(id);
        this.#open.delete(id);
        this.#openLength -= line?.frames.length ?? 0;
        if (line !== undefined) this.#conclude(line, verdict);
        this.#wake();
      },
      onLost: (id, how) => {
        // A timer from an earlier handler may have crashed the process. Always blame one handler so that the check
        // terminates.
        const [first] = this.#open.values();
        const culprit = this.#open.get(id ?? "") ?? first;
        this.#orphans = [...this.#open.values()].filter((line) => line !== culprit);
        if (culprit !== undefined) {
          this.#count(culprit, { kind: "stops", cause: "hangs", reason: `the new code ${how}` });
          this.#fatal.add(handlerOf(culprit));
        }
        this.#wake();
      },
    });
  }

  #judge(line: JournalLine): void {
    if (this.#fatal.has(handlerOf(line))) {
      const reason = "the handler already crashed or blocked the process once, so it was not replayed again";
      this.#count(line, { kind: "cannot-tell", cause: "hangs", reason });
      return;
    }
    this.#open.set(line.id, line);
    this.#openLength += line.frames.length;
    if (this.#orphans === undefined) this.#process.judge(line);
    else this.#orphans.push(line);
  }

  async #waitUntil(isDone: () => boolean): Promise<void> {
    while (!isDone()) {
      if (this.#orphans === undefined) await new Promise<void>((resolve) => (this.#wake = resolve));
      else await this.#restart(this.#orphans);
    }
  }

  async #restart(orphans: readonly JournalLine[]): Promise<void> {
    this.#process = this.#start();
    this.#orphans = undefined;
    this.#open.clear();
    this.#openLength = 0;
    await this.#process.manifest;
    for (const line of orphans) this.#judge(line);
  }

  #count(line: JournalLine, verdict: Verdict): void {
    const { id, key, tags } = line;
    this.hasUncomparedValues ||= verdict.valuesNotCompared === true;
    this.#tally.add(
      line,
      { id, ...(key === undefined ? {} : { key }), ...(tags === undefined ? {} : { tags }) },
      verdict,
    );
  }
}

function handlerOf({ service, handler }: JournalLine): string {
  return `${service}/${handler}`;
}
