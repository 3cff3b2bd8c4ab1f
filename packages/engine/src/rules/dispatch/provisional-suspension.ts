/** Resumes an invocation whose handler was suspended early and may not need any of the notifications that it listed. */
import { hashText } from "../../hash.ts";
import type { Invocation } from "../../rows.ts";
import type { ApplyContext } from "../core/apply-context.ts";
import { setTimer, timeAfter } from "../core/timers.ts";

const DELAY_MS_MIN = 1_000;
const DELAY_MS_MAX = 3_600_000;

/**
 * Sets the timer that starts the next attempt of a suspended invocation. The delay is the age of the last journal entry plus
 * jitter, so it at least doubles with each attempt that makes no progress. A blocked handler rarely needs the timer, so it
 * gets the maximum delay.
 */
export function resumeLater(context: ApplyContext, row: Invocation, isBlocked: boolean): void {
  const [last] = context.tables.journalFromEnd(row);
  // Entries that a restart has copied are older than the invocation.
  const ageMs = context.at - Math.max(last?.at ?? 0, row.createdAt);
  const delayMs = isBlocked ? DELAY_MS_MAX : Math.min(Math.max(ageMs, DELAY_MS_MIN), DELAY_MS_MAX);
  const jitterMs = hashText(`${row.id}/${row.attempt}`) % delayMs;
  row.timer = setTimer(context, timeAfter(context, delayMs + jitterMs), {
    kind: "retry",
    id: row.id,
    completionId: 0,
  });
}
