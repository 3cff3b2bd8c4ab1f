/** Finds steps and handlers that still complete, but take many times longer than before. `slow-steps.ts` finds those that hang. */

import { countNoun, DAY, formatDuration, HOUR, MINUTE, type MetricPoint } from "@holdfast/protocol";

import { FINE_TIER_STEP_MS, metricMean } from "../../admin/index.ts";
import { type DurationSeries, OVERFLOW_LABEL } from "../../base/index.ts";
import { formatHandler, consoleHref, shortenText, type Finding } from "./finding.ts";
import type { InvocationScan } from "./invocation-scan.ts";
import { RECENT_BASELINE_MS, findSeries, type MetricBaselines } from "./metric-baselines.ts";
import { callListLink } from "./suggested-actions.ts";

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

export class SlowdownDetector {
  readonly #startedAt: number;
  readonly #normal = new WeakMap<DurationSeries, Normal>();

  constructor(now: number) {
    this.#startedAt = now;
  }

  async find(
    scan: InvocationScan,
    baselines: MetricBaselines,
    all: readonly DurationSeries[],
  ): Promise<Finding[]> {
    const { engine, known } = scan;
    const slow: Array<readonly [DurationSeries, Finding]> = [];
    // A known slowdown stays open until its series has enough new samples to show that it has ended. After a restart, for
    // example, there are none.
    const unevaluated = new Map([...known].filter(([, { finding }]) => finding.kind === "slowdown"));
    for (const series of all) {
      if (series.latest.length < LATEST_MIN || series.service === OVERFLOW_LABEL) continue;
      await engine.pause();
      unevaluated.delete(identityOf(series));
      const finding = await this.#evaluate(scan, baselines, series);
      if (finding !== undefined) slow.push([series, finding]);
    }
    const continued = [...unevaluated.values()].filter(
      ({ finding, acknowledgedAt }) => !isAccepted(acknowledgedAt, scan.now) && isServed(scan, finding),
    );
    return [...continued.map(({ finding }) => finding), ...(await withoutConsequences(scan, slow))];
  }

  async #evaluate(
    scan: InvocationScan,
    baselines: MetricBaselines,
    series: DurationSeries,
  ): Promise<Finding | undefined> {
    const { now } = scan;
    const known = scan.known.get(identityOf(series));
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
          (await storedMean(baselines, series, normal.at, now)) ??
          normal.meanMs);
    const factor = known === undefined ? FACTOR : RECOVERED_FACTOR;
    const isSlow = (ms: number): boolean =>
      baselineMs !== undefined && ms >= Math.max(factor * baselineMs, baselineMs + INCREASE_MS_MIN);
    if (baselineMs !== undefined && isSlow(medianMs))
      return isServed(scan, series)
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
  { engine }: InvocationScan,
  { service = "", handler = "" }: Pick<Finding, "service" | "handler">,
): boolean {
  return engine.tables.service(service)?.handlers.has(handler) === true;
}

function identityOf({ service, handler, step }: DurationSeries): string {
  return `slowdown ${service}/${handler}${step === undefined ? "" : ` ${step}`}`;
}

/** Returns the mean of the history intervals that ended before `until`. */
async function storedMean(
  baselines: MetricBaselines,
  of: DurationSeries,
  until: number,
  now: number,
): Promise<number | undefined> {
  const kind = of.step === undefined ? "duration" : "step";
  const endedBy = (end: number, stepMs: number) => (point: MetricPoint) => point[0] + stepMs <= end;
  const points = [
    ...findSeries(await baselines.week(now), kind, of).filter(
      endedBy(Math.min(until, now - RECENT_BASELINE_MS), HOUR),
    ),
    ...findSeries(await baselines.recent(now), kind, of).filter(endedBy(until, FINE_TIER_STEP_MS)),
  ];
  return metricMean(points, BASELINE_MIN);
}

/** Omits each handler whose slowdown is explained by one of its steps or by a handler that it calls. */
async function withoutConsequences(
  scan: InvocationScan,
  all: ReadonlyArray<readonly [DurationSeries, Finding]>,
): Promise<Finding[]> {
  const slow = all.toSorted(([a], [b]) => Number(a.step === undefined) - Number(b.step === undefined));
  const explained = new Set(
    slow.flatMap(([series]) => (series.step === undefined ? [] : [formatHandler(series)])),
  );
  for (const [{ service, handler }] of slow.slice(0, FINDINGS_MAX)) {
    for await (const { source } of scan.rows({ service, handler, result: "success" }, CALLS_READ, "newest")) {
      const caller = source.kind === "invocation" ? scan.engine.tables.invocations.get(source.id) : undefined;
      if (caller !== undefined && formatHandler(caller.target) !== formatHandler({ service, handler }))
        explained.add(formatHandler(caller.target));
    }
  }
  return slow
    .flatMap(([series, finding]) =>
      series.step === undefined && explained.has(formatHandler(series)) ? [] : [finding],
    )
    .slice(0, FINDINGS_MAX);
}

function findingOf(series: DurationSeries, medianMs: number, baselineMs: number, since: number): Finding {
  const { service, handler, step, latest } = series;
  const subject =
    step === undefined ? formatHandler(series) : `Step "${shortenText(step)}" of ${formatHandler(series)}`;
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
    impact: `${calls} of the last ${countNoun(latest.length, "successful execution")} were slow`,
    outlook: "Callers wait longer, and queues may grow",
    calls,
    tags: [],
    page: consoleHref(["services", service]),
    actions: [callListLink("List the recent calls", { service, handler })],
    state: { baselineMs },
  };
}
