/** Finds the entries of an invocation that this partition has no row for. A stream can outlive the invocations that wrote it. */
import { firstOffset, type SequenceEntry } from "@holdfast/engine";
import { HoldfastError, type StreamOutcome } from "@holdfast/protocol";

import type { EngineAccess } from "./engine-access.ts";
import { findRemoteWriter, type RemoteWriter, type WriterEngine } from "./remote-writers.ts";

type SearchEngine = WriterEngine & Pick<EngineAccess, "pause">;
type Writer = { readonly id: string; readonly key: string };

/** Rejects with `invocation-not-found` if neither the invocation nor any of its entries is retained. */
export async function findWriter(engine: SearchEngine, writer: Writer): Promise<RemoteWriter> {
  if (engine.tables.partitions.remoteOwnerOf(writer.id) !== undefined) {
    try {
      return await findRemoteWriter(engine, writer);
    } catch (error) {
      if (!(error instanceof HoldfastError && error.code === "invocation-not-found")) throw error;
    }
  }
  const found = await searchEntries(engine, writer);
  if (found === undefined) throw new HoldfastError("invocation-not-found", { invocationId: writer.id });
  return found;
}

/** Searches from the newest page to the oldest, because an earlier invocation may have had the same ID. */
async function searchEntries(engine: SearchEngine, { id, key }: Writer): Promise<RemoteWriter | undefined> {
  const { sequences } = engine.tables;
  const { createdAt, next: now = 0, pages = [] } = sequences.streams.get(key) ?? {};
  let newest: SequenceEntry | undefined;
  // Unless the end of such an earlier invocation is found, the first entries may have been trimmed.
  let offset = 0;
  for (const { first } of pages.toReversed()) {
    const stream = sequences.streams.get(key);
    if (offset > 0 || stream === undefined || stream.createdAt !== createdAt || first < firstOffset(stream))
      break;
    for (const [index, entry] of [...sequences.read(stream, first, now).entries()].toReversed()) {
      if (entry.writer !== id) continue;
      if (newest === undefined) newest = entry;
      else if (outcomeOf(entry) !== undefined) offset ||= first + index + 1;
    }
    await engine.pause();
  }
  if (newest === undefined || createdAt === undefined) return undefined;
  return { written: { key, createdAt, offset }, outcome: outcomeOf(newest), now };
}

function outcomeOf({ kind }: SequenceEntry): StreamOutcome | undefined {
  return kind === "succeeded" || kind === "failed" || kind === "cancelled" ? kind : undefined;
}
