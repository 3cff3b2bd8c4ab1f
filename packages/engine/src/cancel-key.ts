/** The stored data from which `rules/cancel-keys.ts` decides whether an event cancels an invocation. */

/** An event precedes an invocation if its position is at most `after`. */
export type Cutoff = { readonly after: number };

/** The events that cancel an invocation: those with this key and one of the names, unless they precede the cutoff. */
export type CancelKey = {
  readonly key: string;
  readonly events: ReadonlyArray<Cutoff & { readonly name: string }>;
  /** The position of the newest event when an event last cancelled the invocation. */
  readonly appliedUpTo?: number;
};
