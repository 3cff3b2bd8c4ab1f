/**
 * Derives the IDs of callees and subscribers, so that they are the same when their sender repeats its work after a restore. Their
 * steps then have the same idempotency keys, and their awakeables the same IDs.
 */

import { randomUUID } from "node:crypto";

import { activeRestoreWindowMs, documentRowKey, type DocumentChange, type Tables } from "@holdfast/engine";

/** Without this secret, the sender's client could compute the IDs, and with them those of the awakeables. */
const SECRET = "restore/secret";

/** Returns the document that must be stored before IDs can be derived, if it is missing. */
export function missingRepeatableIdSecret(
  tables: Tables,
  restoreWindowMs: number,
): DocumentChange | undefined {
  return restoreWindowMs > 0 && readSecret(tables) === undefined
    ? { key: SECRET, text: randomUUID() }
    : undefined;
}

/**
 * Returns the inputs for a derived ID, or undefined for a random one. `fingerprint` covers the command and everything that the
 * sender has received. `position` is unique among the sender's commands.
 */
export function repeatableIdInputs(
  tables: Tables,
  senderId: string,
  fingerprint: string | undefined,
  position: string | number,
): { readonly request: string; readonly near: string } | undefined {
  if (fingerprint === undefined || activeRestoreWindowMs(tables) === 0) return undefined;
  const [secret, sender] = [readSecret(tables), tables.invocations.get(senderId)];
  if (secret === undefined || sender === undefined) return undefined;
  // A later call can have the sender's ID, and must start other invocations.
  const isReusable = sender.idempotencyKey !== undefined || sender.source.kind === "ingress";
  const acceptance = isReusable ? `${sender.createdAt} ${sender.acceptanceNumber}` : "";
  return { request: `${secret} ${senderId} ${acceptance} ${position} ${fingerprint}`, near: senderId };
}

function readSecret({ documents }: Tables): string | undefined {
  return documents.get(documentRowKey(SECRET))?.text;
}
