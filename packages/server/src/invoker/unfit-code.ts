/**
 * Where new code has taken the place of the old, an invocation that it does not fit has nowhere else to go. So it waits for code that
 * fits, and its retry policy neither pauses nor kills it.
 */

import type { Tables } from "@holdfast/engine";
import { JOURNAL_MISMATCH, encodeMessage, ErrorBehavior, MessageType } from "@holdfast/protocol";

import type { Sent } from "./bounded-failure.ts";

/** True if other code than the present one answered at `url` when an invocation was created. */
export type HadOtherCode = (url: string, createdAt: number) => boolean;

/** The SDK's words for a stored value that its schema refuses, and for a handler that it lacks. They have no code of their own. */
export const STOPPED_AT_CODE: RegExp =
  / was accepted earlier, and |The schema of the present code adds to |this endpoint serves no handler /;
/** Fitting code ends the wait at once. This is for code of which no trial can tell, ms. */
const WAIT_MS = 3_600_000;

/** Returns the message as it is recorded. An error that names its own delay does not count against the policy. */
export function waitIfUnfit(
  tables: Tables,
  hadOtherCode: HadOtherCode | undefined,
  id: string,
  sent: Sent,
): Sent {
  const { message: error } = sent;
  if (error.type !== MessageType.Error || hadOtherCode === undefined) return sent;
  if (error.code !== JOURNAL_MISMATCH && !STOPPED_AT_CODE.test(error.message)) return sent;
  const row = tables.invocations.get(id);
  const url = tables.deployments.get(row?.deployment ?? "")?.url;
  if (row === undefined || url === undefined || !hadOtherCode(url, row.createdAt)) return sent;
  const message = { ...error, behavior: ErrorBehavior.Retry, nextRetryDelayMs: WAIT_MS };
  return { message, body: encodeMessage(message) };
}
