/** Likelihood-ratio tests for shares of requests. */

export interface RequestRatio {
  readonly count: number;
  readonly of: number;
}

const SEARCH_ROUNDS = 60;

export function shareIncrease(reference: RequestRatio, measured: RequestRatio): number {
  return measured.count / measured.of - reference.count / reference.of;
}

/**
 * Returns the log-likelihood ratio against the hypothesis that the true share of `measured` exceeds that of `reference` by
 * exactly `increase`. Unlike a normal approximation, the ratio remains valid for small counts.
 */
export function logLikelihoodRatio(
  increase: number,
  reference: RequestRatio,
  measured: RequestRatio,
): number {
  if (increase >= 1) return Infinity;
  const ratioAt = (share: number): number =>
    klDivergence(reference, share) + klDivergence(measured, share + increase);
  // The ratio is convex in the reference's true share, so a ternary search finds the share that fits the hypothesis best.
  let [low, high] = [0, 1 - increase];
  for (let round = 0; round < SEARCH_ROUNDS; round++) {
    const third = (high - low) / 3;
    if (ratioAt(low + third) < ratioAt(high - third)) high -= third;
    else low += third;
  }
  return ratioAt((low + high) / 2);
}

/** Returns the log-likelihood ratio of the measured share against the true share `expected`. */
export function klDivergence({ count, of }: RequestRatio, expected: number): number {
  const term = (seen: number, share: number): number => (seen === 0 ? 0 : seen * Math.log(seen / of / share));
  return term(count, expected) + term(of - count, 1 - expected);
}

/** Returns the share from 0 to 100, for display. */
export function ratioPercent({ count, of }: RequestRatio): number {
  return of === 0 ? 0 : round3Digits((100 * count) / of);
}

export function round3Digits(value: number): number {
  return Number(value.toPrecision(3));
}
