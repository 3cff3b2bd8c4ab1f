/** The axis and the bars of a timeline, in which each row shows when something ran. The styles are in `timeline.css`. */
import type { ComponentChildren, JSX } from "preact";

import { formatElapsed } from "../text/format-time.ts";
import { ceilToNiceDuration } from "./axis-ticks.ts";

/** The time range of a timeline, in epoch milliseconds. `to` must be greater than `from`. */
export type TimeScale = { readonly from: number; readonly to: number };

/** The fill of a bar, as defined in `timeline.css`. */
export type TimelineBarFill =
  | "done"
  | "run"
  | "retry"
  | "recovered"
  | "stop"
  | "ask"
  | "queue"
  | "sleep"
  | "call"
  | "rest"
  | "attempt";

const TICKS_MAX = 5;
/** The share of the axis that can have labels. A label at the very end would not fit. */
const LABELLED = 0.88;

function tickInterval({ from, to }: TimeScale): number {
  return ceilToNiceDuration((to - from) / TICKS_MAX);
}

type TimelineProps = { readonly scale: TimeScale; readonly children: ComponentChildren };

/** Shows the axis above the rows. Each row is an element with the class "line" that contains a `TimelineTrack`. */
export function Timeline({ scale, children }: TimelineProps): JSX.Element {
  const share = tickInterval(scale) / (scale.to - scale.from);
  return (
    <div class="timeline" style={{ "--tick": `${share * 100}%` }}>
      <div class="axis" aria-hidden="true">
        <span class="track">
          {Array.from({ length: Math.floor(LABELLED / share) + 1 }, (_, index) => (
            <span key={index} style={{ left: `${index * share * 100}%` }}>
              {index === 0 ? "0" : formatElapsed(index * tickInterval(scale))}
            </span>
          ))}
        </span>
        <span class="took">Duration</span>
      </div>
      {children}
    </div>
  );
}

export type TimelineSpan = {
  readonly from: number;
  /** Undefined while the span is in progress. It then extends to the end of the scale. */
  readonly to: number | undefined;
  readonly fill: TimelineBarFill;
};

type TimelineTrackProps = { readonly scale: TimeScale; readonly spans: readonly TimelineSpan[] };

export function TimelineTrack({ scale, spans }: TimelineTrackProps): JSX.Element {
  const percentAt = (time: number): number =>
    Math.min(1, Math.max(0, (time - scale.from) / (scale.to - scale.from))) * 100;
  return (
    <span class="track" aria-hidden="true">
      {spans.map(({ from, to, fill }, index) => (
        <i
          key={index}
          class={to === undefined ? `f-${fill} open` : `f-${fill}`}
          style={{
            left: `min(${percentAt(from)}%, 100% - 4px)`,
            width: `${percentAt(to ?? scale.to) - percentAt(from)}%`,
          }}
        />
      ))}
    </span>
  );
}
