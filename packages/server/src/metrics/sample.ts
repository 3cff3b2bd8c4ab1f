import type { FamilyName } from "./families.ts";
import type { HistogramReading } from "./histogram.ts";

/** One measured value. `labels` holds the label values in the order that the family declares. */
export type Sample = {
  readonly name: FamilyName;
  readonly labels: readonly string[];
  readonly value: number | HistogramReading;
};

export function sample(
  name: FamilyName,
  value: number | HistogramReading,
  ...labels: readonly string[]
): Sample {
  return { name, labels, value };
}
