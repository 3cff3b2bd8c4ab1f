/** Looks up the values of individual steps in the lists of a Start message. */

type StepValues = ReadonlyArray<readonly [completionId: number, value: number]>;

const indexes = new WeakMap<StepValues, ReadonlyMap<number, number>>();

/** Returns a step's value, or 0 if it has none. */
export function stepStartValue(values: StepValues | undefined, completionId: number): number {
  if (values === undefined || values.length === 0) return 0;
  let index = indexes.get(values);
  if (index === undefined) indexes.set(values, (index = new Map(values)));
  return index.get(completionId) ?? 0;
}
