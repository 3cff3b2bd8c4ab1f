/**
 * Decides whether an execution that an earlier attempt left belongs to a step with the same completion id. The id alone does not
 * prove this: the invocation id may have been reused, and a lost connection may have lost the commands that led to the step.
 */

/** The values that an attempt has read from state that other handlers can change. Each value follows its key. */
export type SharedStateReads = Array<string | Uint8Array | undefined>;

export interface StepOrigin {
  readonly name: string;
  /** See `StartMessage.journalId`. */
  readonly journalId: number | undefined;
  readonly reads: Readonly<SharedStateReads>;
}

/** One attempt may have read further than the other, so only the reads that both have made are compared. */
export function isSameOrigin(a: StepOrigin, b: StepOrigin): boolean {
  return (
    a.name === b.name &&
    // The members of a cluster can have different versions.
    (a.journalId ?? b.journalId) === (b.journalId ?? a.journalId) &&
    a.reads.every((read, index) => index >= b.reads.length || isSameRead(read, b.reads[index]))
  );
}

function isSameRead(a: SharedStateReads[number], b: SharedStateReads[number]): boolean {
  if (typeof a !== "object" || typeof b !== "object") return a === b;
  return a.length === b.length && a.every((byte, index) => byte === b[index]);
}
