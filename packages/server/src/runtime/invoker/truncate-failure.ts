/**
 * Bounds the resources that failures can consume. Error text is truncated, because several copies of it are stored with the
 * invocation and a handler's message can be megabytes long. Retry delays that a handler requests have a minimum, because
 * those retries do not count against the attempt limit. An invocation's outcome is never modified, because the caller must
 * receive it unchanged.
 */

import {
  encodeMessage,
  MessageType,
  truncateText,
  type SdkMessage,
  messageWithDetails,
} from "@holdfast/protocol";

const TEXT_LENGTH_MAX = 16_384;

/**
 * The minimum retry delay that a handler can request, in ms. Without it, a handler could retry thousands of times a second
 * forever.
 */
const RETRY_MS_MIN = 10;

export type EncodedSdkMessage = { readonly message: SdkMessage; readonly body: Uint8Array };

/** Returns the message in the bounded form in which it is recorded. */
export function boundSdkFailureMessage(message: SdkMessage, body: Uint8Array): EncodedSdkMessage {
  if (message.type === MessageType.Error && message.details !== undefined) {
    // The details are stored as the labeled end of the message, which every storage format can hold.
    const { details: _details, ...error } = message;
    const joined = { ...error, message: messageWithDetails(message) };
    return boundSdkFailureMessage(joined, encodeMessage(joined));
  }
  const retriesTooSoon =
    message.type === MessageType.Error && (message.nextRetryDelayMs ?? RETRY_MS_MIN) < RETRY_MS_MIN;
  if (!retriesTooSoon && body.length <= TEXT_LENGTH_MAX) return { message, body };
  const delayed = retriesTooSoon ? { ...message, nextRetryDelayMs: RETRY_MS_MIN } : message;
  const bounded = withShortTexts(delayed);
  return bounded === undefined ? { message, body } : { message: bounded, body: encodeMessage(bounded) };
}

function withShortTexts(message: SdkMessage): SdkMessage | undefined {
  switch (message.type) {
    case MessageType.Error: {
      const { relatedCommandName: name } = message;
      return {
        ...message,
        message: shorten(message.message),
        stacktrace: shorten(message.stacktrace),
        ...(name === undefined ? {} : { relatedCommandName: shorten(name) }),
      };
    }
    case MessageType.RunAttemptFailed: {
      const { failure } = message;
      const metadata = failure.metadata?.map(([key, value]) => [key, shorten(value)] as const);
      return {
        ...message,
        failure: {
          ...failure,
          message: shorten(failure.message),
          ...(metadata === undefined ? {} : { metadata }),
        },
      };
    }
    default:
      return undefined;
  }
}

function shorten(text: string): string {
  return truncateText(text, TEXT_LENGTH_MAX);
}
