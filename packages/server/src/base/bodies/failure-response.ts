/** Builds the response to a call whose invocation has failed. */

import { inferErrorCode } from "@holdfast/engine";
import {
  errorDocsLink,
  type Failure,
  HoldfastError,
  parseExactJson,
  stringifyMarkedJson,
  type ErrorBody,
  toCancellationDetails,
} from "@holdfast/protocol";

import type { SchemaProblem } from "./input-check.ts";

/** The prefix of metadata that is only for the SDK, such as stack traces and encoded causes. */
export const SDK_METADATA_PREFIX = "holdfast.";

/** The engine ends a call with one of these codes before its handler runs. A handler can also pass one on from its callee. */
const UNSTARTED_CODES = ["queue-expired", "dropped", "superseded"] as const;

type FailedInvocation = {
  readonly failure: Failure;
  readonly hasData: boolean;
  /** True if the invocation is known to have had no attempt. */
  readonly isUnstarted?: boolean;
};

export type FailureResponse = Pick<ErrorBody, "code" | "error" | "source"> & { readonly json: Uint8Array };

/** `data` is the data of the handler's error, which the caller has removed from the metadata. */
export function failureResponse(
  data: Uint8Array,
  { failure, hasData, isUnstarted = false }: FailedInvocation,
): FailureResponse {
  // Use a Map, because handlers choose the names, and "__proto__" would not become a key of a plain object.
  const metadata = new Map<string, string>();
  const internal = new Map<string, string>();
  for (const [name, value] of failure.metadata ?? []) {
    if (name.startsWith(SDK_METADATA_PREFIX)) internal.set(name.slice(SDK_METADATA_PREFIX.length), value);
    else metadata.set(name, value);
  }
  if (hasData) internal.set("data", new TextDecoder().decode(data));
  const details = { ...failureDetails(internal), ...toCancellationDetails(failure) };
  const chosen = internal.get("code");
  const unstarted = isUnstarted ? UNSTARTED_CODES.find((code) => code === chosen) : undefined;
  const kind =
    chosen === undefined ? inferErrorCode(failure, internal.get("name")) : (unstarted ?? "invocation-failed");
  const problem: ErrorBody = {
    code: httpStatusOf(failure),
    error: chosen ?? kind,
    message: failure.message,
    hint: new HoldfastError(kind).hint,
    docs: errorDocsLink(kind),
    ...(Object.keys(details).length === 0 ? {} : { details }),
    ...(metadata.size === 0 ? {} : { metadata: Object.fromEntries(metadata) }),
    source: "invocation",
  };
  const { code, error, source } = problem;
  return { code, error, source, json: Buffer.from(stringifyMarkedJson(problem)) };
}

/** Returns the failure's code if it is an HTTP error status, and 500 otherwise. */
function httpStatusOf(failure: Failure): number {
  return Number.isInteger(failure.code) && failure.code >= 400 && failure.code <= 599 ? failure.code : 500;
}

/** Returns the name, causes and data of the error. The data is in its stored JSON form. */
function failureDetails(internal: ReadonlyMap<string, string>): Record<string, unknown> {
  const details: Record<string, unknown> = {};
  const name = internal.get("name");
  const data = internal.get("data");
  if (name !== undefined) details["name"] = name;
  const causes = publicCauses(internal.get("cause"));
  if (causes.length > 0) details["causes"] = causes;
  if (data === undefined) return details;
  try {
    details["data"] = parseExactJson(data);
  } catch {
    details["data"] = data; // Holdfast's SDK did not write this data, so show it unchanged.
  }
  if (internal.get("code") === "input-invalid") details["problems"] = problemsOf(details["data"]);
  return details;
}

/** The errors that handlers use to describe an outcome. The codes of other errors, such as a database's, stay internal. */
const PUBLIC_CAUSE_NAMES = new Set(["TerminalError", "StepExhausted", "CancelledError", "TimeoutError"]);
/** A longer chain of causes is not parsed, because this can run on the main thread. */
const CAUSE_LENGTH_MAX = 262_144;

type StoredCause = {
  readonly $error?: { readonly name?: unknown; readonly code?: unknown; readonly cause?: StoredCause };
} | null;

/** Returns the names and codes of the causes that callers may see, outermost first. */
function publicCauses(stored: string | undefined): object[] {
  if (stored === undefined || stored.length > CAUSE_LENGTH_MAX) return [];
  let first: StoredCause;
  try {
    first = JSON.parse(stored) as StoredCause;
  } catch {
    return []; // Holdfast's SDK did not write this cause.
  }
  const causes: object[] = [];
  for (let error = first?.$error; error; error = error.cause?.$error) {
    const { name, code } = error;
    if (typeof name === "string" && PUBLIC_CAUSE_NAMES.has(name))
      causes.push(typeof code === "string" ? { name, code } : { name });
  }
  return causes;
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
