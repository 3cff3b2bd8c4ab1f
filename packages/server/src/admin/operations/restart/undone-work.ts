/** Summarizes the undone work of a call tree, so that the plan of each invocation can tell which messages may belong to it. */

/** The number of steps that a question names. */
export const LABELS_MAX = 3;

export type UndoneWork = {
  /** The labels of the latest undone steps. */
  readonly labels: readonly string[];
  /** The earliest time at which the work can have started. */
  readonly since: number;
  /** The events with the positions after < n <= until arrived between that time and the restart. */
  readonly after: number;
  readonly until: number;
};

export function mergeUndoneWork(one: UndoneWork | undefined, other: UndoneWork): UndoneWork {
  if (one === undefined) return other;
  return {
    labels: [...new Set([...other.labels, ...one.labels])].slice(0, LABELS_MAX),
    since: Math.min(one.since, other.since),
    after: Math.min(one.after, other.after),
    until: Math.max(one.until, other.until),
  };
}

/** Returns the clause of a question that follows the name of a message. */
export function mayRespondTo({ labels }: Pick<UndoneWork, "labels">): string {
  return `may be a response to ${labels.join(" or ")}, which ${labels.length > 1 ? "run" : "runs"} again`;
}
