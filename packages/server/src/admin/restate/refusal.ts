/** Formats errors as Restate's clients expect them: a message and, for some errors, a Restate error code. */

import { HoldfastError, type ErrorCode } from "@holdfast/protocol";

import type { HttpResponse } from "../../http/exchange.ts";
import { RETRY_AFTER_S, sendJson } from "../../http/response.ts";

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

type Shown = { readonly status?: number; readonly restateCode?: string };

/** Errors for which Restate uses a different status or has its own error code. Restate returns 500 for all discovery errors. */
const SHOWN: Readonly<Partial<Record<ErrorCode, Shown>>> = {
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

export function sendRefusal(res: HttpResponse, error: unknown, onDefect: (error: unknown) => void): void {
  const headers = headersOf(error);
  const refusal = refusalOf(error, onDefect);
  const body = { message: refusal.message, restate_code: refusal.restateCode };
  sendJson(res, refusal.status, body, headers);
}

function refusalOf(error: unknown, onDefect: (error: unknown) => void): RestateRefusal {
  if (error instanceof RestateRefusal) return error;
  if (error instanceof HoldfastError) return translated(error);
  onDefect(error);
  return translated(new HoldfastError("internal-error"));
}

/** Converts a Holdfast error to Restate's format. A Restate code in the error's details takes precedence over `SHOWN`. */
function translated(error: HoldfastError): RestateRefusal {
  const { status = error.status, restateCode = null } = SHOWN[error.code] ?? {};
  const own = error.details["restateCode"];
  return new RestateRefusal(status, messageOf(error), typeof own === "string" ? own : restateCode);
}

/** Appends the hint to the message, because Restate's format has no field for it. */
export function messageOf({ message, hint }: HoldfastError): string {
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
