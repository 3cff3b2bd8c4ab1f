import type { JSX } from "preact";

type SparklineProps = {
  /** One count for each interval, oldest first. */
  readonly counts: readonly number[];
  readonly failures?: readonly number[];
  /** The part of `failures` that is not retried. Defaults to all of them. */
  readonly permanent?: readonly number[];
  /** The position of a marker, as a share of the width. */
  readonly marker?: number | undefined;
};

const BAR = 4;
const HEIGHT = 24;
/** The height of the smallest bar that is not zero. */
const VISIBLE = 2.5;
const NOTABLE = 0.02;

/** A small bar chart without axes. It is decorative, so the figures must also appear as text. */
export function Sparkline({
  counts,
  failures = [],
  permanent = failures,
  marker,
}: SparklineProps): JSX.Element {
  const max = Math.max(...counts);
  const width = counts.length * BAR;
  const bars = (values: readonly number[]): string =>
    values
      .map((value, index) => {
        const height = Math.max(VISIBLE, (value / max) * HEIGHT);
        // A few failures among many calls are not drawn, because the smallest bar would exaggerate them.
        return value > 0 && value >= NOTABLE * (counts[index] ?? 0)
          ? `M${index * BAR} ${HEIGHT}v-${height.toFixed(1)}h${BAR - 1}V${HEIGHT}z`
          : "";
      })
      .join("");
  return (
    <svg class="sparkline" viewBox={`0 0 ${width} ${HEIGHT}`} preserveAspectRatio="none" aria-hidden="true">
      <path class="baseline" d={`M0 ${HEIGHT - 1}h${width}v1H0z`} />
      <path class="counts" d={bars(counts)} />
      <path class="retried" d={bars(failures)} />
      <path class="failed" d={bars(permanent)} />
      {marker !== undefined && marker >= 0 && (
        <path class="at" d={`M${(marker * width).toFixed(1)} 0v${HEIGHT}`} />
      )}
    </svg>
  );
}
