/** Values over time. It knows nothing of what they mean. Pointing at it, or the arrow keys, read one interval. */
import { shownLine } from "@holdfast/protocol";
import type { ComponentChildren, JSX } from "preact";
import { useState } from "preact/hooks";

import { shownMoment } from "./shown-time.ts";

export type PlotLine = {
  readonly name: string;
  /** Default: the colour of text. */
  readonly tone?: "retry" | "stop";
  /** By the start of their interval. */
  readonly values: ReadonlyMap<number, number>;
};

export type PlotRange = { readonly from: number; readonly to: number; readonly stepMs: number };

type PlotProps = {
  readonly title: string;
  /** What it says, in words, for those who would rather read. */
  readonly children: ComponentChildren;
  readonly range: PlotRange;
  readonly lines: readonly PlotLine[];
  readonly marks?: ReadonlyArray<{ readonly at: number; readonly name: string }>;
  readonly shown: (value: number) => string;
  /** An interval without a value is 0. Default: it is unknown, and the line goes past it. */
  readonly counts?: boolean;
};

const SIZE = 100;
/** A line at the very top would look like a border. */
const HEIGHT_USED = 88;
const MOVES: Readonly<Record<string, number>> = {
  ArrowLeft: -1,
  ArrowRight: 1,
  PageUp: -12,
  PageDown: 12,
  Home: -Infinity,
  End: Infinity,
};

export function Plot({
  title,
  children,
  range,
  lines,
  marks = [],
  shown,
  counts = false,
}: PlotProps): JSX.Element {
  const { from, to, stepMs } = range;
  const [pointed, setPointed] = useState<number>();
  const times = Array.from(
    { length: Math.floor((to - from) / stepMs) + 1 },
    (_, step) => from + step * stepMs,
  );
  const last = times.length - 1;
  const top = Math.max(0, ...lines.flatMap(({ values }) => [...values.values()]));
  // A value stands in the middle of its interval.
  const x = (at: number): number => ((at - from) / (times.length * stepMs)) * SIZE;
  const valueAt = ({ values }: PlotLine, at: number): number | undefined =>
    values.get(at) ?? (counts ? 0 : undefined);
  const pathOf = (line: PlotLine): string =>
    times
      .flatMap((at) => {
        const value = valueAt(line, at);
        return value === undefined
          ? []
          : [`${x(at + stepMs / 2).toFixed(2)} ${(SIZE - (value / (top || 1)) * HEIGHT_USED).toFixed(2)}`];
      })
      .map((point, place) => (place === 0 ? `M${point}h0` : `L${point}`))
      .join("");
  const point = (step: number): void => setPointed(Math.max(0, Math.min(last, step)));
  const at = times[pointed ?? last] ?? from;
  const reading = [
    ...lines.map(
      (line) =>
        `${line.name} ${((value) => (value === undefined ? "none" : shown(value)))(valueAt(line, at))}`,
    ),
    ...marks.flatMap((mark) => (mark.at >= at && mark.at < at + stepMs ? [mark.name] : [])),
  ];
  const said = shownLine(`${shownMoment(at, to)}: ${reading.join(", ")}`);
  return (
    <figure class="plot">
      <figcaption>
        <b>{shownLine(title)}</b> <span>{children}</span>
      </figcaption>
      <div
        role="slider"
        tabIndex={0}
        aria-label={shownLine(title)}
        aria-valuemin={0}
        aria-valuemax={last}
        aria-valuenow={pointed ?? last}
        aria-valuetext={said}
        onPointerMove={({ clientX, currentTarget }) => {
          const { left, width } = currentTarget.getBoundingClientRect();
          point(Math.floor(((clientX - left) / width) * times.length));
        }}
        onPointerLeave={() => setPointed(undefined)}
        onBlur={() => setPointed(undefined)}
        onKeyDown={(event) => {
          const move = MOVES[event.key];
          if (move === undefined) return;
          event.preventDefault();
          point((pointed ?? last) + move);
        }}
      >
        <svg viewBox={`0 0 ${SIZE} ${SIZE}`} preserveAspectRatio="none" aria-hidden="true">
          {marks.map((mark) => (
            <path key={mark.at} class="mark" d={`M${x(mark.at)} 0V${SIZE}`} />
          ))}
          {lines.map((line) => (
            <path key={line.name} class={line.tone} d={pathOf(line)} />
          ))}
          {pointed !== undefined && <path class="pointed" d={`M${x(at + stepMs / 2)} 0V${SIZE}`} />}
        </svg>
      </div>
      <p aria-hidden="true">
        {pointed === undefined ? (
          <>
            <span>{shownMoment(from, to)}</span>
            <span>at most {shown(top)}</span>
            <span>now</span>
          </>
        ) : (
          said
        )}
      </p>
    </figure>
  );
}
