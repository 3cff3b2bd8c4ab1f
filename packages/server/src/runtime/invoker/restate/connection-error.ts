/**
 * Returns a short reason for a connection failure. Uses the error code if there is one, and never includes text from the
 * network.
 */

import { HoldfastError } from "@holdfast/protocol";

export function connectionErrorText(error: unknown): string {
  if (error instanceof HoldfastError) return error.message;
  if (!(error instanceof Error)) return String(error);
  // If the host name resolved to several addresses, report the first error.
  const first: unknown = error instanceof AggregateError ? error.errors[0] : error;
  const { code, message } = first as NodeJS.ErrnoException;
  return code ?? message;
}
