/** The time range of a page's charts. It is stored in the URL as `last=1h`, or as `from` and `to` in epoch milliseconds. */
import { MINUTE, parseDuration, SECOND } from "@holdfast/protocol";
import type { ComponentChildren, JSX } from "preact";

import { hrefTo, parseRoute, type UiRoute } from "../browser/route.ts";
import { Icon } from "../components/icon.tsx";
import { formatTimeRange } from "../text/format-time.ts";

export const RANGE_PRESETS = ["15m", "1h", "6h", "24h", "7d", "30d"] as const;
export type RangePreset = (typeof RANGE_PRESETS)[number];

export type TimeRange = { readonly last: RangePreset } | { readonly from: number; readonly to: number };

/** The latest time that a `Date` can represent. */
const TIME_MAX = 8.64e15;

/** Reads the range from a URL query. An invalid range yields the fallback, which the picker then shows as selected. */
export function parseTimeRange(query: UiRoute["query"], fallback: RangePreset): TimeRange {
  const [from, to] = [Number(query["from"]), Number(query["to"])];
  if (Number.isInteger(from) && Number.isInteger(to) && from > 0 && from < to && to < TIME_MAX)
    return { from, to };
  return { last: RANGE_PRESETS.find((preset) => preset === query["last"]) ?? fallback };
}

export function timeRangeToQuery(range: TimeRange): Readonly<Record<string, string>> {
  return "last" in range ? range : { from: String(range.from), to: String(range.to) };
}

export function rangeLengthMs(range: TimeRange): number {
  return "last" in range ? (parseDuration(range.last) ?? 0) : range.to - range.from;
}

/**
 * Returns how often the data of a range is fetched again, or undefined if the range has ended. A longer range changes more
 * slowly and costs the server more.
 */
export function refreshIntervalMs(range: TimeRange): number | undefined {
  if ("to" in range && range.to < Date.now()) return undefined;
  return Math.min(5 * MINUTE, Math.max(10 * SECOND, rangeLengthMs(range) / 1_000));
}

function rangeLink(range: Readonly<Record<string, string | undefined>>): string {
  const { path, query } = parseRoute(location.hash);
  return hrefTo(path, { ...query, from: undefined, to: undefined, ...range });
}

/** Shows a fixed range. The URL keeps `last`, so that resetting the zoom returns to it. */
export function zoomToTimeRange(from: number, to: number): void {
  location.hash = rangeLink({ from: String(from), to: String(to) });
}

type PickerProps = { readonly range: TimeRange; readonly presets?: readonly RangePreset[] };

export function TimeRangePicker({ range, presets = RANGE_PRESETS }: PickerProps): JSX.Element {
  return (
    <ul class="segments" aria-label="Time range">
      {presets.map((last) => (
        <li key={last}>
          <a
            href={rangeLink({ last })}
            aria-current={"last" in range && range.last === last ? "true" : undefined}
          >
            {last}
          </a>
        </li>
      ))}
    </ul>
  );
}

type ZoomBarProps = {
  readonly range: TimeRange;
  readonly children?: ComponentChildren;
};

export function ZoomBar({ range, children }: ZoomBarProps): JSX.Element | null {
  if ("last" in range) return null;
  return (
    <div class="zoom-bar" role="group" aria-label="Selected range">
      <b>
        <Icon name="clock" /> {formatTimeRange(range.from, range.to, Date.now())}
      </b>
      {children}
      <a class="button" href={rangeLink({})}>
        Reset zoom
      </a>
    </div>
  );
}
