import type { HistogramReading } from "./histogram.ts";
import type { MetricName } from "./metric-families.ts";

/** One measured value. `labels` holds the label values in the order that the family declares. */
export type MetricSample = {
  readonly name: MetricName;
  readonly labels: readonly string[];
  readonly value: number | HistogramReading;
  /** The value of the label `partition`, which every sample has if there are several partitions. */
  readonly partition?: number;
};

export function sample(
  name: MetricName,
  value: number | HistogramReading,
  ...labels: readonly string[]
): MetricSample {
  return { name, labels, value };
}
