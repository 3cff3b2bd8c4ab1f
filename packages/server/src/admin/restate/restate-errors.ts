/** Formats errors as Restate's clients expect them: a message and, for some errors, a Restate error code. */

import { HoldfastError, type ErrorCode } from "@holdfast/protocol";

import { type HttpResponse, RETRY_AFTER_S, sendJson } from "../../base/index.ts";

/** An error that exists only in this API. */
export class RestateRefusal extends Error {
  override readonly name = "RestateRefusal";
  readonly status: number;
  readonly restateCode: string | null;

  constructor(status: number, message: string, restateCode: string | null = null) {
    super(message);
    this.status = status;
    this.restateCode = restateCode;
  }
}

type ErrorMapping = { readonly status?: number; readonly restateCode?: string };

/** Errors for which Restate uses a different status or has its own error code. Restate returns 500 for all discovery errors. */
const ERROR_MAPPINGS: Readonly<Partial<Record<ErrorCode, ErrorMapping>>> = {
  "deployment-unreachable": { status: 500, restateCode: "META0003" },
  "deployment-incompatible": { status: 500, restateCode: "META0013" },
  "runtime-unsupported": { status: 500, restateCode: "META0012" },
  "service-name-invalid": { status: 400, restateCode: "META0005" },
  "breaking-change": { status: 409, restateCode: "META0006" },
  "limit-rule-invalid": { status: 422 },
  "subscription-invalid": { restateCode: "META0009" },
  // Restate's routes do not distinguish between a missing method and a missing field.
  "state-not-allowed": { status: 400 },
};

export function sendRestateError(
  res: HttpResponse,
  error: unknown,
  onInternalError: (error: unknown) => void,
): void {
  const headers = headersOf(error);
  const rejection = toRestateError(error, onInternalError);
  const body = { message: rejection.message, restate_code: rejection.restateCode };
  sendJson(res, rejection.status, body, headers);
}

function toRestateError(error: unknown, onInternalError: (error: unknown) => void): RestateRefusal {
  if (error instanceof RestateRefusal) return error;
  if (error instanceof HoldfastError) return translated(error);
  onInternalError(error);
  return translated(new HoldfastError("internal-error"));
}

/** Converts a Holdfast error to Restate's format. A Restate code in the error's details takes precedence over `ERROR_MAPPINGS`. */
function translated(error: HoldfastError): RestateRefusal {
  const { status = error.status, restateCode = null } = ERROR_MAPPINGS[error.code] ?? {};
  const own = error.details["restateCode"];
  return new RestateRefusal(status, messageWithHint(error), typeof own === "string" ? own : restateCode);
}

/** Appends the hint to the message, because Restate's format has no field for it. */
export function messageWithHint({ message, hint }: HoldfastError): string {
  if (hint === "") return message;
  return message.endsWith("?") ? `${message} ${hint}` : `${message}. ${hint}`;
}

function headersOf(error: unknown): string[] {
  if (!(error instanceof HoldfastError)) return [];
  const { allow } = error.details;
  const headers = Array.isArray(allow) ? ["allow", allow.join(", ")] : [];
  if (error.status === 429 || error.status === 503) headers.push("retry-after", RETRY_AFTER_S);
  if (error.code === "unauthorized") headers.push("www-authenticate", "Bearer");
  return headers;
}

/** The error for a Restate feature that this server does not support. */
export function restateUnsupported(what: string): RestateRefusal {
  return new RestateRefusal(
    501,
    `This server does not support ${what}. For alternatives, see docs/reference/restate-admin-api.md`,
  );
}
