/** Draws the axes and the lines of a chart. `chart.tsx` adds the markers, the tooltip and the interaction. */
import type { JSX } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";

import { useTheme } from "../browser/theme.tsx";
import { useMediaQuery } from "../browser/use-media.ts";
import { axisTicks } from "./axis-ticks.ts";
import { formatChartValue, type ChartLine, type ChartSpec } from "./chart-spec.ts";
import { intervalCount, unelapsedFraction, type TimeBuckets } from "./intervals.ts";
import { timeTicks } from "./time-ticks.ts";

/** The space around the plot area, in pixels. */
export const PLOT_INSET = { top: 20, right: 8, bottom: 24, left: 62 } as const;
/** The minimum distance between two time labels, and between a label and the plot area, in pixels. */
const LABEL_SPACING = 64;
const LABEL_GAP = 6;
const DOT_RADIUS = 2;

type CanvasProps = {
  readonly spec: ChartSpec;
  readonly intervals: TimeBuckets;
  /** The width of the chart. The canvas is drawn again when it changes. */
  readonly width: number;
};

export function ChartCanvas({ spec, intervals, width }: CanvasProps): JSX.Element {
  const canvas = useRef<HTMLCanvasElement>(null);
  const theme = useTheme();
  // The pixel ratio changes when the user zooms, or moves the window to another screen.
  useMediaQuery(`(resolution: ${devicePixelRatio}dppx)`);
  const { from, to, stepMs } = intervals;
  const content = JSON.stringify([spec.lines, spec.quantity, spec.unit]);
  useLayoutEffect(() => {
    const context = canvas.current?.getContext("2d");
    if (context && width > PLOT_INSET.left + PLOT_INSET.right) draw(context, spec, intervals);
  }, [content, from, to, stepMs, width, theme, devicePixelRatio]);
  return <canvas class="canvas" ref={canvas} aria-hidden="true" />;
}

/** Resolves a CSS variable to "rgb(…)", because a canvas cannot use variables. */
function resolveColor({ canvas }: CanvasRenderingContext2D, variable: string): string {
  canvas.style.color = `var(--${variable})`;
  return getComputedStyle(canvas).color;
}

function draw(context: CanvasRenderingContext2D, spec: ChartSpec, intervals: TimeBuckets): void {
  const { canvas } = context;
  const { clientWidth: width, clientHeight: height } = canvas;
  // Setting the size also clears the canvas, and resets its context.
  canvas.width = Math.round(width * devicePixelRatio);
  canvas.height = Math.round(height * devicePixelRatio);
  context.scale(devicePixelRatio, devicePixelRatio);

  const { top, right, bottom, left } = PLOT_INSET;
  const [plotWidth, baseline] = [width - left - right, height - bottom];
  const ticks = axisTicks(
    spec.quantity,
    spec.lines.flatMap(({ values }) => values.filter((value) => value !== undefined)),
  );
  const [low = 0, high = 1] = [ticks.values[0], ticks.values.at(-1)];
  const scale = ticks.isLogarithmic ? Math.log : (value: number): number => value;
  const yOf = (value: number): number =>
    baseline - ((baseline - top) * (scale(Math.max(low, value)) - scale(low))) / (scale(high) - scale(low));
  const { from, stepMs } = intervals;
  const count = intervalCount(intervals);
  const xOf = (interval: number): number => left + (plotWidth * interval) / count;

  context.fillStyle = resolveColor(context, "line");
  for (const value of ticks.values) context.fillRect(left, Math.round(yOf(value)), plotWidth, 1);
  context.fillStyle = resolveColor(context, "soft");
  context.font = `11px ${getComputedStyle(canvas).fontFamily}`;
  context.textAlign = "right";
  context.textBaseline = "middle";
  for (const value of ticks.values)
    context.fillText(value === 0 ? "0" : formatChartValue(spec, value), left - LABEL_GAP, yOf(value));
  context.textAlign = "center";
  context.textBaseline = "top";
  for (const { time, label } of timeTicks(from, from + count * stepMs, plotWidth / LABEL_SPACING)) {
    const x = xOf((time - from) / stepMs);
    // Omit a label that the edge of the canvas would cut off.
    if (x + context.measureText(label).width / 2 <= width) context.fillText(label, x, baseline + LABEL_GAP);
  }

  // The first line is the most important one, so it is drawn last.
  for (const line of spec.lines.toReversed()) {
    // Each value is drawn in the middle of its interval.
    const points = line.values.map((value, index) =>
      value === undefined ? undefined : { x: xOf(index + 0.5), y: yOf(value) },
    );
    context.fillStyle = context.strokeStyle = resolveColor(context, strokeColor(line));
    if (line.isFilled === true) fillBelow(context, points, baseline);
    strokeLine(context, points, unelapsedFraction(intervals) > 0);
  }
}

/** A line that is zero throughout is gray, so that the absence of failures is not red. */
function strokeColor({ color, values }: ChartLine): string {
  return color !== "blue" && values.every((value = 0) => value === 0) ? "chart-gray" : `chart-${color}`;
}

/** One point for each interval. An interval without a value interrupts the line. */
type Points = ReadonlyArray<{ readonly x: number; readonly y: number } | undefined>;

function fillBelow(context: CanvasRenderingContext2D, points: Points, baseline: number): void {
  context.beginPath();
  for (const [index, point] of points.entries()) {
    if (point === undefined) continue;
    if (points[index - 1] === undefined) context.moveTo(point.x, baseline);
    context.lineTo(point.x, point.y);
    if (points[index + 1] === undefined) context.lineTo(point.x, baseline);
  }
  context.globalAlpha = 0.12;
  context.fill();
  context.globalAlpha = 1;
}

/** If the last interval is unfinished, the segment that leads to it is dashed. */
function strokeLine(context: CanvasRenderingContext2D, points: Points, isUnfinished: boolean): void {
  const [solid, dashed, dots] = [new Path2D(), new Path2D(), new Path2D()];
  const last = points.length - 1;
  const isGap = (index: number): boolean => index >= 0 && index <= last && points[index] === undefined;
  for (const [index, point] of points.entries()) {
    if (point === undefined) continue;
    const { x, y } = point;
    const previous = points[index - 1];
    if (previous === undefined) solid.moveTo(x, y);
    else if (isUnfinished && index === last) {
      dashed.moveTo(previous.x, previous.y);
      dashed.lineTo(x, y);
    } else solid.lineTo(x, y);
    // A dot shows the value next to each gap, and a value that has no neighbors.
    if (last === 0 || isGap(index - 1) || isGap(index + 1)) {
      dots.moveTo(x, y);
      dots.arc(x, y, DOT_RADIUS, 0, 2 * Math.PI);
    }
  }
  context.lineWidth = 1.75;
  context.lineJoin = "round";
  context.stroke(solid);
  context.setLineDash([3, 3]);
  context.stroke(dashed);
  context.setLineDash([]);
  context.fill(dots);
}
