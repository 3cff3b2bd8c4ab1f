/** Keeps the most recent durations of each handler and step. Unlike a mean, their median is not skewed by one slow call. */

export const LATEST_DURATIONS_MAX = 9;
/** Beyond this number of series, the least recently updated one is dropped. */
const SERIES_MAX = 1_000;

type Measured = { readonly service: string; readonly handler: string; readonly step?: string };

export type DurationSeries = Measured & {
  /** The durations in milliseconds, oldest first. */
  readonly latest: number[];
  /** The count and sum of all values that have ever been added to `latest`. */
  count: number;
  sumMs: number;
};

export function addLatestDuration(latest: number[], ms: number): void {
  if (latest.push(ms) > LATEST_DURATIONS_MAX) latest.shift();
}

export class LatestDurations {
  readonly #series = new Map<string, DurationSeries>();

  add(of: Measured, values: readonly number[]): void {
    if (values.length === 0) return;
    const key = JSON.stringify([of.service, of.handler, of.step]);
    const series = this.#series.get(key) ?? { ...of, latest: [], count: 0, sumMs: 0 };
    for (const ms of values) {
      addLatestDuration(series.latest, ms);
      series.count += 1;
      series.sumMs += ms;
    }
    this.#series.delete(key);
    this.#series.set(key, series);
    const [oldest = ""] = this.#series.keys();
    if (this.#series.size > SERIES_MAX) this.#series.delete(oldest);
  }

  all(): readonly DurationSeries[] {
    return [...this.#series.values()];
  }
}
