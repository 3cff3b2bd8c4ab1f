/** Reads baselines from the history. The results are cached, so most checks do not read the history. */

import {
  DAY,
  HOUR,
  MINUTE,
  type MetricPoint,
  type MetricSeries,
  type MetricSeriesKind,
} from "@holdfast/protocol";

import type { MetricsHistory } from "../../admin/index.ts";

export const RECENT_BASELINE_MS = 6 * HOUR;

type CachedSeries = { readonly until: number; readonly series: readonly MetricSeries[] };

export class MetricBaselines {
  readonly #history: Pick<MetricsHistory, "read">;
  readonly #cache = new Map<number, CachedSeries>();

  constructor(history: Pick<MetricsHistory, "read">) {
    this.#history = history;
  }

  /** Returns the last week, at hourly resolution. */
  week(now: number): Promise<readonly MetricSeries[]> {
    return this.#read(now, 7 * DAY, ["failed", "duration", "step", "disk-free"], 30 * MINUTE);
  }

  /** Returns the last `RECENT_BASELINE_MS`, at five-minute resolution. */
  recent(now: number): Promise<readonly MetricSeries[]> {
    return this.#read(now, RECENT_BASELINE_MS, ["failed", "duration", "step"], MINUTE / 2);
  }

  async #read(now: number, lastMs: number, kinds: readonly MetricSeriesKind[], retentionMs: number) {
    const retained = this.#cache.get(lastMs);
    if (retained !== undefined && now < retained.until) return retained.series;
    const { series } = await this.#history.read({ lastMs, kinds });
    this.#cache.set(lastMs, { until: now + retentionMs, series });
    return series;
  }
}

export function findSeries(
  all: readonly MetricSeries[],
  kind: MetricSeriesKind,
  { service, handler, step }: { readonly service: string; readonly handler: string; readonly step?: string },
): readonly MetricPoint[] {
  const isMeant = (one: MetricSeries): boolean =>
    one.kind === kind && one.service === service && one.handler === handler && one.step === step;
  return all.find(isMeant)?.points ?? [];
}
