/**
 * Checks fencing tokens as seen by a database that keeps the highest token for each row. An execution from a later attempt
 * counts as newer regardless of when its function runs, because the purpose of tokens is to reject writes from abandoned
 * attempts.
 */

import type { EventOf } from "./world-event.ts";

/** The range of tokens that one attempt has used. */
type TokenRange = { readonly attempt: string; least: number; greatest: number };

export class TokenOrder {
  /** The attempts for each row, in the order in which the engine sent them. */
  readonly #rows = new Map<string, TokenRange[]>();

  attemptStarted(row: string, { invocation, attempt }: EventOf<"attempt-started">): void {
    const attempts = this.#rows.get(row) ?? [];
    // Drop an attempt that executed nothing, because it has no tokens to compare.
    if (attempts.at(-1)?.greatest === 0) attempts.pop();
    attempts.push({ attempt: `${invocation}#${attempt}`, least: Number.POSITIVE_INFINITY, greatest: 0 });
    this.#rows.set(row, attempts);
  }

  /** Records a token. Returns a description of the violation, if there is one. */
  note(row: string, { invocation, attempt, fencingToken, name }: EventOf<"step-began">): string | undefined {
    const attempts = this.#rows.get(row) ?? [];
    const index = attempts.findLastIndex((range) => range.attempt === `${invocation}#${attempt}`);
    const own = attempts[index];
    if (own === undefined) return undefined;
    const before = Math.max(own.greatest, attempts[index - 1]?.greatest ?? 0);
    const after = attempts[index + 1]?.least ?? Number.POSITIVE_INFINITY;
    own.least = Math.min(own.least, fencingToken);
    own.greatest = Math.max(own.greatest, fencingToken);
    if (fencingToken > before && fencingToken < after) return undefined;
    return `step "${name}" in attempt ${attempt} of ${invocation} received fencing token ${fencingToken} for ${row}, expected a token between ${before} and ${after}`;
  }
}
