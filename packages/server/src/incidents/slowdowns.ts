/** Finds steps and handlers that still complete, but take many times longer than before. `slow-steps.ts` finds those that hang. */

import { counted, DAY, formatDuration, HOUR, MINUTE, type HistoryPoint } from "@holdfast/protocol";

import { FINE_MS } from "../history/history.ts";
import { OTHER } from "../metrics/handler-meters.ts";
import type { Durations } from "../metrics/latest-durations.ts";
import { listAction } from "./actions.ts";
import { nameOf, pageOf, short, type Finding } from "./finding.ts";
import type { Survey } from "./survey.ts";
import { RECENT_MS, seriesOf, type Usual } from "./usual.ts";

/**
 * A slowdown starts when the median reaches `FACTOR` times the baseline, and ends when it falls below `RECOVERED_FACTOR`
 * times the baseline.
 */
const FACTOR = 10;
const RECOVERED_FACTOR = 3;
/** A smaller increase is not reported, regardless of the factor. */
const INCREASE_MS_MIN = 500;
/** The minimum number of samples needed to compute a median and a baseline, respectively. */
const LATEST_MIN = 5;
const BASELINE_MIN = 5;
/** Occasional slow samples postpone the next update of a baseline, but by no more than this. */
const BASELINE_AGE_MS_MAX = 30 * MINUTE;
/** Once a slowdown has been acknowledged for this long, the slower duration becomes the new baseline. */
const ACCEPTED_MS = DAY;
const FINDINGS_MAX = 20;
/** The number of recent calls of a slow handler that are read to find its callers. */
const CALLS_READ = 5;

/** The last time at which a series was normal, and its mean in this process up to that time. */
type Normal = { readonly at: number; readonly meanMs: number | undefined; readonly baselineMs?: number };

export class Slowdowns {
  readonly #startedAt: number;
  readonly #normal = new WeakMap<Durations, Normal>();

  constructor(now: number) {
    this.#startedAt = now;
  }

  async find(survey: Survey, usual: Usual, all: readonly Durations[]): Promise<Finding[]> {
    const { engine, known } = survey;
    const slow: Array<readonly [Durations, Finding]> = [];
    // A known slowdown stays open until its series has enough new samples to show that it has ended. After a restart, for
    // example, there are none.
    const unjudged = new Map([...known].filter(([, { finding }]) => finding.kind === "slowdown"));
    for (const series of all) {
      if (series.latest.length < LATEST_MIN || series.service === OTHER) continue;
      await engine.pause();
      unjudged.delete(identityOf(series));
      const finding = await this.#judge(survey, usual, series);
      if (finding !== undefined) slow.push([series, finding]);
    }
    const continued = [...unjudged.values()].filter(
      ({ finding, acknowledgedAt }) => !isAccepted(acknowledgedAt, survey.now) && isServed(survey, finding),
    );
    return [...continued.map(({ finding }) => finding), ...(await withoutConsequences(survey, slow))];
  }

  async #judge(survey: Survey, usual: Usual, series: Durations): Promise<Finding | undefined> {
    const { now } = survey;
    const known = survey.known.get(identityOf(series));
    const sorted = series.latest.toSorted((a, b) => a - b);
    const [medianMs = 0, maxMs = 0] = [sorted[sorted.length >> 1], sorted.at(-1)];
    const normal = this.#normal.get(series) ?? { at: this.#startedAt, meanMs: undefined };
    if (isAccepted(known?.acknowledgedAt, now)) {
      this.#normal.set(series, { at: now, meanMs: medianMs, baselineMs: medianMs });
      return undefined;
    }
    const baselineMs =
      maxMs < INCREASE_MS_MIN
        ? undefined
        : (known?.finding.state?.baselineMs ??
          normal.baselineMs ??
          (await storedMean(usual, series, normal.at, now)) ??
          normal.meanMs);
    const factor = known === undefined ? FACTOR : RECOVERED_FACTOR;
    const isSlow = (ms: number): boolean =>
      baselineMs !== undefined && ms >= Math.max(factor * baselineMs, baselineMs + INCREASE_MS_MIN);
    if (baselineMs !== undefined && isSlow(medianMs))
      return isServed(survey, series)
        ? findingOf(series, medianMs, baselineMs, known?.since ?? now)
        : undefined;
    // Postpone the baseline update after a slow sample, so that the start of a slowdown does not inflate the baseline.
    if (!isSlow(maxMs) || now - normal.at >= BASELINE_AGE_MS_MAX)
      this.#normal.set(series, { ...normal, at: now, meanMs: series.sumMs / series.count });
    return undefined;
  }
}

