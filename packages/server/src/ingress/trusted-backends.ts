import { HoldfastError } from "@holdfast/protocol";

import type { IngressContext } from "./call.ts";

/**
 * Throws `backend-required` unless the caller is trusted with all streams and events. Streams have no owner, and events reach
 * private handlers, so an end user's credentials are not enough. Without authentication, every caller is a backend.
 */
export function requireBackend({ principal, settings }: IngressContext, action: string): void {
  if (principal === undefined || settings.isBackend?.(principal) === true) return;
  throw new HoldfastError("backend-required", { principal, action });
}
