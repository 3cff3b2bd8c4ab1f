/**
 * Bounds the cost of failures. The error of an attempt or a step is kept with the invocation, several times over, and a handler
 * may put megabytes into its text. A handler may also ask for the next attempt at once, and such attempts do not count against
 * its limit. Outcomes are not changed: they belong to the caller.
 */

import { encodeMessage, MessageType, shortText, type SdkMessage } from "@holdfast/protocol";

/** Longest text that is kept, in characters. */
const TEXT_LENGTH_MAX = 16_384;

/** Shortest delay that a handler can ask for, ms. Without it, a handler could retry thousands of times a second for ever. */
const RETRY_MS_MIN = 10;

export type Sent = { readonly message: SdkMessage; readonly body: Uint8Array };

/** Returns the message as it is recorded. */
export function boundFailure(message: SdkMessage, body: Uint8Array): Sent {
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
  return shortText(text, TEXT_LENGTH_MAX);
}
