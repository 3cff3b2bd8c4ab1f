/** Helpers for writing HTTP responses. The body of an error response is a problem document from the error catalog. */

import { ServerResponse } from "node:http";
import { pipeline, Readable } from "node:stream";

import {
  type ErrorSource,
  HoldfastError,
  IngressHeader,
  toErrorBody,
  type ErrorBody,
} from "@holdfast/protocol";

import type { HttpResponse } from "./http-messages.ts";

/** A flat list of alternating header names and values. `writeHead` accepts this form, which avoids allocating an object. */
export type RawHeaders = string[];

const JSON_TYPE = "application/json";
const JOINED_BYTES_MAX = 1024 * 1024;
export const RETRY_AFTER_S = "1";
/** Transient errors, which the client should retry. */
const TRANSIENT_ERRORS = new Set([
  "overloaded",
  "not-ready",
  "shutting-down",
  "rate-limited",
  "authentication-unavailable",
  "verification-unavailable",
]);

export function sendJson(res: HttpResponse, status: number, value: unknown, headers: RawHeaders = []): void {
  sendJsonText(res, status, JSON.stringify(value), headers);
}

/**
 * Sends a body that consists of several parts. On Node's server, the parts of a large body are streamed without being
 * copied.
 */
export function sendBytes(
  res: HttpResponse,
  status: number,
  contentType: string,
  chunks: readonly Uint8Array[],
): void {
  if (isGone(res)) return;
  const length = chunks.reduce((sum, chunk) => sum + chunk.length, 0);
  const headers = [
    "content-type",
    contentType,
    "x-content-type-options",
    "nosniff",
    "cache-control",
    "no-store",
  ];
  res.writeHead(status, [...headers, "content-length", String(length)]);
  if (res instanceof ServerResponse && length > JOINED_BYTES_MAX) {
    // Ignore the error. The pipeline fails if the client disconnects, and then there is no one to report it to.
    pipeline(Readable.from(chunks), res, () => {});
  } else res.end(Buffer.concat(chunks));
}

export function sendEmpty(res: HttpResponse, status: number, headers: RawHeaders = []): void {
  if (isGone(res)) return;
  if (status !== 204) headers.push("content-length", "0");
  res.writeHead(status, headers);
  res.end();
}

/**
 * Sends an error. Anything other than a `HoldfastError` is a server defect: the client gets `internal-error`, and `onInternalError`
 * gets the cause.
 */
export function sendError(
  res: HttpResponse,
  error: unknown,
  source: ErrorSource,
  onInternalError: (error: unknown) => void,
  headers: RawHeaders = [],
): void {
  if (error instanceof HoldfastError) {
    const { allow } = error.details;
    if (Array.isArray(allow)) headers.push("allow", allow.join(", "));
    sendProblem(res, toErrorBody(error, source), headers);
    return;
  }
  onInternalError(error);
  sendProblem(res, toErrorBody(new HoldfastError("internal-error"), source), headers);
}

/** `problem` determines the status and the headers. Pass `json` if the body has already been serialized. */
export function sendProblem(
  res: HttpResponse,
  problem: Pick<ErrorBody, "code" | "error" | "source">,
  headers: RawHeaders = [],
  json: string | Uint8Array = JSON.stringify(problem),
): void {
  // A handler failure has its own error code and is not counted as a rejected request.
  if (problem.source !== "invocation") res.refusal = problem.error;
  if (problem.source !== "admin") headers.push(IngressHeader.errorSource, problem.source);
  if (TRANSIENT_ERRORS.has(problem.error)) {
    headers.push("retry-after", RETRY_AFTER_S);
  }
  if (problem.error === "unauthorized" || problem.error === "stream-token-invalid")
    headers.push("www-authenticate", "Bearer");
  sendJsonText(res, problem.code, json, headers);
}

/** Returns the problem document as a complete HTTP/1.1 response, for a connection without a parsed request. */
export function rawProblemResponse(error: HoldfastError, source: ErrorSource, headers = ""): string {
  const body = JSON.stringify(toErrorBody(error, source));
  const sourceHeader = source === "admin" ? "" : `${IngressHeader.errorSource}: ${source}\r\n`;
  return (
    `HTTP/1.1 ${error.status} ${error.code}\r\ncontent-type: ${JSON_TYPE}\r\n${sourceHeader}${headers}` +
    `content-length: ${Buffer.byteLength(body)}\r\nconnection: close\r\n\r\n${body}`
  );
}

export function sendJsonText(
  res: HttpResponse,
  status: number,
  text: string | Uint8Array,
  headers: RawHeaders,
): void {
  if (isGone(res)) return;
  headers.push("content-type", JSON_TYPE, "x-content-type-options", "nosniff");
  headers.push("content-length", String(Buffer.byteLength(text)));
  res.writeHead(status, headers);
  res.end(text);
}

/** Returns true if the client has disconnected or has already received a response. */
function isGone(res: HttpResponse): boolean {
  return res.headersSent || res.destroyed;
}

export function malformedRequest(reason: string, options?: { readonly hint: string }): HoldfastError {
  return new HoldfastError("request-malformed", { reason }, options);
}
