/** Converts journal entries for Restate's SDKs. Most are sent unchanged. */

import type { JournalEntry } from "@holdfast/engine";
import {
  decodeMessage,
  encodeMessage,
  ExtensionMessageType,
  isNotificationType,
  MessageType,
  messageTypeName,
} from "@holdfast/protocol";

import { supportsFailureMetadata } from "./protocol-versions.ts";

/** Message types that Restate's SDKs do not support. Sending one would end the attempt. */
export const NON_RESTATE_MESSAGE_TYPES: ReadonlySet<number> = new Set([
  MessageType.Reschedule,
  MessageType.RescheduleCompletion,
  ...Object.values(ExtensionMessageType),
]);
/** Completions that carry the result of a handler, step or promise. */
const NEEDS_VALUE: ReadonlySet<number> = new Set([
  MessageType.CallCompletion,
  MessageType.AttachInvocationCompletion,
  MessageType.GetPromiseCompletion,
  MessageType.RunCompletion,
]);
const EMPTY = new Uint8Array(0);

/** Returns why Restate's SDK could not replay a journal, or undefined if it can. */
export function whyRestateCannotReplay(journal: readonly JournalEntry[]): string | undefined {
  const entry = journal.find(({ type }) => NON_RESTATE_MESSAGE_TYPES.has(type));
  if (entry === undefined) return undefined;
  return `The journal contains ${messageTypeName(entry.type)}, which Restate's SDKs do not support; resume the invocation on a deployment that uses the Holdfast SDK`;
}

/**
 * Returns the body to send for a journal entry. Restate has no void results, so a call to a Holdfast handler that returns
 * nothing gets an empty value. Failure metadata is removed for protocol versions that do not support it, because their SDKs
 * would fail every attempt.
 */
export function toRestateEntryBody(
  { type, body }: Pick<JournalEntry, "type" | "body">,
  version: number,
): Uint8Array {
  if (!isNotificationType(type)) return body;
  const dropsMetadata = !supportsFailureMetadata(version);
  if (!dropsMetadata && !NEEDS_VALUE.has(type)) return body;
  const message = decodeMessage(type, body);
  if (!("result" in message)) return body;
  const { result } = message;
  if (result.kind === "void" && NEEDS_VALUE.has(type)) {
    return encodeMessage({ ...message, result: { kind: "value", value: EMPTY } });
  }
  if (result.kind !== "failure" || !dropsMetadata || result.failure.metadata === undefined) return body;
  const { code, message: text } = result.failure;
  return encodeMessage({ ...message, result: { kind: "failure", failure: { code, message: text } } });
}
