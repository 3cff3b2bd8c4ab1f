import { TerminalError } from "@holdfast/sdk/v1";
import { HoldfastError, InvocationFailedError } from "@holdfast/server";

import { DatabaseError } from "../../database/database-error.ts";
import { describeDeployFailure, DEPLOY_FAILURES, isDeployFailureCode } from "../../model/failure-codes.ts";
import { StoreUnavailableError } from "../../model/interfaces/blobs.ts";
import { RefusedError } from "../../operations/dependencies.ts";

/** An error as the API reports it (RFC 9457). */
export interface ProblemDetails {
  readonly title: string;
  readonly status: number;
  readonly detail: string;
  /** A machine-readable code. Codes are never renamed. */
  readonly code: string;
  readonly hint?: string;
  readonly lines?: readonly string[];
}

export interface ApiErrorOptions {
  readonly hint?: string;
  readonly headers?: Readonly<Record<string, string>>;
}

export class ApiError extends Error {
  override readonly name = "ApiError";
  readonly status: number;
  readonly code: string;
  readonly hint: string | undefined;
  readonly headers: Readonly<Record<string, string>>;

  constructor(status: number, code: string, message: string, { hint, headers = {} }: ApiErrorOptions = {}) {
    super(message);
    this.status = status;
    this.code = code;
    this.hint = hint;
    this.headers = headers;
  }
}

const TITLES: Readonly<Record<number, string>> = {
  400: "Bad request",
  401: "Unauthorized",
  403: "Forbidden",
  404: "Not found",
  408: "Request timeout",
  409: "Conflict",
  413: "Content too large",
  415: "Unsupported media type",
  421: "Misdirected request",
  422: "Failed",
  429: "Too many requests",
  503: "Service unavailable",
};

const REJECTION_STATUSES: Readonly<Record<RefusedError["code"], number>> = {
  not_found: 404,
  invalid: 400,
  conflict: 409,
  build_differs: 409,
  release_outdated: 409,
  environment_changed: 409,
  name_taken: 409,
  passive: 409,
  upgrade_blocked: 409,
  upgrade_unfinished: 409,
  project_denied: 403,
};

const WITHOUT_DATABASE =
  "No changes were made. Applications are still serving traffic, and in-flight deployments resume automatically when the database is available.";

export function toProblemDetails(error: unknown): ProblemDetails {
  const { message: detail, lines } = describeDeployFailure(error);
  const { status, code, hint } = classifyError(error);
  return {
    title: TITLES[status] ?? "Internal server error",
    status,
    detail,
    code,
    ...(hint === undefined ? {} : { hint }),
    ...(lines.length === 0 ? {} : { lines }),
  };
}

function classifyError(
  error: unknown,
): Pick<ProblemDetails, "status" | "code"> & { readonly hint?: string | undefined } {
  if (error instanceof ApiError || error instanceof HoldfastError) return error;
  if (error instanceof DatabaseError) return { status: 503, code: error.code, hint: WITHOUT_DATABASE };
  if (error instanceof StoreUnavailableError)
    return { status: 503, code: "store_unavailable", hint: DEPLOY_FAILURES.store_unavailable.hint };
  if (error instanceof RefusedError)
    return { status: REJECTION_STATUSES[error.code], code: error.code, hint: error.hint };
  if (!(error instanceof TerminalError || error instanceof InvocationFailedError))
    return { status: 500, code: "internal", hint: DEPLOY_FAILURES.internal.hint };
  const { status, code } = error;
  return isDeployFailureCode(code)
    ? { status, code, hint: DEPLOY_FAILURES[code].hint }
    : { status, code: String(code) };
}
