/** Checks whether in-flight invocations are compatible with code that may take them over. */

import type { Invocation } from "@holdfast/engine";
import {
  CheckTally,
  conclude,
  isReplacedSchedule,
  needsBaseline,
  OPEN_STATUSES,
  verdictOfManifest,
  type Baseline,
  type CheckReport,
  type Verdict,
} from "@holdfast/protocol";

import type { Code, EngineAccess } from "../../engine/engine-access.ts";
import type { Job } from "../../engine/partition-jobs.ts";
import type { Trials } from "../../invoker/trials.ts";
import { eachMatch, type ReadFilter } from "../invocations/invocation-search.ts";
import { Baselines } from "./baselines.ts";
import { batchCases } from "./batch-cases.ts";
import {
  bytesOf,
  invocationCase,
  runTrial,
  scheduleCases,
  type TrialCase,
  type TrialInput,
} from "./trial-cases.ts";

export { checkedInvocation } from "./trial-cases.ts";

/**
 * The maximum number of replay checks in flight. It is high because the SDK waits briefly before some verdicts.
 * `TRIAL_BYTES_MAX` limits the size of their journals.
 */
const TRIALS_MAX = 500;
/** The maximum number of replay checks in flight when each one is an HTTP request to an app. */
export const REQUESTS_MAX = 20;
const TRIAL_BYTES_MAX: number = 16 * 1024 * 1024;

export type CheckOptions = {
  /** Default: all in-flight invocations. */
  readonly filter?: ReadFilter;
  /**
   * Receives every verdict. A verdict applies to the first `journalLength` entries, and the invocation may have continued
   * since.
   */
  readonly onVerdict?: (judged: { id: string; journalLength: number; verdict: Verdict }) => void;
  /** Returns true for an invocation that should be neither checked nor counted. */
  readonly isLeftOut?: (row: Readonly<Invocation>) => boolean;
  /** Returning true ends the check early. The report then covers the invocations checked so far. */
  readonly isStopped?: () => boolean;
  /** Replays the journals without a look-ahead and without baselines. See `matchesJournal`. */
  readonly isReplayOnly?: boolean;
  /** Also checks the schedules and the open batches. Their verdicts appear only in the report. */
  readonly withSchedules?: boolean;
  /**
   * True if different code may have served the deployment `code.id` until now, so `code` cannot be the baseline for its
   * invocations.
   */
  readonly mayBeReplaced?: boolean;
};

/**
 * Returns true if a replay-only check replayed the whole journal. An error thrown after that point is ignored, because the
 * earlier code might also have thrown it.
 */
export function matchesJournal(verdict: Verdict): boolean {
  if (verdict.kind !== "cannot-tell") return verdict.kind === "goes-on";
  return verdict.outlook !== undefined;
}

/**
 * Checks `code` against the in-flight invocations of its services, and against any invocations pinned to its deployment id.
 * The check changes nothing, and runs when the engine is idle. The verdict is unknown if the code does not support replay
 * checks or does not respond.
 *
 * @param code A registered deployment, or an unregistered endpoint. For an endpoint, use the manifest from `engine.discover`
 * and a new id from `engine.deploymentId`.
 */
export async function checkInvocations(
  engine: EngineAccess,
  code: Code,
  options: CheckOptions = {},
): Promise<CheckReport> {
  const { filter = {}, onVerdict, isLeftOut, isStopped } = options;
  const services = new Set(code.manifest.services.map(({ name }) => name));
  const check = new Check(engine, code, options);
  try {
    const batches = new Set<string>();
    for await (const each of options.withSchedules === true ? batchCases(engine, filter) : []) {
      if (isStopped?.() === true) break;
      batches.add(each.invocation.id);
      if (services.has(each.subject.service) || each.current === code.id) await check.add(each);
      else check.tally.addOther(each.subject);
    }
    for await (const row of openInvocations(engine, filter)) {
      if (isStopped?.() === true) break;
      if (isLeftOut?.(row) === true || batches.has(row.id)) continue;
      const { id, journalLength, target } = row;
      if (services.has(target.service) || row.deployment === code.id)
        await check.add(invocationCase(engine, row, options.isReplayOnly !== true), (verdict) =>
          onVerdict?.({ id, journalLength, verdict }),
        );
      else check.tally.addOther(target);
    }
    for await (const each of options.withSchedules === true ? scheduleCases(engine, filter) : []) {
      if (isStopped?.() === true) break;
      if (!services.has(each.subject.service) && each.current !== code.id) check.tally.addOther(each.subject);
      else if (!isReplacedSchedule(code.manifest, each.subject)) await check.add(each);
    }
    return await check.report();
  } finally {
    check.close();
  }
}

