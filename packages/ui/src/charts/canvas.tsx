/** Draws the axes and the lines of a chart with uPlot. `chart.tsx` adds the markers, the tooltip and the interaction. */
import { DAY, MINUTE } from "@holdfast/protocol";
import type { JSX } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";
import uPlot from "uplot";

import { useTheme } from "../browser/theme.tsx";
import { formatTimeOfDay, formatDay } from "../text/format-time.ts";
import { axisTicks } from "./axis-ticks.ts";
import { formatChartValue, type ChartLine, type ChartSpec } from "./chart-spec.ts";
import { intervalCount, unelapsedFraction, type TimeBuckets, type IntervalValues } from "./intervals.ts";

/** The space around the plot area, in pixels. */
export const PLOT_INSET = { top: 20, right: 8, bottom: 24, left: 62 } as const;

type CanvasProps = {
  readonly spec: ChartSpec;
  readonly intervals: TimeBuckets;
  /** The width of the chart. The canvas is drawn again when it changes. */
  readonly width: number;
};

export function ChartCanvas({ spec, intervals, width }: CanvasProps): JSX.Element {
  const box = useRef<HTMLDivElement>(null);
  const theme = useTheme();
  const { from, to, stepMs } = intervals;
  useLayoutEffect(() => {
    if (box.current === null || width === 0) return undefined;
    const plot = draw(box.current, spec, intervals);
    return () => plot.destroy();
  }, [JSON.stringify([spec.lines, spec.quantity, spec.unit]), from, to, stepMs, width, theme]);
  return <div class="canvas" ref={box} aria-hidden="true" />;
}

/** Resolves a CSS variable to "rgb(…)", because a canvas cannot use variables. */
function resolveColor(box: HTMLElement, variable: string): string {
  box.style.color = `var(--${variable})`;
  return getComputedStyle(box).color;
}

function draw(box: HTMLElement, spec: ChartSpec, intervals: TimeBuckets): uPlot {
  const { lines, quantity } = spec;
  const { from, stepMs } = intervals;
  const count = intervalCount(intervals);
  const ticks = axisTicks(
    quantity,
    lines.flatMap(({ values }) => values.filter((value) => value !== undefined)),
  );
  const [low = 0, high = 1] = [ticks.values[0], ticks.values.at(-1)];
  const axis = {
    stroke: resolveColor(box, "soft"),
    font: `11px ${getComputedStyle(box).fontFamily}`,
    ticks: { show: false },
    gap: 6,
  };
  // The first line is the most important one, so it is drawn last.
  const parts = lines
    .toReversed()
    .flatMap((line) =>
      splitLine(line, resolveColor(box, strokeColor(line)), unelapsedFraction(intervals) > 0),
    );
  const options: uPlot.Options = {
    width: box.clientWidth,
    height: box.clientHeight,
    ms: 1,
    padding: [PLOT_INSET.top, PLOT_INSET.right, 0, 0],
    legend: { show: false },
    cursor: { show: false },
    scales: {
      x: { range: () => [from, from + count * stepMs] },
      y: { range: () => [low, high], ...(ticks.isLogarithmic ? { distr: 3 } : {}) },
    },
    axes: [
      { ...axis, size: PLOT_INSET.bottom, space: 64, grid: { show: false }, values: timeLabels },
      {
        ...axis,
        size: PLOT_INSET.left,
        grid: { stroke: resolveColor(box, "line"), width: 1 },
        splits: () => [...ticks.values],
        filter: (_, values) => values,
        values: (_, values) => values.map((value) => (value === 0 ? "0" : formatChartValue(spec, value))),
      },
    ],
    series: [{}, ...parts.map(({ series }) => series)],
  };
  // Each value is drawn in the middle of its interval.
  const times = Array.from({ length: count }, (_, index) => from + (index + 0.5) * stepMs);
  const data = parts.map(({ values }) =>
    values.map((value) => (value === undefined ? null : Math.max(low, value))),
  );
  return new uPlot(options, [times, ...data], box);
}

type Segment = { readonly series: uPlot.Series; readonly values: IntervalValues };

/** A line that is zero throughout is gray, so that the absence of failures is not red. */
function strokeColor({ color, values }: ChartLine): string {
  return color !== "blue" && values.every((value = 0) => value === 0) ? "chart-gray" : `chart-${color}`;
}

/** Splits a line into a solid part and, if the last interval is unfinished, a dashed segment that leads to it. */
function splitLine(
  { values, isFilled }: ChartLine,
  stroke: string,
  isUnfinished: boolean,
): readonly Segment[] {
  const last = values.length - 1;
  const fill = isFilled === true ? { fill: stroke.replace(/^rgb\((.*)\)$/, "rgba($1, 0.12)") } : {};
  // A line ends at an interval without a value. A dot shows the value at each such end, and a value that has no neighbors.
  const isMissing = (index: number): boolean => index >= 0 && index <= last && values[index] === undefined;
  const dots = [...values.keys()].filter(
    (index) => last === 0 || isMissing(index - 1) || isMissing(index + 1),
  );
  const series = {
    stroke,
    width: 1.75,
    ...fill,
    points: { show: false, size: 4, fill: stroke, filter: dots },
  };
  if (!isUnfinished) return [{ series, values }];
  return [
    { series, values: values.map((value, index) => (index < last ? value : undefined)) },
    {
      series: { ...series, dash: [3, 3] },
      values: values.map((value, index) => (index < last - 1 ? undefined : value)),
    },
  ];
}

/** Half the width of a time label, in pixels. */
const LABEL_REACH = 22;

function timeLabels(plot: uPlot, times: number[], _axis: number, _space: number, stepMs: number): string[] {
  const { min = 0, max = 1 } = plot.scales["x"] ?? {};
  const msPerPixel = (max - min) / (plot.width - PLOT_INSET.left - PLOT_INSET.right);
  return times.map((time) => {
    // The edge of the canvas would cut off this label.
    if ((max - time) / msPerPixel + PLOT_INSET.right < LABEL_REACH) return "";
    const clock = formatTimeOfDay(time, stepMs < MINUTE);
    return stepMs >= DAY || clock === "00:00" ? formatDay(time) : clock;
  });
}
