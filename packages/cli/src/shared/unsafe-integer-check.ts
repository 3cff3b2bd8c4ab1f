/** Guards the commands whose value the server stores without checking its numbers: calls, events, promises and awakeables. */
import { HoldfastClientError, type AdminClient } from "@holdfast/client";
import { findLossyInteger, precisionLossMessage } from "@holdfast/protocol";

import { usageError } from "../cli-error.ts";

type Recipient = {
  readonly admin: AdminClient;
  /** What the user can do if the admin API is unavailable. */
  readonly hint?: string;
} & ({ readonly service: string } | { readonly invocationId: string });

/** Rejects an integer that JavaScript rounds, unless the recipient is known to be written in another language. */
export async function rejectUnsafeInts(value: unknown, what: string, recipient?: Recipient): Promise<void> {
  const rounded = findLossyInteger(Buffer.from(JSON.stringify(value ?? null)));
  if (rounded === undefined) return;
  const message = precisionLossMessage(`The ${what}`, rounded);
  if (recipient === undefined) throw usageError(message);
  const { admin, hint } = recipient;
  try {
    const { service } =
      "service" in recipient ? recipient : await admin.invocations.get(recipient.invocationId);
    if ((await admin.services.get(service)).acceptsLargeNumbers === true) return;
  } catch (error) {
    if (hint === undefined || !(error instanceof HoldfastClientError) || error.code === "service-not-found")
      throw error;
    throw usageError(message, {
      hint: `The admin API did not report the handler's language (${error.code}). ${hint}`,
      cause: error,
    });
  }
  throw usageError(message);
}
