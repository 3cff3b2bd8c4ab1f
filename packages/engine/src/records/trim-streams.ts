/** Removes entries of streams for an operator, for the disk budget, or after the default limits were lowered. */
import type { ApplyOutcome } from "../effect.ts";
import type { TrimStreamsRecord } from "../log-record.ts";
import type { ApplyContext } from "../rules/core/apply-context.ts";
import { clearTimer } from "../rules/core/timers.ts";
import { deleteStreamEntries, expireStream, isStreamEvictable } from "../rules/streams/streams.ts";

export function trimStreams(context: ApplyContext, { keys, cause }: TrimStreamsRecord): ApplyOutcome {
  let removed = 0;
  for (const key of keys) {
    const stream = context.tables.sequences.streams.get(key);
    if (stream === undefined || stream.pages.length === 0) continue;
    if (cause === "budget" && !isStreamEvictable(stream)) continue;
    clearTimer(context, stream.timer);
    if (cause === "retention") expireStream(context, key);
    else deleteStreamEntries(context, key);
    removed += 1;
  }
  return { ok: true, detail: removed === 0 ? { unchanged: true } : { removed } };
}
