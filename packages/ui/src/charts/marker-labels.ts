/** Places the names of a chart's markers so that they never overlap. */
import type { ChartMarker } from "./chart-spec.ts";
import { intervalCount, type TimeBuckets } from "./intervals.ts";

export type PlacedChartMarker = {
  /** The position in pixels. */
  readonly x: number;
  /** Undefined if this marker shares the label of a later one. */
  readonly label: string | undefined;
  /** The side of the line on which the label appears. */
  readonly side: "before" | "after";
  /** The maximum width of the label, in pixels. */
  readonly room: number;
};

const CHARACTER_PIXELS = 7;
const PADDING_PIXELS = 12;

/** Markers that share the label of the newest one. */
type Group = Omit<PlacedChartMarker, "label"> & {
  readonly label: string;
  /** The names, oldest first. */
  readonly names: readonly string[];
  /** The positions of the other markers. */
  readonly others: readonly number[];
  /** The labels of newer groups occupy the space after this position. */
  readonly limit: number;
};

/**
 * Returns the markers within the intervals, newest first. If a marker has no room for its name, it shares the next newer
 * label. A label takes at most half of the `width`, so the newest marker always has a label.
 */
export function layOutChartMarkers(
  intervals: TimeBuckets,
  markers: readonly ChartMarker[],
  width: number,
): readonly PlacedChartMarker[] {
  const length = intervalCount(intervals) * intervals.stepMs;
  const visible = markers
    .map(({ at, name }) => ({ x: ((at - intervals.from) / length) * width, name }))
    .filter(({ x }) => x >= 0 && x <= width)
    .toSorted((a, b) => a.x - b.x)
    .toReversed();
  const groups: Group[] = [];
  for (const { x, name } of visible) {
    const newer = groups.at(-1);
    const limit = newer === undefined ? width : newer.side === "after" ? newer.x : newer.x - newer.room;
    const room = Math.min(width / 2, labelWidth(name));
    const side = x + room <= limit ? "after" : x <= limit && x >= room ? "before" : undefined;
    if (side !== undefined) groups.push({ x, label: name, names: [name], side, room, limit, others: [] });
    else if (newer !== undefined) groups[groups.length - 1] = addToGroup(newer, x, name, width);
  }
  return groups.flatMap(({ x, label, side, room, others }) => [
    { x, label, side, room },
    ...others.map((other) => ({ x: other, label: undefined, side, room })),
  ]);
}

function labelWidth(label: string): number {
  return label.length * CHARACTER_PIXELS + PADDING_PIXELS;
}

/** Adds an older marker to a group. If the names do not all fit, the label counts them, and the tooltip names them. */
function addToGroup(group: Group, x: number, name: string, width: number): Group {
  const names = [name, ...group.names];
  const available = Math.min(width / 2, group.side === "after" ? group.limit - group.x : group.x);
  const label = labelWidth(names.join(", ")) <= available ? names.join(", ") : `${names.length} changes`;
  return {
    ...group,
    label,
    names,
    room: Math.min(labelWidth(label), available),
    others: [...group.others, x],
  };
}
