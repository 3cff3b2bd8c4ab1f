/** Checks whether in-flight invocations are compatible with code that may take them over. */

import type { Invocation } from "@holdfast/engine";
import {
  VerdictAggregator,
  finalVerdict,
  isScheduleNoLongerDeclared,
  needsReplayBaseline,
  OPEN_STATUSES,
  manifestReplayFinding,
  type ReplayBaseline,
  type CompatibilityReport,
  type Verdict,
} from "@holdfast/protocol";

import type { DeployedCode, EngineAccess, PartitionJob, ReplayChecker } from "../../../runtime/index.ts";
import { matchingCalls, type ParsedFilter, suspendHeldForFilter } from "../invocations/invocation-search.ts";
import { ReplayBaselines } from "./replay-baselines.ts";
import {
  openBatchReplayCases,
  toReplayCase,
  replayCheckInputBytes,
  type ReplayCase,
  type ReplayInput,
  runReplayCheckWithEvents,
  replayCasesOfSchedules,
} from "./replay-cases.ts";

/**
 * The maximum number of replay checks in flight. It is high because the SDK waits briefly before some verdicts.
 * `REPLAY_BYTES_MAX` limits the size of their journals.
 */
const REPLAYS_MAX = 500;
/** The maximum number of replay checks in flight when each one is an HTTP request to an app. */
export const HTTP_REPLAY_CONCURRENCY = 20;
const REPLAY_BYTES_MAX: number = 16 * 1024 * 1024;

export type CompatOptions = {
  /** Default: all in-flight invocations. */
  readonly filter?: ParsedFilter;
  /**
   * Receives every verdict. A verdict applies to the first `journalLength` entries, and the invocation may have continued
   * since.
   */
  readonly onVerdict?: (result: { id: string; journalLength: number; verdict: Verdict }) => void;
  /** Returns true for an invocation that should be neither checked nor counted. */
  readonly isLeftOut?: (row: Readonly<Invocation>) => boolean;
  /** Returning true ends the check early. The report then covers the invocations checked so far. */
  readonly isStopped?: () => boolean;
  /** Replays the journals without a look-ahead and without baselines. See `isFullyReplayed`. */
  readonly isReplayOnly?: boolean;
  /** Also checks the schedules and the open batches. Their verdicts appear only in the report. */
  readonly withSchedules?: boolean;
  /**
   * True if different code may have served the deployment `code.id` until now, so `code` cannot be the baseline for its
   * invocations.
   */
  readonly mayBeReplaced?: boolean;
  /** See `CompatibilityRequest`. A partition on an older server ignores this option, so it marks no group as kept. */
  readonly keepInFlight?: boolean;
};

/**
 * Returns true if a replay-only check replayed the whole journal. An error thrown after that point is ignored, because the
 * earlier code might also have thrown it.
 */
