/**
 * Tells how far earlier attempts have come behind the last command. A wait for a signal or an awakeable is no command, so the journal
 * alone does not show that a handler was there. `ctx.since` needs to know.
 */
import { isCommandType, MessageType, type StartMessage } from "@holdfast/protocol";

import type { Invocation, JournalEntry } from "../rows.ts";

/** Results that may have come while no attempt ran, even at the time of the last command. */
const FROM_OUTSIDE: ReadonlySet<number> = new Set([MessageType.Signal, MessageType.GetPromiseCompletion]);

/** Sets `passedEntries` and `givenEntries`. `journal`: the entries with which the attempt begins. */
export function tellOfPassed(
  start: Pick<StartMessage, "passedEntries" | "givenEntries">,
  { breaks }: Pick<Invocation, "breaks">,
  journal: readonly JournalEntry[],
): void {
  // What the handler waits for ends a suspension, and one that ends in its first millisecond is not among the breaks.
  const suspended = breaks.findLast(({ why }) => why === "suspended");
  const passed = suspended === undefined ? 0 : journal.findLastIndex(({ at }) => at <= suspended.from) + 1;
  if (passed > 0) start.passedEntries = passed;

  const last = journal.findLastIndex(({ type }) => isCommandType(type));
  const command = journal[last];
  // The input, and what a restart has copied, belong to no attempt.
  if (command === undefined || command.attempt === 0) return;
  const endedAt = breaks.find(({ from }) => from >= command.at)?.from ?? Number.POSITIVE_INFINITY;
  const wasGiven = ({ attempt, at, type, cause }: JournalEntry): boolean =>
    attempt === command.attempt && at <= endedAt && cause !== "admin" && !FROM_OUTSIDE.has(type);
  start.givenEntries = Math.max(last, journal.findLastIndex(wasGiven)) + 1;
}
