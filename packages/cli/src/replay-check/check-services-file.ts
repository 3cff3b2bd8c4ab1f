/** Runs replay checks of journals against a services file. */
import {
  VerdictAggregator,
  finalVerdict,
  EVENT_LOOKUP_ROUNDS_MAX,
  isScheduleNoLongerDeclared,
  MISSING_EVENTS_FINDING,
  needsReplayBaseline,
  manifestReplayFinding,
  type CompatibilityReport,
  type EndpointManifest,
  type JournalExportLine,
  type Verdict,
} from "@holdfast/protocol";

import type { CliEnv } from "../process-environment.ts";
import { ReplayCheckerProcess } from "./checker-process.ts";
import type { DeferredReplayCheck, ReplayCheckJournalSource } from "./journal-source.ts";
import { keepInFlightUnsupported } from "./keep-in-flight.ts";

/**
 * The maximum number and total length of journals that await a verdict. The limits are high because the SDK waits briefly
 * before some verdicts.
 */
const OPEN_MAX = 500;
const OPEN_LENGTH_MAX: number = 64 * 1024 * 1024;

export class FileReplayCheck {
  readonly #file: string;
  readonly #environment: CliEnv;
  readonly #keepInFlight: boolean;
  readonly #tally = new VerdictAggregator();
  readonly #open = new Map<string, JournalExportLine>();
  #openLength = 0;
  /**
   * The handlers that have crashed or hung the child process. Their remaining invocations are skipped, because each one
   * would require a new process.
   */
  readonly #fatal = new Set<string>();
  #process: ReplayCheckerProcess;
  /**
   * The invocations that were still waiting for a verdict when the child process crashed or hung. They are sent to the next
   * process.
   */
  #orphans: JournalExportLine[] | undefined;
  /** The lines that need a baseline or events. Defined only while these can still be requested from the source. */
  #deferred: DeferredReplayCheck[] | undefined;
  /** The lines that were deferred in the previous pass, by ID. */
  #repeated: ReadonlyMap<string, DeferredReplayCheck> = new Map();
  #seen = 0;
  #wake: () => void = () => {};

  constructor(file: string, environment: CliEnv, keepInFlight = false) {
    this.#keepInFlight = keepInFlight;
    this.#file = file;
    this.#environment = environment;
    this.#process = this.#start();
  }

  /**
   * Checks all journals. If a verdict depends on a baseline from the currently deployed code, or on retained events, the
   * journal is read again with that data and checked again.
   */
  async run(
    { lines, withBaselines }: ReplayCheckJournalSource,
    onProgress: (count: number) => void,
  ): Promise<CompatibilityReport> {
    try {
      for (let round = 0, next = lines; ; round++) {
        const deferred: DeferredReplayCheck[] = [];
        this.#deferred = round < EVENT_LOOKUP_ROUNDS_MAX ? withBaselines && deferred : undefined;
        await this.#checkAll(next, onProgress);
        if (withBaselines === undefined || deferred.length === 0) return this.#tally.report();
        this.#repeated = new Map(deferred.map((each) => [each.id, each]));
        next = withBaselines(deferred);
      }
    } finally {
      this.#process.stop();
    }
  }

  async #checkAll(
    lines: AsyncIterable<JournalExportLine>,
    onProgress: (count: number) => void,
  ): Promise<void> {
    const manifest = await this.#process.manifest;
    const services = new Set(manifest.services.map(({ name }) => name));
    for await (const line of lines) {
      if (this.#keepInFlight && line.isPinned === undefined) throw keepInFlightUnsupported();
      const verdict = manifestReplayFinding(manifest, line);
      if (!services.has(line.service)) this.#tally.addOther(line);
      else if (isScheduleNoLongerDeclared(manifest, line)) continue;
      else if (verdict === undefined) this.#check(line);
      else this.#count(line, verdict);
      onProgress((this.#seen += 1));
      await this.#waitUntil(() => this.#open.size < OPEN_MAX && this.#openLength < OPEN_LENGTH_MAX);
    }
    await this.#waitUntil(() => this.#open.size === 0);
  }

  #conclude(line: JournalExportLine, verdict: Verdict): void {
    const { id, schedule, baseline } = line;
    const previous = this.#repeated.get(id);
    const queries = verdict.outlook?.eventQueries ?? [];
    if (this.#deferred !== undefined && (queries.length > 0 || (!previous && needsReplayBaseline(verdict)))) {
      this.#deferred.push({
        id,
        ...(schedule && { schedule }),
        events: [...(previous?.events ?? []), ...queries],
      });
      return;
    }
    const concluded = finalVerdict(verdict, baseline, line);
    this.#count(
      line,
      queries.length > 0 && concluded.kind === "goes-on" ? MISSING_EVENTS_FINDING : concluded,
    );
  }

  get manifest(): Promise<EndpointManifest> {
    return this.#process.manifest;
  }

  get loadedFiles(): readonly string[] {
    return this.#process.files;
  }

  /** True if the new code has crashed or blocked the child process. */
  get hasLostProcess(): boolean {
    return this.#fatal.size > 0;
  }

  #start(): ReplayCheckerProcess {
    return new ReplayCheckerProcess(this.#file, this.#environment, {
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
          this.#count(culprit, { kind: "cannot-tell", cause: "hangs", reason: `the new code ${how}` });
          this.#fatal.add(handlerName(culprit));
        }
        this.#wake();
      },
    });
  }

  #check(line: JournalExportLine): void {
    if (this.#fatal.has(handlerName(line))) {
      const reason = "the handler already crashed or blocked the process once, so it was not replayed again";
      this.#count(line, { kind: "cannot-tell", cause: "hangs", reason });
      return;
    }
    this.#open.set(line.id, line);
    this.#openLength += line.frames.length;
    if (this.#orphans === undefined) this.#process.check(line);
    else this.#orphans.push(line);
  }

  async #waitUntil(isDone: () => boolean): Promise<void> {
    while (!isDone()) {
      if (this.#orphans === undefined) await new Promise<void>((resolve) => (this.#wake = resolve));
      else await this.#restart(this.#orphans);
    }
  }

  async #restart(orphans: readonly JournalExportLine[]): Promise<void> {
    this.#process = this.#start();
    this.#orphans = undefined;
    this.#open.clear();
    this.#openLength = 0;
    await this.#process.manifest;
    for (const line of orphans) this.#check(line);
  }

  #count(line: JournalExportLine, verdict: Verdict): void {
    const { id, key, tags } = line;
    this.#tally.add(
      line,
      { id, ...(key === undefined ? {} : { key }), ...(tags === undefined ? {} : { tags }) },
      verdict,
      this.#keepInFlight && line.isPinned === true,
    );
  }
}

function handlerName({ service, handler }: JournalExportLine): string {
  return `${service}/${handler}`;
}
