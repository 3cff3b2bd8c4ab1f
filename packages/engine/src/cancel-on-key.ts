/** The stored data from which `events/cancel-on-filters.ts` decides whether an event cancels an invocation. */

/** Identifies a `cancelOn` event of a partition other than the coordinator. Such an event gets its position later. */
export type CancelOnEventId = readonly [partition: number, sequence: number];

/**
 * A vector clock of the `cancelOn` events that are known to have been sent, even if they have not arrived. The coordinator's
 * entry is a position. Any other partition's entry is the sequence of a `CancelOnEventId`.
 */
export type CancelOnVectorClock = Readonly<Record<number, number>>;

/** An event precedes an invocation if its position is at most `after`, or if `clock` covers it. */
export type CancelEventStartPosition = { readonly after: number; readonly clock?: CancelOnVectorClock };

/** The events that cancel an invocation: those with this key and one of the names, unless they precede the cutoff. */
export type CancelOnFilter = {
  readonly key: string;
  readonly events: ReadonlyArray<CancelEventStartPosition & { readonly name: string }>;
  /** The position of the newest event when an event last cancelled the invocation. */
  readonly appliedUpTo?: number;
};
