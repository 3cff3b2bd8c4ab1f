/**
 * The cursor and the range selection of a chart. Pointing or the arrow keys move the cursor. Dragging selects a range and zooms
 * in. With the keyboard, Shift and the arrow keys select a range, and Enter zooms in.
 */
import type { JSX } from "preact";
import { useState } from "preact/hooks";

import { intervalCount, type TimeBuckets } from "./intervals.ts";

export type ChartCursorProps = {
  readonly intervals: TimeBuckets;
  /** The index of the interval under the cursor. The charts of a group share one cursor. */
  readonly cursor: number | undefined;
  readonly onCursor: (index: number | undefined) => void;
  /** Receives the selected range in epoch milliseconds. */
  readonly onZoom: (from: number, to: number) => void;
};

type Cursor = {
  readonly handlers: Pick<
    JSX.IntrinsicElements["div"],
    | "onPointerDown"
    | "onPointerMove"
    | "onPointerUp"
    | "onPointerLeave"
    | "onPointerCancel"
    | "onKeyDown"
    | "onBlur"
  >;
  /** The indexes of the selected intervals. */
  readonly selection: { readonly first: number; readonly last: number } | undefined;
  /** True if the user moved the cursor in this chart. */
  readonly isActive: boolean;
};

const MOVES: Readonly<Record<string, number>> = {
  ArrowLeft: -1,
  ArrowRight: 1,
  PageUp: 10,
  PageDown: -10,
  Home: -Infinity,
  End: Infinity,
};
/** A pointer must move this many pixels to select a range, so that a click or a tap does not zoom. */
const DRAG_PIXELS_MIN = 8;

export function useChartCursor({ intervals, cursor, onCursor, onZoom }: ChartCursorProps): Cursor {
  /** Where the selection began. `x` is the position of the pointer, if the selection began with a pointer. */
  const [anchor, setAnchor] = useState<{ readonly index: number; readonly x?: number }>();
  const [isActive, setIsActive] = useState(false);
  const count = intervalCount(intervals);
  const within = (index: number): number => Math.max(0, Math.min(count - 1, index));
  const indexAt = ({ clientX, currentTarget }: PointerEvent): number => {
    const { left, width } = (currentTarget as HTMLElement).getBoundingClientRect();
    return within(Math.floor(((clientX - left) / width) * count));
  };
  const point = (index: number): void => {
    setIsActive(true);
    onCursor(index);
  };
  const leave = (): void => {
    setAnchor(undefined);
    setIsActive(false);
    onCursor(undefined);
  };
  const zoom = (a: number, b: number): void => {
    leave();
    const { from, stepMs } = intervals;
    onZoom(from + Math.min(a, b) * stepMs, from + (Math.max(a, b) + 1) * stepMs);
  };
  const onKeyDown = (event: KeyboardEvent): void => {
    const [move, index] = [MOVES[event.key], cursor ?? count - 1];
    if (event.altKey || event.ctrlKey || event.metaKey) return;
    if (move !== undefined) {
      setAnchor(event.shiftKey ? (anchor ?? { index }) : undefined);
      point(within(index + move));
    } else if (event.key === "Enter") zoom(anchor?.index ?? index, index);
    else if (event.key === "Escape") leave();
    else return;
    event.preventDefault();
  };
  const handlers: Cursor["handlers"] = {
    onPointerDown: (event) => {
      if (event.button !== 0) return;
      event.currentTarget.setPointerCapture(event.pointerId);
      setAnchor({ index: indexAt(event), x: event.clientX });
      point(indexAt(event));
    },
    onPointerMove: (event) => point(indexAt(event)),
    onPointerUp: (event) => {
      setAnchor(undefined);
      if (anchor?.x !== undefined && Math.abs(event.clientX - anchor.x) >= DRAG_PIXELS_MIN)
        zoom(anchor.index, indexAt(event));
    },
    // A finger leaves when it is lifted. The tooltip then stays until the chart loses the focus.
    onPointerLeave: ({ pointerType }) => pointerType !== "touch" && leave(),
    onPointerCancel: leave,
    onKeyDown,
    onBlur: leave,
  };
  const selection =
    anchor === undefined || cursor === undefined || anchor.index === cursor
      ? undefined
      : { first: Math.min(anchor.index, cursor), last: Math.max(anchor.index, cursor) };
  return { handlers, selection, isActive };
}
