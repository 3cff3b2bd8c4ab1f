/**
 * Finds the calls that another restart of the same repair may overtake. A repair queues its restarts in the order of its plan, but a
 * callee can reach its key at any later time.
 */

/** The time at which the first original was due, and its acceptance number. */
export type CallOrder = readonly [dueAt: number, number: number];

export type PlannedCall = {
  /** Identifies the object or workflow key. */
  readonly key: string;
  readonly order: CallOrder;
  /** The position in the plan of the restart that runs the call. */
  readonly position: number;
  readonly isCallee: boolean;
};

export function compareCallOrders(a: CallOrder, b: CallOrder): number {
  return a[0] - b[0] || a[1] - b[1];
}

/** `calls` have the same key. */
export function reorderedCalls<Call extends PlannedCall>(calls: readonly Call[]): readonly Call[] {
  const reordered: Call[] = [];
  // The positions of the calls that were later than the current one. Several restarts can share a call, which has one order.
  let [first, last] = [Infinity, -Infinity];
  const newestFirst = calls.toSorted((a, b) => compareCallOrders(b.order, a.order));
  for (const equal of Map.groupBy(newestFirst, ({ order }) => order.join()).values()) {
    for (const call of equal)
      if (first < call.position || (call.isCallee && last > call.position)) reordered.push(call);
    for (const { position } of equal) [first, last] = [Math.min(first, position), Math.max(last, position)];
  }
  return reordered;
}
