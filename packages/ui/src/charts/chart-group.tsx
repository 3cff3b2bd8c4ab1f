/** Charts over the same time range, with one cursor. Zooming in changes the time range in the URL. */
import type { JSX } from "preact";
import { useState } from "preact/hooks";

import { PHONE_MEDIA_QUERY, useMediaQuery } from "../browser/use-media.ts";
import type { ChartMarker, ChartSpec } from "./chart-spec.ts";
import { Chart, ChartSummary } from "./chart.tsx";
import { intervalCount, type TimeBuckets } from "./intervals.ts";
import { zoomToTimeRange } from "./time-range.tsx";

type ChartGroupProps = {
  readonly charts: readonly ChartSpec[];
  readonly intervals: TimeBuckets;
  readonly markers?: readonly ChartMarker[];
  /** If true, a phone shows the summaries of all charts as tiles, and only the chart of the selected tile. */
  readonly hasTiles?: boolean;
};

export function ChartGroup({
  charts,
  intervals,
  markers = [],
  hasTiles = false,
}: ChartGroupProps): JSX.Element {
  const [pointed, setPointed] = useState<number>();
  const [selected, setSelected] = useState(0);
  const showsTiles = useMediaQuery(PHONE_MEDIA_QUERY) && hasTiles && charts.length > 1;
  const cursor = pointed !== undefined && pointed < intervalCount(intervals) ? pointed : undefined;
  const common = { intervals, markers, cursor, onCursor: setPointed, onZoom: zoomToTimeRange };
  return (
    <div class={showsTiles ? "charts tiled" : "charts"} data-count={charts.length}>
      {showsTiles &&
        charts.map((spec, index) => (
          <button key={spec.title} aria-pressed={index === selected} onClick={() => setSelected(index)}>
            <ChartSummary spec={spec} />
          </button>
        ))}
      {charts.map(
        (spec, index) =>
          (!showsTiles || index === selected) && <Chart key={`chart ${index}`} spec={spec} {...common} />,
      )}
    </div>
  );
}

/** Reserves the space of a group's charts while their data is loading, so that the page does not move. */
export function ChartPlaceholders({ count }: { readonly count: number }): JSX.Element {
  return (
    <div class="charts loading" data-count={count} aria-hidden="true">
      {Array.from({ length: count }, (_, index) => (
        <div key={index} class="chart" />
      ))}
    </div>
  );
}
