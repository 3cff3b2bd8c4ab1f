/** Converts outcomes of invocations and records to HTTP responses. */

import type { Outcome } from "@holdfast/engine";
import {
  errorCatalogue,
  HoldfastError,
  IngressHeader,
  isErrorCode,
  type ErrorCode,
  type Failure,
  type Result,
} from "@holdfast/protocol";

import type { SchemaProblem } from "../bodies/input-check.ts";
import type { HttpResponse } from "../http/exchange.ts";
import { failureProblem, sendProblem, type FailureKind, type RawHeaders } from "../http/response.ts";
import type { OutputType } from "./restate-rules.ts";

/** The prefix of metadata that is only for the SDK, such as stack traces and encoded causes. */
const INTERNAL_PREFIX = "holdfast.";

/** Responds to a call or attach with the handler's output, or with its failure. */
export function sendResult(
  res: HttpResponse,
  id: string,
  result: Result,
  output: OutputType,
  headers: RawHeaders = [],
): void {
  if (res.headersSent || res.destroyed) return;
  headers.push(IngressHeader.invocationId, id);
  if (result.kind === "failure") {
    sendFailure(res, result.failure, headers);
    return;
  }
  const body = result.kind === "value" ? result.value : undefined;
  if (body === undefined || body.length === 0) {
    if (output.isToldWhenEmpty) pushType(headers, output);
    headers.push("content-length", "0");
    res.writeHead(200, headers);
    res.end();
    return;
  }
  pushType(headers, output);
  headers.push("content-length", String(body.length));
  res.writeHead(200, headers);
  res.end(body);
}

function pushType(headers: RawHeaders, { contentType }: OutputType): void {
  if (contentType !== undefined) headers.push("content-type", contentType);
  headers.push("x-content-type-options", "nosniff");
}

/** Converts a record's rejection into the caller's error. */
export function refusalOf(
  outcome: Outcome & { readonly ok: false },
  details: Readonly<Record<string, unknown>> = {},
): HoldfastError {
  const code: ErrorCode = isErrorCode(outcome.code) ? outcome.code : "internal-error";
  return new HoldfastError(code, details, { message: outcome.message });
}

/** Returns the failure without the SDK's internal metadata. */
export function publicFailure({ code, message, metadata = [] }: Failure): object {
  const own = metadata.filter(([name]) => !name.startsWith(INTERNAL_PREFIX));
  return { code, message, ...(own.length === 0 ? {} : { metadata: Object.fromEntries(own) }) };
}

function sendFailure(res: HttpResponse, failure: Failure, headers: RawHeaders): void {
  // Use a Map, because handlers choose the names, and "__proto__" would not become a key of a plain object.
  const metadata = new Map<string, string>();
  const internal = new Map<string, string>();
  for (const [name, value] of failure.metadata ?? []) {
    if (name.startsWith(INTERNAL_PREFIX)) internal.set(name.slice(INTERNAL_PREFIX.length), value);
    else metadata.set(name, value);
  }
  const details = failureDetails(internal);
  const chosen = internal.get("code");
  const kind = chosen === undefined ? kindOf(failure, internal.get("name")) : "invocation-failed";
  sendProblem(
    res,
    failureProblem(httpStatusOf(failure), kind, {
      error: chosen ?? kind,
      message: failure.message,
      ...(Object.keys(details).length === 0 ? {} : { details }),
      ...(metadata.size === 0 ? {} : { metadata: Object.fromEntries(metadata) }),
    }),
    headers,
  );
}

/** Returns the failure's code if it is an HTTP error status, and 500 otherwise. */
export function httpStatusOf(failure: Failure): number {
  return Number.isInteger(failure.code) && failure.code >= 400 && failure.code <= 599 ? failure.code : 500;
}

/** Returns the name and data of the error. The data is in its stored JSON form. */
function failureDetails(internal: ReadonlyMap<string, string>): Record<string, unknown> {
  const details: Record<string, unknown> = {};
  const name = internal.get("name");
  const data = internal.get("data");
  if (name !== undefined) details["name"] = name;
  if (data === undefined) return details;
  try {
    details["data"] = JSON.parse(data);
  } catch {
    details["data"] = data; // Holdfast's SDK did not write this data, so show it unchanged.
  }
  if (internal.get("code") === "input-invalid") details["problems"] = problemsOf(details["data"]);
  return details;
}

/** Converts the problems that the handler found in its input to the format of the ingress's own check. */
function problemsOf(data: unknown): readonly SchemaProblem[] {
  const { issues } = (data ?? {}) as { readonly issues?: unknown };
  if (!Array.isArray(issues)) return [];
  return issues.map((issue: { readonly path?: unknown; readonly message?: unknown } | null) => ({
    at: Array.isArray(issue?.path) ? issue.path.map(pointerPart).join("") : "",
    message: String(issue?.message),
  }));
}

/** Escapes a segment of a JSON pointer (RFC 6901). */
function pointerPart(part: unknown): string {
  return `/${String(part).replaceAll("~", "~0").replaceAll("/", "~1")}`;
}

/** Classifies a failure that has no code of its own: either an engine failure or a handler's plain error. */
function kindOf(failure: Failure, name: string | undefined): FailureKind {
  const isEngines = failure.code === errorCatalogue.cancelled.status && name === undefined;
  if (isEngines && failure.message === "killed") return "killed";
  if (name === "CancelledError" || (isEngines && /^cancell?ed$/i.test(failure.message))) return "cancelled";
  return "invocation-failed";
}
