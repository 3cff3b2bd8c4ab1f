/** Removes entries of streams for an operator, for the disk budget, or after the default limits were lowered. */
import type { Outcome } from "../effect.ts";
import type { TrimStreamsRecord } from "../record.ts";
import type { Fold } from "../rules/fold.ts";
import { deleteEntries, expireStream, isEvictable } from "../rules/streams.ts";
import { clearTimer } from "../rules/timers.ts";

export function trimStreams(fold: Fold, { keys, cause }: TrimStreamsRecord): Outcome {
  let removed = 0;
  for (const key of keys) {
    const stream = fold.tables.sequences.streams.get(key);
    if (stream === undefined || stream.pages.length === 0) continue;
    if (cause === "budget" && !isEvictable(stream)) continue;
    clearTimer(fold, stream.timer);
    if (cause === "retention") expireStream(fold, key);
    else deleteEntries(fold, key);
    removed += 1;
  }
  return { ok: true, detail: removed === 0 ? { unchanged: true } : { removed } };
}