/** Runs the individual replay checks of one check request. */
class Check {
  readonly tally = new CheckTally();
  readonly #engine: EngineAccess;
  readonly #code: Code;
  readonly #options: CheckOptions;
  readonly #trials: Trials;
  readonly #baselines: Baselines;
  readonly #inFlight = { count: 0, bytes: 0, onEnd: (): void => {} };
  readonly #defects: unknown[] = [];
  #countMax = TRIALS_MAX;

  constructor(engine: EngineAccess, code: Code, options: CheckOptions) {
    this.#engine = engine;
    this.#code = code;
    this.#options = options;
    this.#trials = engine.trialsOn(code);
    this.#baselines = new Baselines(engine);
  }

  /** Starts a replay check, and resolves when there is capacity for the next one. */
  async add(trial: TrialCase, onVerdict?: (verdict: Verdict) => void): Promise<void> {
    const inFlight = this.#inFlight;
    const current = this.#engine.tables.deployments.get(trial.current ?? "");
    if ([this.#code, current].some((code) => code?.manifest.wires[0] === "request-response"))
      this.#countMax = REQUESTS_MAX;
    const known = verdictOfManifest(this.#code.manifest, trial.subject);
    const count = (verdict: Verdict): void => {
      this.tally.add(trial.subject, trial.invocation, verdict);
      onVerdict?.(verdict);
    };
    if (known !== undefined) return count(known);
    const input = trial.input();
    const bytes = bytesOf(input);
    inFlight.count += 1;
    inFlight.bytes += bytes;
    void this.#judge(trial, input)
      .then(count)
      .catch((error: unknown) => this.#defects.push(error))
      .finally(() => {
        inFlight.count -= 1;
        inFlight.bytes -= bytes;
        inFlight.onEnd();
      });
    await this.#trials.room();
    await this.#baselines.room();
    await this.#until(() => inFlight.count < this.#countMax && inFlight.bytes < TRIAL_BYTES_MAX);
  }

  async #judge(trial: TrialCase, input: TrialInput): Promise<Verdict> {
    const { id } = this.#code;
    const verdict = await runTrial(this.#trials, input, id);
    if (this.#options.isReplayOnly === true) return verdict;
    let baseline: Baseline | undefined;
    if (trial.current === id)
      baseline = this.#options.mayBeReplaced === true ? undefined : this.#baselines.from(trial, verdict);
    else if (needsBaseline(verdict)) baseline = await this.#baselines.of(trial, input);
    const concluded = conclude(verdict, baseline, trial.subject);
    return baseline === "unreachable" ? { ...concluded, isProvisional: true } : concluded;
  }

  async #until(isDone: () => boolean): Promise<void> {
    while (!isDone()) await new Promise<void>((resolve) => (this.#inFlight.onEnd = resolve));
    if (this.#defects.length > 0) throw this.#defects[0];
  }

  async report(): Promise<CheckReport> {
    await this.#until(() => this.#inFlight.count === 0);
    return this.tally.report();
  }

  close(): void {
    this.#trials.close();
    this.#baselines.close();
  }
}

/** Yields the current row of each matching in-flight invocation, pausing for other engine work in between. */
export async function* openInvocations(
  engine: EngineAccess,
  filter: ReadFilter,
): AsyncGenerator<Readonly<Invocation>, void, void> {
  for await (const matches of eachMatch(engine, { status: OPEN_STATUSES, ...filter })) {
    for (const { id } of matches) {
      await engine.pause();
      const row = engine.tables.invocations.get(id);
      if (row !== undefined && row.status !== "completed") yield row;
    }
  }
}

export const CHECK: Job<{ readonly code: Code; readonly options: CheckOptions }, CheckReport> = {
  job: "check",
  run: (engine, { code, options }, isStopped) => checkInvocations(engine, code, { ...options, isStopped }),
};
