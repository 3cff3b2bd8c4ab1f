import { streamKey, findStreamRef } from "@holdfast/engine";
import { HoldfastError, type StreamRef } from "@holdfast/protocol";

import type { EngineAccess, Rpc } from "./engine-access.ts";
import { grantedCallId, type StreamGrant } from "./stream-tokens.ts";

/** The next slice waits until this many cancellations are durable, so each slice has its own tick. */
export const WRITER_CANCELS_PER_TICK = 32;

type Candidates = { readonly key: string; readonly ids: readonly string[] };

export const CANCEL_WRITERS_RPC: Rpc<Candidates, number> = {
  name: "cancel-stream-writers",
  run: cancelLocalWriters,
};

/**
 * Cancels the in-flight writers of a stream, or only the `requested` one, and returns their number.
 *
 * Invariant: no grant cancels an invocation that has not written to the stream. An invocation ID is not a secret, because
 * awakeable IDs contain it, and without authentication every caller can create a grant.
 */
export async function cancelStreamWriters(
  engine: EngineAccess,
  stream: StreamRef,
  grant: StreamGrant,
  requested: string | undefined,
): Promise<number> {
  if (!grant.mayCancel) throw new HoldfastError("stream-token-insufficient", { action: "cancellation" });
  const only = grantedCallId(grant, requested);
  const { tables, partitions } = engine;
  const key = streamKey(stream);
  const writers = tables.sequences.streams.get(key)?.writers;
  if (partitions !== undefined) {
    // The first write of the requested invocation may still be in an outbox, so its own partition decides.
    const candidates = only === undefined ? [...(writers?.keys() ?? [])] : [only];
    const groups = Map.groupBy(
      candidates,
      (id) => tables.partitions.remoteOwnerOf(id) ?? partitions.placement.partition,
    );
    const counts = [...groups].map(([owner, ids]) =>
      partitions.call(owner, CANCEL_WRITERS_RPC, { key, ids }),
    );
    return (await Promise.all(counts)).reduce((sum, count) => sum + count, 0);
  }
  if (writers === undefined || (only !== undefined && !writers.has(only))) return 0;
  return cancelAll(engine, only === undefined ? [...writers.keys()] : [only], () => true);
}

/** Cancels those invocations of this partition that are in flight and have written to the stream. */
function cancelLocalWriters(engine: EngineAccess, { key, ids }: Candidates): Promise<number> {
  return cancelAll(engine, ids, (id) => {
    const row = engine.tables.invocations.get(id);
    return row?.result === undefined && findStreamRef(row, key) !== undefined;
  });
}

async function cancelAll(
  engine: EngineAccess,
  ids: readonly string[],
  isWriter: (id: string) => boolean,
): Promise<number> {
  let cancelled = 0;
  for (let at = 0; at < ids.length; at += WRITER_CANCELS_PER_TICK) {
    const slice = ids.slice(at, at + WRITER_CANCELS_PER_TICK).filter(isWriter);
    const outcomes = await Promise.all(slice.map((id) => engine.propose({ kind: "cancel", id })));
    cancelled += outcomes.filter(({ ok }) => ok).length;
  }
  return cancelled;
}
