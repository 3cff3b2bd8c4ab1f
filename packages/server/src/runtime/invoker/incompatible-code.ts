/**
 * Handles invocations that became incompatible because their deployment's code was replaced in place. Such an invocation has
 * no other deployment to run on. It therefore waits for compatible code, and its retry policy neither pauses nor kills it.
 */

import type { Tables } from "@holdfast/engine";
import {
  INCOMPATIBLE_ERROR_CODE,
  JOURNAL_MISMATCH_CODE,
  encodeMessage,
  ErrorBehavior,
  MessageType,
  NO_STRICT_CANCEL_ERROR,
  REPLAY_VERDICT_CODE,
} from "@holdfast/protocol";

import type { AttemptLoss } from "./lost-attempts.ts";
import type { EncodedSdkMessage } from "./truncate-failure.ts";

/** Returns true if `url` served different code when the invocation was created than it does now. */
export type WasCodeReplaced = (url: string, createdAt: number) => boolean;

/**
 * Matches the error messages of older SDKs, which did not send `INCOMPATIBLE_ERROR_CODE`. Stored failures also have these
 * messages.
 */
export const LEGACY_INCOMPATIBLE_MESSAGE: RegExp =
  / was accepted earlier, and |The schema of the present code adds to |this endpoint serves no handler /;
/**
 * The retry delay for an incompatible invocation. The invocation resumes as soon as compatible code is found, so this delay
 * matters only if a replay check is inconclusive.
 */
const WAIT_MS = 3_600_000;
/** The retry delay after an error status. `holdfast dev` retries sooner when it sees the application recover. */
const REJECTED_WAIT_MS = 5_000;

/** Only an SDK without strict cancellation responds to an attempt with a verdict. */
export function verdictToError(sent: EncodedSdkMessage): EncodedSdkMessage {
  if (sent.message.type !== MessageType.Error || sent.message.code !== REPLAY_VERDICT_CODE) return sent;
  return { message: NO_STRICT_CANCEL_ERROR, body: encodeMessage(NO_STRICT_CANCEL_ERROR) };
}

/**
 * Returns the message to record. An incompatibility error gets an explicit retry delay, so that it does not count against
 * the retry policy. Other messages are unchanged.
 */
export function delayRetryIfIncompatible(
  tables: Tables,
  hadOtherCode: WasCodeReplaced | undefined,
  id: string,
  sent: EncodedSdkMessage,
): EncodedSdkMessage {
  const { message: error } = sent;
  if (error.type !== MessageType.Error || hadOtherCode === undefined) return sent;
  const hasCode = error.code === JOURNAL_MISMATCH_CODE || error.code === INCOMPATIBLE_ERROR_CODE;
  if (!hasCode && !LEGACY_INCOMPATIBLE_MESSAGE.test(error.message)) return sent;
  const row = tables.invocations.get(id);
  const url = tables.deployments.get(row?.deployment ?? "")?.url;
  if (row === undefined || url === undefined || !hadOtherCode(url, row.createdAt)) return sent;
  const message = { ...error, behavior: ErrorBehavior.Retry, nextRetryDelayMs: WAIT_MS };
  return { message, body: encodeMessage(message) };
}

/**
 * Returns the loss to record. A development server returns an error status while the edited code does not compile, which must
 * not count against the retry policy.
 */
export function delayRetryIfRejected(
  tables: Tables,
  followedUrl: string | undefined,
  id: string,
  loss: AttemptLoss,
): AttemptLoss {
  if (loss.code !== "endpoint-refused" || loss.pause || followedUrl === undefined) return loss;
  const url = tables.deployments.get(tables.invocations.get(id)?.deployment ?? "")?.url;
  return url === followedUrl ? { retryDelayMs: REJECTED_WAIT_MS, ...loss, counted: false } : loss;
}
