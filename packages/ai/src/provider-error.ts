/** Decides which errors of a model provider are retried. */
import { PauseError, RetryableError, TerminalError } from "@holdfast/sdk";
import {
  AISDKError,
  EmptyResponseBodyError,
  InvalidResponseDataError,
  InvalidStreamPartError,
  JSONParseError,
  NoContentGeneratedError,
  StreamProviderError,
  TypeValidationError,
} from "ai";

/** The fields that the errors of providers, gateways and response streams have in common. */
interface ProviderError {
  readonly message?: unknown;
  readonly statusCode?: unknown;
  readonly isRetryable?: unknown;
  readonly responseHeaders?: Readonly<Record<string, string>>;
  readonly cause?: ProviderError;
}

/** Tells the model and the user not to assume that a tool call without a result had no effect. */
export const TOOL_UNKNOWN_TEXT = "The outcome of the tool call is unknown, and it may have taken effect.";

const RETRIED_STATUSES: ReadonlySet<number> = new Set([408, 409, 429]);

/** These errors describe a damaged response. The AI SDK's other errors without a status describe the request. */
const RESPONSE_ERRORS = [
  EmptyResponseBodyError,
  InvalidResponseDataError,
  InvalidStreamPartError,
  JSONParseError,
  NoContentGeneratedError,
  StreamProviderError,
  TypeValidationError,
];

/** Converts the error of a model call. The result has no `cause`, because a provider's error contains the whole prompt. */
export function toModelError(thrown: unknown): Error {
  if (thrown instanceof TerminalError || thrown instanceof RetryableError || thrown instanceof PauseError)
    return thrown;
  const error: ProviderError = typeof thrown === "object" && thrown !== null ? thrown : { message: thrown };
  const status = typeof error.statusCode === "number" ? error.statusCode : undefined;
  const detail = typeof error.message === "string" ? error.message : "the provider gave no reason";
  const message = `The model call failed${status === undefined ? "" : ` with status ${status}`}: ${detail}`;
  // Other errors without a status are usually network failures. A response that broke off has a status below 400.
  const isPermanent =
    status === undefined
      ? AISDKError.isInstance(thrown) && !RESPONSE_ERRORS.some((type) => type.isInstance(thrown))
      : status >= 400 && status < 500 && !RETRIED_STATUSES.has(status);
  if (isPermanent && error.isRetryable !== true)
    return new TerminalError(message, { code: "model-rejected", status: 502, data: { status } });
  const headers = error.responseHeaders ?? error.cause?.responseHeaders ?? {};
  const ms = Number(headers["retry-after-ms"]);
  const retryAfter = ms > 0 ? Math.ceil(ms) : headers["retry-after"];
  return new RetryableError(message, retryAfter === undefined ? {} : { retryAfter });
}

/** Converts an error that the AI SDK raised outside a step. A replay has the same responses, so it would fail the same way. */
export function mapAiSdkError(error: unknown): unknown {
  if (error instanceof TerminalError || error instanceof PauseError || !AISDKError.isInstance(error))
    return error;
  return new TerminalError(error.message, { code: error.name });
}
