/** Guards the commands whose value the server stores without checking its numbers: calls, events, promises and awakeables. */
import { HoldfastClientError, type AdminClient } from "@holdfast/client";
import {
  eventTakesLargeNumbers,
  findLossyInteger,
  precisionLossMessage,
  serviceTakesLargeNumbers,
} from "@holdfast/protocol";

import { usageError } from "../cli-error.ts";

type Recipient = {
  readonly admin: AdminClient;
  /** What the user can do if the admin API is unavailable. */
  readonly hint?: string;
} & (
  | { readonly service: string; readonly handler?: string }
  | { readonly invocationId: string }
  | { readonly event: string }
);

/** Rejects an integer that JavaScript rounds, unless the recipient is known to read it exactly. */
export async function rejectUnsafeInts(value: unknown, what: string, recipient: Recipient): Promise<void> {
  const rounded = findLossyInteger(Buffer.from(JSON.stringify(value ?? null)));
  if (rounded === undefined) return;
  const message = precisionLossMessage(`The ${what}`, rounded);
  const { hint } = recipient;
  try {
    if (await takesLargeNumbers(recipient)) return;
  } catch (error) {
    if (hint === undefined || !(error instanceof HoldfastClientError) || error.code === "service-not-found")
      throw error;
    throw usageError(message, {
      hint: `The admin API did not report whether the handler accepts it (${error.code}). ${hint}`,
      cause: error,
    });
  }
  throw usageError(message);
}

async function takesLargeNumbers(recipient: Recipient): Promise<boolean> {
  const { admin } = recipient;
  if ("event" in recipient) return eventTakesLargeNumbers(recipient.event, await admin.services.list());
  const { service } =
    "service" in recipient ? recipient : await admin.invocations.get(recipient.invocationId);
  return serviceTakesLargeNumbers(
    await admin.services.get(service),
    "handler" in recipient ? recipient.handler : undefined,
  );
}
