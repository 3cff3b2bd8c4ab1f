/** Errors that are returned to the proposers of records. */

import type { RecordBody } from "@holdfast/engine";
import { HoldfastError } from "@holdfast/protocol";

export function asError(thrown: unknown): Error {
  return thrown instanceof Error ? thrown : new Error(String(thrown));
}

/**
 * Returns the error for a record that cannot be encoded. The proposer is at fault, because every record that conforms to the
 * engine's types can be encoded.
 */
export function unrecordableError({ kind }: RecordBody, cause: unknown): HoldfastError {
  const reason = `it cannot be recorded as "${kind}": ${asError(cause).message}`;
  return new HoldfastError("request-invalid", { reason }, { cause });
}

/** Returns the error for records with an unknown outcome. Only the next startup shows whether they are durable. */
export function outcomeUnknown(cause: Error): HoldfastError {
  const message = `The engine failed before it could confirm that the request was recorded: ${cause.message}`;
  return new HoldfastError("outcome-unknown", {}, { cause, message });
}
