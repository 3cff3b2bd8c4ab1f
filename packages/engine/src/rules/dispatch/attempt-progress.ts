/**
 * Reports how far earlier attempts progressed after the last command. `ctx.since` needs this information. Waiting for a
 * signal or an awakeable is not a command, so the journal alone does not show that a handler reached such a wait.
 */
import { isCommandType, MessageType, type StartMessage } from "@holdfast/protocol";

import type { Invocation, JournalEntry } from "../../rows.ts";

/** Results that may have arrived while no attempt was running, even if they have the same timestamp as the last command. */
const FROM_OUTSIDE: ReadonlySet<number> = new Set([
  MessageType.Signal,
  MessageType.GetPromiseCompletion,
  MessageType.RequestEventCompletion,
]);

/** Sets `passedEntries` and `givenEntries`. `journal` holds the entries that the attempt starts with. */
export function addAttemptProgress(
  start: Pick<StartMessage, "passedEntries" | "givenEntries">,
  { breaks }: Pick<Invocation, "breaks">,
  journal: readonly JournalEntry[],
): void {
  // The handler has seen all entries up to its last suspension, because an awaited notification would have ended the
  // suspension. A suspension that ends within its first millisecond is not recorded as a break.
  const suspended = breaks.findLast(({ why }) => why === "suspended");
  const passed = suspended === undefined ? 0 : journal.findLastIndex(({ at }) => at <= suspended.from) + 1;
  if (passed > 0) start.passedEntries = passed;

  const last = journal.findLastIndex(({ type }) => isCommandType(type));
  const command = journal[last];
  // The input and the entries copied by a restart do not belong to any attempt.
  if (command === undefined || command.attempt === 0) return;
  const endedAt = breaks.find(({ from }) => from >= command.at)?.from ?? Number.POSITIVE_INFINITY;
  const wasGiven = ({ attempt, at, type, cause }: JournalEntry): boolean =>
    attempt === command.attempt && at <= endedAt && cause !== "admin" && !FROM_OUTSIDE.has(type);
  start.givenEntries = Math.max(last, journal.findLastIndex(wasGiven)) + 1;
}
