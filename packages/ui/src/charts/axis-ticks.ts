import { DAY, HOUR, MINUTE, SECOND } from "@holdfast/protocol";

/** The kind of value on an axis. A duration is in milliseconds, and a share is between 0 and 1. */
export type AxisQuantity = "rate" | "count" | "share" | "duration" | "bytes";

export type AxisTicks = { readonly values: readonly number[]; readonly isLogarithmic: boolean };

const STEPS_MAX = 4;
/** A duration axis is logarithmic if the largest value exceeds the smallest by this factor. */
const LOGARITHMIC_FROM = 200;

const multiples = (unit: number, counts: readonly number[]): number[] => counts.map((count) => count * unit);
const ROUND_DURATIONS = [
  ...multiples(1, [1, 2, 5, 10, 20, 50, 100, 200, 500]),
  ...multiples(SECOND, [1, 2, 5, 10, 15, 30]),
  ...multiples(MINUTE, [1, 2, 5, 10, 15, 30]),
  ...multiples(HOUR, [1, 2, 6, 12]),
  ...multiples(DAY, [1, 2, 7, 14, 30, 90, 365]),
];
const DURATION_DECADES = [
  0.1,
  1,
  10,
  100,
  SECOND,
  10 * SECOND,
  MINUTE,
  10 * MINUTE,
  HOUR,
  6 * HOUR,
  DAY,
  10 * DAY,
  100 * DAY,
];

/** Returns the smallest round duration that is at least `ms`. */
export function ceilToNiceDuration(ms: number): number {
  return ROUND_DURATIONS.find((round) => round >= ms) ?? DAY * roundNumber(ms / DAY);
}

/** Returns the smallest number of the form 1, 2 or 5 times a power of ten that is at least `value`. */
function roundNumber(value: number): number {
  const power = 10 ** Math.floor(Math.log10(value));
  return power * ([1, 2, 5].find((factor) => factor * power >= value) ?? 10);
}

/** Returns ascending ticks that enclose all values. A linear axis starts at zero. */
export function axisTicks(quantity: AxisQuantity, values: readonly number[]): AxisTicks {
  const max = Math.max(0, ...values);
  const min = Math.max(1, Math.min(...values));
  if (quantity === "duration" && max > LOGARITHMIC_FROM * min)
    return { values: decadesAround(Math.min(...values), max), isLogarithmic: true };
  const step = tickStep(quantity, max);
  // The tolerance keeps a rounding error from adding a step.
  const steps = Math.max(1, Math.ceil(max / step - 1e-9));
  return { values: Array.from({ length: steps + 1 }, (_, index) => index * step), isLogarithmic: false };
}

function tickStep(quantity: AxisQuantity, max: number): number {
  const least = max / STEPS_MAX;
  switch (quantity) {
    case "duration":
      return ceilToNiceDuration(least);
    case "share":
      return least > 0.2 ? 0.25 : roundNumber(max === 0 ? 0.01 : Math.max(least, 0.001));
    case "rate":
      return max === 0 ? 1 : roundNumber(least);
    case "count":
      return roundNumber(Math.max(least, 1));
    case "bytes":
      return 2 ** Math.ceil(Math.log2(Math.max(least, 1_024)));
  }
}

/** Returns at most `STEPS_MAX + 1` ticks for a logarithmic axis. */
function decadesAround(min: number, max: number): readonly number[] {
  const first = Math.max(
    0,
    DURATION_DECADES.findLastIndex((decade) => decade <= min),
  );
  const below = DURATION_DECADES.slice(first).filter((decade) => decade < max);
  const top = DURATION_DECADES.find((decade) => decade >= max) ?? ceilToNiceDuration(max);
  const stride = Math.ceil(below.length / STEPS_MAX);
  // Skip a tick that would be much closer to the top than the others are to each other.
  const retained = below.filter(
    (_, index) => index % stride === 0 && (index === 0 || index + stride / 2 < below.length),
  );
  return [...retained, top];
}
