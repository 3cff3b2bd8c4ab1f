/** Where new code takes the place of the old, a journal that it does not fit has to outlast it: so a mismatch pauses instead of killing. */

import { IN_PROCESS_SCHEME, type Tables } from "@holdfast/engine";
import { encodeMessage, ErrorBehavior, MessageType } from "@holdfast/protocol";

import type { Sent } from "./bounded-failure.ts";

const JOURNAL_MISMATCH = 570;

/** Returns the message as it is recorded. `replaced`: deployments at whose address other code was registered. */
export function spareMismatch(tables: Tables, replaced: ReadonlySet<string>, id: string, sent: Sent): Sent {
  if (sent.message.type !== MessageType.Error || sent.message.code !== JOURNAL_MISMATCH) return sent;
  const row = tables.invocations.get(id);
  const deployment = tables.deployments.get(row?.deployment ?? "");
  if (row === undefined || deployment === undefined) return sent;
  if (!replaced.has(deployment.id) && !deployment.url.startsWith(IN_PROCESS_SCHEME)) return sent;
  const { retryPolicy } = tables.handlerSettings(deployment.id, row.target.service, row.target.handler);
  if (retryPolicy.onMaxAttempts !== "kill") return sent;
  const message = { ...sent.message, behavior: ErrorBehavior.Pause };
  return { message, body: encodeMessage(message) };
}
