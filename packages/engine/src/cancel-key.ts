/** The stored data from which `rules/cancel-keys.ts` decides whether an event cancels an invocation. */

/**
 * Orders the calls and the `cancelOn` events of a partition other than the coordinator. Such an event gets its position
 * later, so the position does not show which calls followed it.
 */
export type Origin = readonly [partition: number, sequence: number];

/** An event precedes an invocation if its position is at most `after`, or if it has an earlier origin in the same partition. */
export type Cutoff = { readonly after: number; readonly origin?: Origin };

/** The events that cancel an invocation: those with this key and one of the names, unless they precede the cutoff. */
export type CancelKey = {
  readonly key: string;
  readonly events: ReadonlyArray<Cutoff & { readonly name: string }>;
  /** The position of the newest event when an event last cancelled the invocation. */
  readonly appliedUpTo?: number;
};
