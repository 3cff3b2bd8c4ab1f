/**
 * The request and response types that the rest of the server uses. The objects come from either Node's HTTP server or a
 * `PlainConnection`, so only members that are common to both may be used.
 */

import { randomBytes } from "node:crypto";
import type { IncomingMessage, ServerResponse } from "node:http";

import type { PlainRequest } from "./plain-request.ts";
import type { PlainResponse } from "./plain-response.ts";

/** The metadata that a server attaches to a request that it forwards to the leader or to another partition. */
export type Forwarded = {
  /** The address of the original client. */
  readonly client?: string | undefined;
  /** An ID that stays the same every time the request is forwarded. */
  readonly requestId: string;
  /** True if the request was forwarded before, and may already have been executed. */
  readonly isRepeated: boolean;
  /** Set if another partition has already authenticated the caller. */
  readonly principal?: string | undefined;
  /** Set if another partition has already verified the webhook: the keys under which it is recorded. */
  readonly delivery?: { readonly key: string; readonly idempotencyKey: string | undefined } | undefined;
};

/** Invocation IDs are derived from request IDs, so those must not be guessable. */
const requestIds = { prefix: randomBytes(10).toString("hex"), count: 0 };

export function newRequestId(): string {
  return requestIds.prefix + (requestIds.count++).toString(36);
}

export type HttpRequest = (IncomingMessage | PlainRequest) & { readonly forwarded?: Forwarded };
/** A response whose head and body are sent together. */
export type WholeResponse = Pick<PlainResponse, keyof PlainResponse>;
export type HttpResponse = (ServerResponse & { refusal?: string }) | WholeResponse;

export type HttpHandler = (req: HttpRequest, res: HttpResponse) => void;
