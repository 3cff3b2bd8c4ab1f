import { parseRetryAfterMs } from "@holdfast/primitives/retry-after";
import {
  decodeValue,
  IngressHeader,
  MarkedError,
  brandErrorClasses,
  HoldfastError,
  type ErrorSource,
  type ErrorBody,
  type CancelReason,
  type CancellationDetails,
} from "@holdfast/protocol";

import type { ClientCodec } from "./value-codec.ts";

/** The fields of a HoldfastClientError. */
export interface ClientErrorDetails {
  /** A stable code from the error catalog, the code of the handler's failure, or "unreachable" if there was no response. */
  readonly code: string;
  /** The HTTP status, or 0 if there was no response. */
  readonly status: number;
  readonly hint: string;
  /**
   * The source of the error: "ingress" (the call was rejected), "invocation" (the handler failed), "admin" (the admin API),
   * or "client" (there was no response, or the response did not come from Holdfast).
   */
  readonly source: ErrorSource | "client";
  readonly details?: Readonly<Record<string, unknown>>;
  readonly invocationId?: string | undefined;
  readonly retryAfterMs?: number | undefined;
  readonly cause?: unknown;
}

/**
 * The error for a failed request. If `source` is "ingress", no invocation was started. If `source` is "invocation", the
 * handler ran and failed.
 */
export class HoldfastClientError extends MarkedError {
  override readonly name: string = "HoldfastClientError";
  readonly code: string;
  readonly status: number;
  readonly hint: string;
  readonly source: ErrorSource | "client";
  readonly details: Readonly<Record<string, unknown>>;
  readonly invocationId: string | undefined;
  /** The delay that the `Retry-After` header of the response requests, in milliseconds. */
  readonly retryAfterMs: number | undefined;

  constructor(message: string, details: ClientErrorDetails) {
    super(message, details.cause === undefined ? undefined : { cause: details.cause });
    this.code = details.code;
    this.status = details.status;
    this.hint = details.hint;
    this.source = details.source;
    this.details = details.details ?? {};
    this.invocationId = details.invocationId;
    this.retryAfterMs = details.retryAfterMs;
  }
}

/** The invocation failed, because its handler threw a TerminalError or because it was cancelled or killed. */
export class InvocationFailedError extends HoldfastClientError {
  override readonly name: string = "InvocationFailedError";
  /** The name of the error that the handler threw, such as "TerminalError". */
  readonly errorName: string;
  /** The `data` of the handler's error. */
  readonly data: unknown;
  /** Why the invocation was cancelled, if it was. */
  readonly cancelReason: CancelReason | undefined;
  /** The steps that were still running when the invocation failed. */
  readonly abandonedSteps: readonly string[];
  /** Additional key-value strings attached to the error. */
  readonly metadata: Readonly<Record<string, string>>;

  constructor(
    message: string,
    details: ClientErrorDetails & { readonly metadata?: Readonly<Record<string, string>> },
  ) {
    super(message, details);
    const { name, data } = this.details;
    this.errorName = typeof name === "string" ? name : "TerminalError";
    this.data = data === undefined ? undefined : decodeValueInJson(data);
    this.metadata = details.metadata ?? {};
    const { cancelReason, abandonedSteps = [] } = this.details as CancellationDetails;
    this.cancelReason = cancelReason;
    this.abandonedSteps = abandonedSteps;
  }
}

brandErrorClasses({ HoldfastClientError, InvocationFailedError });

export async function errorFromResponse(
  response: Response,
  parse?: ClientCodec["parse"],
): Promise<HoldfastClientError> {
  const text = await response.text();
  const problem = parseErrorBody(text, parse);
  const invocationId = response.headers.get(IngressHeader.invocationId) ?? undefined;
  if (problem === undefined) {
    return new HoldfastClientError(
      `The server responded with HTTP ${response.status}: ${text.slice(0, BODY_EXCERPT_MAX)}`,
      {
        code: "unexpected-response",
        status: response.status,
        hint: "The response may have come from a proxy or another program. Check the URL.",
        source: "client",
        invocationId,
        retryAfterMs: retryAfterMs(response),
      },
    );
  }
  const { message, hint, source, details, metadata } = problem;
  const rest = {
    code: problem.error,
    status: response.status,
    hint,
    source,
    invocationId,
    retryAfterMs: retryAfterMs(response),
    ...(details === undefined ? {} : { details }),
  };
  if (source !== "invocation") return new HoldfastClientError(message, rest);
  return new InvocationFailedError(message, { ...rest, ...(metadata === undefined ? {} : { metadata }) });
}

/** Returns the delay in a `Retry-After` header that has a number of seconds, which is the form that Holdfast sends. */
export function retryAfterMs({ headers }: Response): number | undefined {
  const ms = parseRetryAfterMs(headers.get("retry-after"));
  return ms !== undefined && ms <= RETRY_AFTER_MS_MAX ? Math.ceil(ms) : undefined;
}

const RETRY_AFTER_MS_MAX = 99_999_000;
const BODY_EXCERPT_MAX = 200;

/** Parses the error in a response body. Returns undefined if the response did not come from Holdfast. */
export function parseErrorBody(
  text: string,
  parse: ClientCodec["parse"] = JSON.parse,
): ErrorBody | undefined {
  let body: unknown;
  try {
    body = parse(text);
  } catch {
    return undefined;
  }
  const isProblem =
    typeof body === "object" && body !== null && "error" in body && "message" in body && "source" in body;
  return isProblem ? (body as ErrorBody) : undefined;
}

/** Decodes a value whose stored form is embedded in other JSON. */
export function decodeValueInJson(stored: unknown, decode: ClientCodec["decode"] = decodeValue): unknown {
  return decode(new TextEncoder().encode(JSON.stringify(stored)));
}

/** Throws the error that the server would have returned for the same event. */
export function throwAsClientError(error: unknown): never {
  if (!(error instanceof HoldfastError)) throw error;
  const { message, code, status, hint, details } = error;
  throw new HoldfastClientError(message, { code, status, hint, details, source: "ingress" });
}

/** Runs a validation that the client shares with the server, and reports a failure as the server would. */
export function validateOrThrowClientError<Value>(read: () => Value): Value {
  try {
    return read();
  } catch (error) {
    return throwAsClientError(error);
  }
}

/** A queued webhook delivery has no invocation yet, so `send` cannot return a handle. */
export function webhookQueuedError({ deliveryId }: { readonly deliveryId: string }): HoldfastClientError {
  return new HoldfastClientError(
    `The server queued the delivery as ${deliveryId}, and will verify it later`,
    {
      code: "delivery-queued",
      status: 202,
      hint: "Do not send the delivery again. To follow it, run: holdfast webhook-queue list",
      source: "client",
      details: { deliveryId },
    },
  );
}
