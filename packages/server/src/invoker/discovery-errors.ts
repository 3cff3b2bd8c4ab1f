/** Errors for deployments that cannot be registered. */

import { HoldfastError, shownAddress, tlsFault } from "@holdfast/protocol";

/** The value of `code` for an incomplete response. */
export const BROKEN = "ECONNABORTED";

/** Creates a `deployment-unreachable` error. `code` is the connection's error code, which determines what to try next. */
export function unreachable(url: string, reason: string, code = ""): HoldfastError {
  const fault = tlsFault(code);
  return new HoldfastError(
    "deployment-unreachable",
    { url: shownAddress(url), reason: fault === undefined ? reason : `${fault.reason} (${reason})` },
    { cause: code, ...(fault === undefined ? {} : { hint: fault.hint }) },
  );
}

export function incompatible(url: string, reason: string, cause?: unknown): HoldfastError {
  return new HoldfastError("deployment-incompatible", { url, reason }, cause === undefined ? {} : { cause });
}

/** Like `incompatible`, but adds the code that Restate's clients use for this reason. */
export function incompatibleWithRestate(url: string, reason: string, restateCode: string): HoldfastError {
  return new HoldfastError("deployment-incompatible", { url, reason, restateCode });
}
