/**
 * Reads the newest output of running steps. Each response is complete and bounded, so a client keeps no state, and withdrawn
 * output is absent from the next response.
 */

import { splitStreamKey } from "@holdfast/engine";
import { HoldfastError, type StepOutput } from "@holdfast/protocol";

import { type Rpc, StreamFeed, streamFeedCursor } from "../../../runtime/index.ts";
import { previewStreamItem } from "../values/value-preview.ts";

/** The number of pages that are read from the end of each stream. A page has up to 256 entries or about 16 KiB. */
const PAGES_READ = 8;
/** The maximum number of items per step and stream. */
const ITEMS_MAX = 500;

type Writer = { readonly id: string; readonly key: string };

export const STEP_OUTPUT_RPC: Rpc<Writer, readonly StepOutput[]> = {
  name: "step-output",
  /** Returns the output in a stream of this partition. The writer can belong to any partition. */
  async run(engine, { id, key }) {
    const row = engine.tables.sequences.streams.get(key);
    if (row === undefined) return [];
    const { writers, pages, next, createdAt } = row;
    const steps = [...(writers.get(id) ?? [])];
    if (steps.length === 0) return [];
    const stream = splitStreamKey(key);
    const from = (pages.at(-PAGES_READ) ?? pages[0])?.first ?? next;
    const written = new Map(steps.map(([, execution]) => [execution, [] as Uint8Array[]]));
    const request = { ...stream, after: streamFeedCursor(createdAt, from) };
    const feed = await StreamFeed.open(engine, request, () => {});
    // A closed feed ends at the entries that it already knows, however fast the step writes.
    feed.close();
    try {
      while (feed.hasMore) {
        for (const event of feed.take())
          if (event.type === "item") written.get(event.execution ?? 0)?.push(event.value);
        await engine.pause();
      }
    } catch (error) {
      // Retention has overtaken the feed. The next request starts at a later page.
      if (!(error instanceof HoldfastError && error.code === "stream-trimmed")) throw error;
    }
    return steps.map(([completionId, execution]) => {
      const values = written.get(execution) ?? [];
      // An execution is identified by the offset after its first item.
      const truncated = execution <= from || values.length > ITEMS_MAX;
      const items = values.slice(-ITEMS_MAX).map((value) => previewStreamItem(value, true));
      return { completionId, stream, items, truncated };
    });
  },
};
