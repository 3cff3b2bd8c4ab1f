import { HoldfastError, redactUrl, explainTlsError } from "@holdfast/protocol";

/** The value of `code` for an incomplete response. */
export const INCOMPLETE_RESPONSE_CODE = "ECONNABORTED";

/** Creates a `deployment-unreachable` error. `code` is the connection's error code, which determines what to try next. */
export function unreachableError(url: string, reason: string, code = ""): HoldfastError {
  const fault = explainTlsError(code);
  return new HoldfastError(
    "deployment-unreachable",
    { url: redactUrl(url), reason: fault === undefined ? reason : `${fault.reason} (${reason})` },
    { cause: code, ...(fault === undefined ? {} : { hint: fault.hint }) },
  );
}

export function incompatibleError(url: string, reason: string, cause?: unknown): HoldfastError {
  return new HoldfastError("deployment-incompatible", { url, reason }, cause === undefined ? {} : { cause });
}

/** Like `incompatibleError`, but adds the code that Restate's clients use for this reason. */
export function restateIncompatibleError(url: string, reason: string, restateCode: string): HoldfastError {
  return new HoldfastError("deployment-incompatible", { url, reason, restateCode });
}
