/** Judges open invocations against code that may take them over. */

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
import type { Trials } from "../../invoker/trials.ts";
import { eachMatch, type ReadFilter } from "../invocations/invocation-search.ts";
import { Baselines } from "./baselines.ts";
import { bytesOf, invocationCase, scheduleCases, type TrialCase, type TrialInput } from "./trial-cases.ts";

export { checkedInvocation } from "./trial-cases.ts";

/** Most trials in flight, and most bytes of their journals. Many, because the SDK waits a moment before some verdicts. */
const TRIALS_MAX = 500;
/** The same where each is a request to an app. */
export const REQUESTS_MAX = 20;
const TRIAL_BYTES_MAX: number = 16 * 1024 * 1024;

export type CheckOptions = {
  /** Default: all open invocations. */
  readonly filter?: ReadFilter;
  /** Gets every verdict. It holds for the first `journalLength` entries, and the invocation may have continued since. */
  readonly onVerdict?: (judged: { id: string; journalLength: number; verdict: Verdict }) => void;
  /** True for an invocation that is neither judged nor counted. */
  readonly isLeftOut?: (row: Readonly<Invocation>) => boolean;
  /** True ends the check early, with a report of what was judged. */
  readonly isStopped?: () => boolean;
  /** Replays the journals without a look-ahead and without baselines. See `matchesJournal`. */
  readonly isReplayOnly?: boolean;
  /** Also judges the schedules. Their verdicts are only in the report. */
  readonly withSchedules?: boolean;
  /** Other code may have served the deployment `code.id` until now, so `code` cannot be the baseline of its invocations. */
  readonly mayBeReplaced?: boolean;
};

/** True if a replay-only trial got through the journal. The code may then throw an error that earlier code would have thrown too. */
export function matchesJournal(verdict: Verdict): boolean {
  if (verdict.kind !== "cannot-tell") return verdict.kind === "goes-on";
  return verdict.outlook !== undefined;
}

/**
 * Asks `code` whether the open invocations of its services are compatible with it, and those that are bound to its id. The check
 * changes nothing, and works in the engine's spare time. The verdict is unknown if the code cannot judge or does not respond.
 *
 * @param code A deployment, or an endpoint with the manifest that `engine.discover` found and any id from `engine.deploymentId`.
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
    for await (const row of openInvocations(engine, filter)) {
      if (isStopped?.() === true) break;
      if (isLeftOut?.(row) === true) continue;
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

/** The trials of one check. */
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

  /** Starts a trial, and resolves when there is room for the next one. */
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
    const judge = (): Promise<Verdict> =>
      this.#trials.judge({ ...input.start, deployment: id }, input.journal);
    const verdict = await judge();
    if (this.#options.isReplayOnly === true) return verdict;
    let baseline: Baseline | undefined;
    if (trial.current === id)
      baseline = this.#options.mayBeReplaced === true ? undefined : this.#baselines.from(trial, verdict);
    else if (needsBaseline(verdict)) baseline = await this.#baselines.of(trial, input);
    const isSchedule = trial.subject.schedule !== undefined;
    const concluded = conclude(verdict, baseline, isSchedule);
    if (baseline === "unreachable") return { ...concluded, isProvisional: true };
    return concluded.valuesDiffer === true
      ? conclude(verdict, baseline, isSchedule, await judge())
      : concluded;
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

/** Each as it is at that moment, in the engine's spare time. */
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
