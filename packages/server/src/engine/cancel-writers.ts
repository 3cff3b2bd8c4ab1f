import { streamKey } from "@holdfast/engine";
import { HoldfastError, type StreamName } from "@holdfast/protocol";

import type { EngineAccess } from "./engine-access.ts";
import { grantedInvocation, type StreamGrant } from "./stream-tokens.ts";

/** The next slice waits until this many cancellations are durable, so each slice has its own tick. */
export const CANCELS_PER_SLICE = 32;

/**
 * Cancels the in-flight writers of a stream, or only the `requested` one, and returns their number.
 *
 * Invariant: no grant cancels an invocation that has not written to the stream. An invocation ID is not a secret, because
 * awakeable IDs contain it, and without authentication every caller can create a grant.
 */
export async function cancelWriters(
  engine: EngineAccess,
  stream: StreamName,
  grant: StreamGrant,
  requested: string | undefined,
): Promise<number> {
  if (!grant.mayCancel) throw new HoldfastError("stream-token-insufficient", { action: "cancellation" });
  const only = grantedInvocation(grant, requested);
  const writers = engine.tables.sequences.streams.get(streamKey(stream))?.writers;
  if (writers === undefined || (only !== undefined && !writers.has(only))) return 0;
  const ids = only === undefined ? [...writers.keys()] : [only];
  let cancelled = 0;
  for (let at = 0; at < ids.length; at += CANCELS_PER_SLICE) {
    const slice = ids.slice(at, at + CANCELS_PER_SLICE);
    const outcomes = await Promise.all(slice.map((id) => engine.propose({ kind: "cancel", id })));
    cancelled += outcomes.filter(({ ok }) => ok).length;
  }
  return cancelled;
}
