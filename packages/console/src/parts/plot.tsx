/** A generic time series plot. Hovering or using the arrow keys shows the values of one interval. */
import { shownLine } from "@holdfast/protocol";
import { shownMoment } from "@holdfast/ui";
import type { ComponentChildren, JSX } from "preact";
import { useState } from "preact/hooks";

export type PlotLine = {
  readonly name: string;
  /** The line's color. Defaults to the text color. */
  readonly tone?: "retry" | "stop";
  /** The values, keyed by the start time of their interval. */
  readonly values: ReadonlyMap<number, number>;
};

export type PlotRange = { readonly from: number; readonly to: number; readonly stepMs: number };

type PlotProps = {
  readonly title: string;
  /** A text summary of the plot. */
  readonly children: ComponentChildren;
  readonly range: PlotRange;
  readonly lines: readonly PlotLine[];
  readonly marks?: ReadonlyArray<{ readonly at: number; readonly name: string }>;
  readonly shown: (value: number) => string;
  /** If true, an interval without a value counts as 0. By default, its value is unknown and the line continues across it. */
  readonly counts?: boolean;
};

const SIZE = 100;
/** The percentage of the height that the lines can use. A line at the very top would look like a border. */
const HEIGHT_USED = 88;
const MOVES: Readonly<Record<string, number>> = {
  ArrowLeft: -1,
  ArrowRight: 1,
  PageUp: -12,
  PageDown: 12,
  Home: -Infinity,
  End: Infinity,
};

export function Plot(props: PlotProps): JSX.Element {
  const { title, children, range, lines, marks = [], shown } = props;
  const { from, to, stepMs } = range;
  const [pointed, setPointed] = useState<number>();
  const last = Math.floor((to - from) / stepMs);
  const times = Array.from({ length: last + 1 }, (_, step) => from + step * stepMs);
  const top = Math.max(0, ...lines.flatMap(({ values }) => [...values.values()]));
  const x = (at: number): number => ((at - from) / (times.length * stepMs)) * SIZE;
  // Each value is drawn in the middle of its interval.
  const pathOf = (line: PlotLine): string =>
    pathThrough(
      times.map((at) => [x(at + stepMs / 2), valueAt(props, line, at)]),
      top,
    );
  const point = (step: number): void => setPointed(Math.max(0, Math.min(last, step)));
  const at = times[pointed ?? last] ?? from;
  const said = readingAt(props, at);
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
        {(pointed === undefined ? [shownMoment(from, to), `max ${shown(top)}`, "now"] : [said]).map(
          (text) => (
            <span key={text}>{text}</span>
          ),
        )}
      </p>
    </figure>
  );
}

function valueAt({ counts = false }: PlotProps, { values }: PlotLine, at: number): number | undefined {
  return values.get(at) ?? (counts ? 0 : undefined);
}

/**
 * Builds the SVG path. A single point is drawn as a dot. The line stays flat across intervals without a value, because a
 * slope would suggest that the value changed earlier than it did.
 */
function pathThrough(
  points: ReadonlyArray<readonly [x: number, value: number | undefined]>,
  top: number,
): string {
  let path = "";
  for (const [place, [x, value]] of points.entries()) {
    if (value === undefined) continue;
    const point = `${x.toFixed(2)} ${(SIZE - (value / (top || 1)) * HEIGHT_USED).toFixed(2)}`;
    const [xBefore = x, before] = points[place - 1] ?? [];
    path += path === "" ? `M${point}h0` : `${before === undefined ? `H${xBefore.toFixed(2)}` : ""}L${point}`;
  }
  return path;
}

/** Formats the values of one interval, such as "14:00:00: calls 12, release of dp_1". */
function readingAt(props: PlotProps, at: number): string {
  const { range, lines, marks = [], shown } = props;
  const values = lines.map((line) => {
    const value = valueAt(props, line, at);
    return `${line.name} ${value === undefined ? "none" : shown(value)}`;
  });
  const marked = marks.flatMap((mark) => (mark.at >= at && mark.at < at + range.stepMs ? [mark.name] : []));
  return shownLine(`${shownMoment(at, range.to)}: ${[...values, ...marked].join(", ")}`);
}
