/**
 * Decides whether a repair can change the order of a key's calls. A repair queues its restarts in the order of its plan, but a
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

/** `calls` have the same key. Several restarts can share a call, and a restart can make several. */
export function mayBeReordered(calls: readonly PlannedCall[]): boolean {
  const sorted = calls.toSorted((a, b) => compareCallOrders(a.order, b.order));
  const distinct = sorted.filter(
    ({ order }, at) => compareCallOrders(order, sorted[at - 1]?.order ?? [-1, 0]) !== 0,
  );
  return distinct.some((later, at) => at > 0 && !isCertainToPrecede(distinct[at - 1] as PlannedCall, later));
}

function isCertainToPrecede({ position, isCallee }: PlannedCall, later: PlannedCall): boolean {
  return position === later.position || (position < later.position && !isCallee);
}
