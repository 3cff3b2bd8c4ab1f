/** A time series chart with a summary, a legend, named markers and a tooltip. */
import { escapeLine } from "@holdfast/protocol";
import type { JSX, RefObject } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";

import { SafeText } from "../components/escaped-text.tsx";
import { Icon } from "../components/icon.tsx";
import { formatTimeRange } from "../text/format-time.ts";
import { ChartCanvas, PLOT_INSET } from "./canvas.tsx";
import { formatChartValue, type ChartMarker, type ChartSpec } from "./chart-spec.ts";
import { intervalCount, unelapsedFraction, type TimeBuckets } from "./intervals.ts";
import { layOutChartMarkers, type PlacedChartMarker } from "./marker-labels.ts";
import { useChartCursor, type ChartCursorProps } from "./use-cursor.ts";

export type ChartProps = ChartCursorProps & {
  readonly spec: ChartSpec;
  readonly markers: readonly ChartMarker[];
};

export function Chart(props: ChartProps): JSX.Element {
  const { spec, intervals, markers, cursor } = props;
  const { title, lines, link } = spec;
  const { handlers, selection, isActive } = useChartCursor(props);
  const [body, width] = useWidth();
  const count = intervalCount(intervals);
  const percent = (index: number): string => `${(index / count) * 100}%`;
  const reading = readingAt(props, cursor ?? count - 1);
  const { top, right, bottom, left } = PLOT_INSET;
  return (
    <figure class="chart" aria-label={escapeLine(title)}>
      <div class="chart-head">
        <ChartSummary spec={spec} />
        {link !== undefined && (
          <a href={link.href}>
            {link.name} <Icon name="arrow" />
          </a>
        )}
      </div>
      <div class="chart-body" ref={body}>
        <ChartCanvas spec={spec} intervals={intervals} width={width} />
        <div
          class="plot-area"
          style={{ inset: `${top}px ${right}px ${bottom}px ${left}px` }}
          role="slider"
          tabIndex={0}
          aria-label={escapeLine(title)}
          aria-valuemin={0}
          aria-valuemax={count - 1}
          aria-valuenow={cursor ?? count - 1}
          aria-valuetext={screenReaderText(reading)}
          {...handlers}
        >
          <Markers placed={layOutChartMarkers(intervals, markers, width - left - right)} />
          {lines.every(({ values }) => values.every((value) => value === undefined)) && (
            <p>No data in this time range</p>
          )}
          {selection !== undefined && (
            <i
              class="selected"
              style={{ left: percent(selection.first), width: percent(selection.last + 1 - selection.first) }}
            />
          )}
          {cursor !== undefined && <i class="cursor" style={{ left: percent(cursor + 0.5) }} />}
          {cursor !== undefined && isActive && <Tooltip reading={reading} share={(cursor + 0.5) / count} />}
        </div>
      </div>
      <ul class="chart-legend">
        {lines.map(({ name, color }) => (
          <li key={name}>
            <i class={color} /> {name}
          </li>
        ))}
      </ul>
    </figure>
  );
}

export function ChartSummary({
  spec: { title, figure, caption, tone },
}: {
  readonly spec: ChartSpec;
}): JSX.Element {
  return (
    <span class="chart-summary">
      <SafeText>{title}</SafeText> <b class={tone}>{figure}</b> <small>{caption}</small>
    </span>
  );
}

/** Returns a ref for an element, and the element's width in pixels. */
function useWidth(): readonly [RefObject<HTMLDivElement | null>, number] {
  const element = useRef<HTMLDivElement>(null);
  const [width, setWidth] = useState(0);
  useLayoutEffect(() => {
    const measure = (): void => setWidth(element.current?.clientWidth ?? 0);
    const observer = new ResizeObserver(measure);
    if (element.current !== null) observer.observe(element.current);
    measure();
    return () => observer.disconnect();
  }, []);
  return [element, width];
}

function Markers({ placed }: { readonly placed: readonly PlacedChartMarker[] }): JSX.Element {
  return (
    <>
      {placed.map(({ x, label, side, room }, index) => (
        <i key={index} class="marker" style={{ left: `${x}px` }}>
          {label !== undefined && (
            <span class={side} style={{ maxWidth: `${room}px` }}>
              <SafeText>{label}</SafeText>
            </span>
          )}
        </i>
      ))}
    </>
  );
}

/** What a chart shows for one interval. */
type Reading = {
  readonly time: string;
  readonly values: ReadonlyArray<{ readonly name: string; readonly color: string; readonly text: string }>;
  readonly notes: readonly string[];
};

const MARKERS_NAMED_MAX = 4;

function readingAt({ spec, intervals, markers }: ChartProps, index: number): Reading {
  const from = intervals.from + index * intervals.stepMs;
  const to = from + intervals.stepMs;
  const names = markers.filter(({ at }) => at >= from && at < to).map(({ name }) => name);
  return {
    time: formatTimeRange(from, to, Date.now()),
    values: spec.lines.map(({ name, color, values }) => {
      const value = values[index];
      return { name, color, text: value === undefined ? "no data" : formatChartValue(spec, value) };
    }),
    notes: [
      ...names.slice(0, MARKERS_NAMED_MAX),
      ...(names.length > MARKERS_NAMED_MAX ? [`and ${names.length - MARKERS_NAMED_MAX} more`] : []),
      ...(isUnfinished(intervals, index)
        ? [spec.quantity === "rate" ? "In progress, estimated" : "In progress"]
        : []),
    ],
  };
}

function isUnfinished(intervals: TimeBuckets, index: number): boolean {
  return index === intervalCount(intervals) - 1 && unelapsedFraction(intervals) > 0;
}

function screenReaderText({ time, values, notes }: Reading): string {
  return escapeLine(
    `${time}: ${[...values.map(({ name, text }) => `${name} ${text}`), ...notes].join(", ")}`,
  );
}

/** @param share The position of the cursor, from 0 to 1. The tooltip appears on the side that has more room. */
function Tooltip({ reading, share }: { readonly reading: Reading; readonly share: number }): JSX.Element {
  const style =
    share < 0.5
      ? { left: `min(${share * 100}% + 12px, 100% - var(--width))` }
      : { right: `min(${(1 - share) * 100}% + 12px, 100% + ${PLOT_INSET.left}px - var(--width))` };
  return (
    <div class="tooltip" style={style} aria-hidden="true">
      <time>{reading.time}</time>
      {reading.values.map(({ name, color, text }) => (
        <p key={name}>
          <i class={color} /> {name} <b>{text}</b>
        </p>
      ))}
      {reading.notes.map((note, index) => (
        <small key={index}>
          <SafeText>{note}</SafeText>
        </small>
      ))}
    </div>
  );
}
