/**
 * A computation that its caller can pause. It yields the cost of each step, where 1 is roughly the cost of decoding one
 * journal entry.
 */
export type PausableWork<Result> = Generator<number, Result, void>;

/** The cost of reading a row, which may be in the store. */
export const ROW_READ_COST = 10;

export function runToCompletion<Result>(work: PausableWork<Result>): Result {
  for (;;) {
    const step = work.next();
    if (step.done === true) return step.value;
  }
}
