import type { FamilyName } from "./families.ts";
import type { HistogramReading } from "./histogram.ts";

/** One measured value. `labels` holds the label values in the order that the family declares. */
export type Sample = {
  readonly name: FamilyName;
  readonly labels: readonly string[];
  readonly value: number | HistogramReading;
  /** The value of the label `partition`, which every sample has if there are several partitions. */
  readonly partition?: number;
};

export function sample(
  name: FamilyName,
  value: number | HistogramReading,
  ...labels: readonly string[]
): Sample {
  return { name, labels, value };
}
