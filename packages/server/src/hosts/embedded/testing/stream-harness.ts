/** Reads streams and sends events in a test engine, through the same code as the ingress. */
import { verifyTables, type EventInput, type ApplyOutcomeDetail } from "@holdfast/engine";
import { decodeValue, encodeValue, type StreamEvent } from "@holdfast/protocol";

import { sequenceAndEventRows } from "../../../../../engine/src/testing/dump-tables.ts";
import { buildEmitEventRecord } from "../../../runtime/engine/send-events.ts";
import { StreamFeed, type StreamReadRequest } from "../../../runtime/engine/stream-feed.ts";
import type { TestEngine } from "../test-engine.ts";
import { request } from "./semantics-harness.ts";

export function openFeed({ engine }: TestEngine, stream: StreamReadRequest): Promise<StreamFeed> {
  return StreamFeed.open(engine, stream, () => {});
}

/** Returns the events that the feed has now. */
export function drain(feed: StreamFeed): StreamEvent[] {
  const events: StreamEvent[] = [];
  while (feed.hasMore) {
    for (const event of feed.take())
      events.push(event.type === "item" ? { ...event, value: decodeValue(event.value) } : event);
  }
  return events;
}

/** Shows an item as its value, and any other event as "<type>" or "<outcome>". */
export function formatEvents(events: readonly StreamEvent[]): unknown[] {
  return events.map((event) =>
    event.type === "item" ? event.value : `<${event.type === "end" ? event.outcome : event.type}>`,
  );
}

/** Returns what a new reader receives. */
export async function readNow(engine: TestEngine, stream: StreamReadRequest): Promise<unknown[]> {
  const feed = await openFeed(engine, stream);
  feed.close();
  return formatEvents(drain(feed));
}

export function emit(
  engine: TestEngine,
  { name }: { readonly name: string },
  key: string,
  payload: unknown,
  more: Pick<EventInput, "id" | "scope"> = {},
): Promise<ApplyOutcomeDetail> {
  return request(
    engine,
    buildEmitEventRecord(engine.engine, { name, key, value: encodeValue(payload, "event"), ...more }),
  );
}

/** Returns the keys of all rows of streams, lists and events, and any inconsistencies in the tables. */
export function leftovers({ engine: { tables } }: TestEngine): string[] {
  const problems = verifyTables(tables).problems.map(({ problem }) => problem);
  return [...sequenceAndEventRows(tables).map(([key]) => key), ...problems];
}
