/**
 * Decides whether an execution that an earlier attempt left belongs to a step with the same completion id. The id alone does not
 * prove this: the invocation id may have been reused, and a lost connection may have lost the commands that led to the step.
 */

/**
 * The values that an attempt has read from state without waiting for the engine. Another handler or an operator can change them
 * before the next attempt. Each value follows its key.
 */
export type StateReads = Array<string | Uint8Array | undefined>;

export interface StepOrigin {
  readonly name: string;
  /** See `StartMessage.journalId`. */
  readonly journalId: number | undefined;
  /** A cancelled handler may not reach a step whose command was lost. Its next step then has that completion id. */
  readonly followsCancel: boolean;
  readonly reads: Readonly<StateReads>;
}

/** One attempt may have read further than the other, so only the reads that both have made are compared. */
export function isSameOrigin(a: StepOrigin, b: StepOrigin): boolean {
  return (
    a.name === b.name &&
    a.followsCancel === b.followsCancel &&
    // The members of a cluster can have different versions.
    (a.journalId ?? b.journalId) === (b.journalId ?? a.journalId) &&
    a.reads.every((read, index) => index >= b.reads.length || isSameRead(read, b.reads[index]))
  );
}

function isSameRead(a: StateReads[number], b: StateReads[number]): boolean {
  if (typeof a !== "object" || typeof b !== "object") return a === b;
  return a.length === b.length && a.every((byte, index) => byte === b[index]);
}
