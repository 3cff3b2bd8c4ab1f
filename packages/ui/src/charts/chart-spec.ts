/** The description of a chart, which the pages build from their data. */
import { formatBytes } from "@holdfast/protocol";

import type { StatusTone } from "../components/status-badge.tsx";
import { compactNumber, compactPercent } from "../text/compact-number.ts";
import { formatElapsed } from "../text/format-time.ts";
import type { AxisQuantity } from "./axis-ticks.ts";
import type { IntervalValues } from "./intervals.ts";

export type ChartColor = "blue" | "amber" | "red" | "violet" | "gray";

export type ChartLine = {
  readonly name: string;
  readonly color: ChartColor;
  readonly values: IntervalValues;
  readonly isFilled?: boolean;
};

export type ChartSpec = {
  readonly title: string;
  readonly quantity: AxisQuantity;
  /** A suffix for the values on the axis and in the tooltip, such as "/min". */
  readonly unit?: string;
  readonly lines: readonly ChartLine[];
  /** The figure that summarizes the chart, such as "12.4". */
  readonly figure: string;
  readonly caption: string;
  /** The color of the figure, if it needs attention. */
  readonly tone?: StatusTone | undefined;
  /** A link to the details behind the chart. */
  readonly link?: { readonly name: string; readonly href: string };
};

export type ChartMarker = { readonly at: number; readonly name: string };

const FORMATS: Readonly<Record<AxisQuantity, (value: number) => string>> = {
  rate: compactNumber,
  count: compactNumber,
  share: compactPercent,
  duration: formatElapsed,
  bytes: (value) => formatBytes(Math.round(value)),
};

export function formatChartValue({ quantity, unit = "" }: ChartSpec, value: number): string {
  return `${FORMATS[quantity](value)}${unit}`;
}

export function failureRateColor(share = 0): StatusTone | undefined {
  return share >= 0.05 ? "stop" : share >= 0.01 ? "retry" : undefined;
}