export function isFullyReplayed(verdict: Verdict): boolean {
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
export async function runCompatCheck(
  engine: EngineAccess,
  code: DeployedCode,
  options: CompatOptions = {},
): Promise<CompatibilityReport> {
  const { filter = {}, onVerdict, isLeftOut, isStopped } = options;
  const services = new Set(code.manifest.services.map(({ name }) => name));
  const check = new Check(engine, code, options);
  try {
    const batches = new Set<string>();
    for await (const each of options.withSchedules === true ? openBatchReplayCases(engine, filter) : []) {
      if (isStopped?.() === true) break;
      batches.add(each.invocation.id);
      if (services.has(each.subject.service) || each.current === code.id) await check.add(each);
      else check.tally.addOther(each.subject);
    }
    const isReplayed = (row: Readonly<Invocation>): boolean =>
      services.has(row.target.service) || row.deployment === code.id;
    const needsWaits = (row: Readonly<Invocation>): boolean => isReplayed(row) && isLeftOut?.(row) !== true;
    for await (const row of eachOpenInvocation(engine, filter, needsWaits)) {
      if (isStopped?.() === true) break;
      if (isLeftOut?.(row) === true || batches.has(row.id)) continue;
      const { id, journalLength, target } = row;
      if (isReplayed(row))
        await check.add(toReplayCase(engine, row, options.isReplayOnly !== true), (verdict) =>
          onVerdict?.({ id, journalLength, verdict }),
        );
      else check.tally.addOther(target);
    }
    for await (const each of options.withSchedules === true ? replayCasesOfSchedules(engine, filter) : []) {
      if (isStopped?.() === true) break;
      if (!services.has(each.subject.service) && each.current !== code.id) check.tally.addOther(each.subject);
      else if (!isScheduleNoLongerDeclared(code.manifest, each.subject)) await check.add(each);
    }
    return await check.report();
  } finally {
    check.close();
  }
}

/** Runs the individual replay checks of one check request. */
class Check {
  readonly tally = new VerdictAggregator();
  readonly #engine: EngineAccess;
  readonly #code: DeployedCode;
  readonly #options: CompatOptions;
  readonly #checker: ReplayChecker;
  readonly #baselines: ReplayBaselines;
  readonly #inFlight = { count: 0, bytes: 0, onEnd: (): void => {} };
  readonly #errors: unknown[] = [];
  #countMax = REPLAYS_MAX;

  constructor(engine: EngineAccess, code: DeployedCode, options: CompatOptions) {
    this.#engine = engine;
    this.#code = code;
    this.#options = options;
    this.#checker = engine.openReplayChecker(code);
    this.#baselines = new ReplayBaselines(engine);
  }

  /** Starts a replay check, and resolves when there is capacity for the next one. */
  async add(replayCase: ReplayCase, onVerdict?: (verdict: Verdict) => void): Promise<void> {
    const inFlight = this.#inFlight;
    const current = this.#engine.tables.deployments.get(replayCase.current ?? "");
    if ([this.#code, current].some((code) => code?.manifest.wires[0] === "request-response"))
      this.#countMax = HTTP_REPLAY_CONCURRENCY;
    const known = manifestReplayFinding(this.#code.manifest, replayCase.subject);
    const staysPinned =
      this.#options.keepInFlight === true && replayCase.isPinned === true && current?.url !== this.#code.url;
    const count = (verdict: Verdict): void => {
      this.tally.add(replayCase.subject, replayCase.invocation, verdict, staysPinned);
      onVerdict?.(verdict);
    };
    if (known !== undefined) return count(known);
    const input = replayCase.input();
    const bytes = replayCheckInputBytes(input);
    inFlight.count += 1;
    inFlight.bytes += bytes;
    void this.#evaluate(replayCase, input)
      .then(count)
      .catch((error: unknown) => this.#errors.push(error))
      .finally(() => {
        inFlight.count -= 1;
        inFlight.bytes -= bytes;
        inFlight.onEnd();
      });
    await this.#checker.whenReady();
    await this.#baselines.whenReady();
    await this.#until(() => inFlight.count < this.#countMax && inFlight.bytes < REPLAY_BYTES_MAX);
  }

  async #evaluate(replayCase: ReplayCase, input: ReplayInput): Promise<Verdict> {
    const { id } = this.#code;
    const verdict = await runReplayCheckWithEvents(this.#checker, input, id);
    if (this.#options.isReplayOnly === true) return verdict;
    let baseline: ReplayBaseline | undefined;
    if (replayCase.current === id)
      baseline = this.#options.mayBeReplaced === true ? undefined : this.#baselines.from(replayCase, verdict);
    else if (needsReplayBaseline(verdict)) baseline = await this.#baselines.of(replayCase, input);
    const concluded = finalVerdict(verdict, baseline, replayCase.subject);
    return baseline === "unreachable" ? { ...concluded, isProvisional: true } : concluded;
  }

  async #until(isDone: () => boolean): Promise<void> {
    while (!isDone()) await new Promise<void>((resolve) => (this.#inFlight.onEnd = resolve));
    if (this.#errors.length > 0) throw this.#errors[0];
  }

  async report(): Promise<CompatibilityReport> {
    await this.#until(() => this.#inFlight.count === 0);
    return this.tally.report();
  }

  close(): void {
    this.#checker.close();
    this.#baselines.close();
  }
}

/**
 * Yields the current row of each matching in-flight invocation, pausing for other engine work in between. Only a suspension
 * records what a handler waits for, so a held attempt is suspended first if `needsWaits` returns true.
 */
export async function* eachOpenInvocation(
  engine: EngineAccess,
  filter: ParsedFilter,
  needsWaits?: (row: Readonly<Invocation>) => boolean,
): AsyncGenerator<Readonly<Invocation>, void, void> {
  const mayNeedSuspension = (id: string): boolean => {
    // The row of a running invocation is always in memory.
    const row = engine.tables.invocations.peek(id);
    return row?.status === "running" && needsWaits?.(row) === true;
  };
  await suspendHeldForFilter(engine, filter);
  for await (const matches of matchingCalls(engine, { status: OPEN_STATUSES, ...filter })) {
    const running = matches.flatMap(({ id, columns }) => (columns.status === "running" ? [id] : []));
    await engine.suspendHeldAttempts(running.filter(mayNeedSuspension));
    for (const { id } of matches) {
      await engine.pause();
      // A new attempt may have started during the earlier checks.
      if (mayNeedSuspension(id)) await engine.suspendHeldAttempts([id]);
      const row = engine.tables.invocations.get(id);
      if (row !== undefined && row.status !== "completed") yield row;
    }
  }
}

export const COMPATIBILITY_JOB: PartitionJob<
  { readonly code: DeployedCode; readonly options: CompatOptions },
  CompatibilityReport
> = {
  job: "check",
  run: (engine, { code, options }, isStopped) => runCompatCheck(engine, code, { ...options, isStopped }),
};