function isAccepted(acknowledgedAt: number | undefined, now: number): boolean {
  return now - (acknowledgedAt ?? now) >= ACCEPTED_MS;
}

function isServed(
  { engine }: Survey,
  { service = "", handler = "" }: Pick<Finding, "service" | "handler">,
): boolean {
  return engine.tables.service(service)?.handlers.has(handler) === true;
}

function identityOf({ service, handler, step }: Durations): string {
  return `slowdown ${service}/${handler}${step === undefined ? "" : ` ${step}`}`;
}

/** Returns the mean of the history intervals that ended before `until`. */
async function storedMean(
  usual: Usual,
  of: Durations,
  until: number,
  now: number,
): Promise<number | undefined> {
  const kind = of.step === undefined ? "duration" : "step";
  const endedBy = (end: number, stepMs: number) => (point: HistoryPoint) => point[0] + stepMs <= end;
  const points = [
    ...seriesOf(await usual.week(now), kind, of).filter(endedBy(Math.min(until, now - RECENT_MS), HOUR)),
    ...seriesOf(await usual.recent(now), kind, of).filter(endedBy(until, FINE_MS)),
  ];
  const count = points.reduce((total, point) => total + point[1], 0);
  return count < BASELINE_MIN ? undefined : points.reduce((total, point) => total + point[2], 0) / count;
}

/** Omits each handler whose slowdown is explained by one of its steps or by a handler that it calls. */
async function withoutConsequences(
  survey: Survey,
  all: ReadonlyArray<readonly [Durations, Finding]>,
): Promise<Finding[]> {
  const slow = all.toSorted(([a], [b]) => Number(a.step === undefined) - Number(b.step === undefined));
  const explained = new Set(slow.flatMap(([series]) => (series.step === undefined ? [] : [nameOf(series)])));
  for (const [{ service, handler }] of slow.slice(0, FINDINGS_MAX)) {
    for await (const { source } of survey.rows(
      { service, handler, result: "success" },
      CALLS_READ,
      "newest",
    )) {
      const caller =
        source.kind === "invocation" ? survey.engine.tables.invocations.get(source.id) : undefined;
      if (caller !== undefined && nameOf(caller.target) !== nameOf({ service, handler }))
        explained.add(nameOf(caller.target));
    }
  }
  return slow
    .flatMap(([series, finding]) =>
      series.step === undefined && explained.has(nameOf(series)) ? [] : [finding],
    )
    .slice(0, FINDINGS_MAX);
}

function findingOf(series: Durations, medianMs: number, baselineMs: number, since: number): Finding {
  const { service, handler, step, latest } = series;
  const subject = step === undefined ? nameOf(series) : `Step "${short(step)}" of ${nameOf(series)}`;
  const [now, before] = [medianMs, Math.max(1, baselineMs)].map((ms) => formatDuration(Math.round(ms), 2));
  const calls = latest.filter((ms) => ms >= RECOVERED_FACTOR * baselineMs).length;
  return {
    identity: identityOf(series),
    kind: "slowdown",
    severity: "ticket",
    service,
    handler,
    since,
    title: `${subject} has slowed down: it takes ${now}, normally ${before}`,
    impact: `${calls} of the last ${counted(latest.length, "successful execution")} were slow`,
    outlook: "Callers wait longer, and queues may grow",
    calls,
    tags: [],
    page: pageOf(["services", service]),
    actions: [listAction("List the recent calls", { service, handler })],
    state: { baselineMs },
  };
}
