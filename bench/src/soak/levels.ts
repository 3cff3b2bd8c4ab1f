/** Decides whether a resource has levelled off. */

/** The tolerated growth between the peaks of the last two thirds. */
const GROWTH_MAX = 0.1;

export interface Level {
  /** The highest sample in each third of the run. The first third fills caches and the retention period. */
  readonly peaks: readonly number[];
  readonly isLevel: boolean;
}

/** Compares peaks, because collections and checkpoints make single samples rise and fall. */
export function levelOf(samples: readonly number[]): Level {
  const boundary = (third: number): number => Math.floor((third * samples.length) / 3);
  const peakOf = (third: number): number => Math.max(...samples.slice(boundary(third), boundary(third + 1)));
  return { peaks: [0, 1, 2].map(peakOf), isLevel: peakOf(2) <= peakOf(1) * (1 + GROWTH_MAX) };
}
