/**
 * Lists events by time. Events are stored by topic, so the search reads the newest event of each topic and then merges the topics.
 * It pauses between rows, and holds no payloads while it does.
 */

import { eventOffsetAfter, eventRowKey, splitTopicKey, type EventPointer } from "@holdfast/engine";
import { HoldfastError } from "@holdfast/protocol";

import type { EngineAccess } from "../../../runtime/index.ts";
import {
  findTopics,
  matchesEventRow,
  positionRange,
  type FoundEvent,
  type ParsedEventFilter,
} from "./find-events.ts";

/** Bounds the work of one request. */
const TOPICS_MAX = 20_000;

/** Yields the matching events whose positions are less than `before`, newest first. */
export async function* findNewestEvents(
  engine: EngineAccess,
  query: ParsedEventFilter,
  before = Infinity,
): AsyncGenerator<FoundEvent, void, void> {
  const last = Math.min(positionRange(engine, query).last, before - 1);
  // For each topic, an upper bound of its next event's position. Sorted, newest last.
  const heads: EventPointer[] = [];
  const enqueue = (pointer: EventPointer): void =>
    void heads.splice(insertionIndex(heads, pointer[1]), 0, pointer);
  for (const topic of await listTopics(engine, query)) {
    const found = await newestInTopic(engine, query, [topic, last]);
    if (found !== undefined) enqueue(found.pointer);
  }
  for (let head = heads.pop(); head !== undefined; head = heads.pop()) {
    const found = await newestInTopic(engine, query, head);
    if (found === undefined) continue;
    const [topic, position] = found.pointer;
    const isNewest = position >= (heads.at(-1)?.[1] ?? 0);
    enqueue([topic, isNewest ? position - 1 : position]);
    if (isNewest) yield found;
  }
}

function insertionIndex(heads: readonly EventPointer[], position: number): number {
  let [low, high] = [0, heads.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((heads[middle]?.[1] ?? 0) < position) low = middle + 1;
    else high = middle;
  }
  return low;
}

async function listTopics(engine: EngineAccess, query: ParsedEventFilter): Promise<readonly string[]> {
  const topics: string[] = [];
  for await (const topic of findTopics(engine, query)) {
    if (topics.push(topic) > TOPICS_MAX)
      throw new HoldfastError("limit-exceeded", {
        what: "The selection",
        name: "event keys in a list by time",
        limit: TOPICS_MAX,
      });
    await engine.pause();
  }
  return topics;
}

/** Returns a topic's newest matching event at or before a position. */
async function newestInTopic(
  engine: EngineAccess,
  query: ParsedEventFilter,
  [key, last]: EventPointer,
): Promise<FoundEvent | undefined> {
  const { tables } = engine;
  const { first } = positionRange(engine, query);
  await engine.pause();
  const topic = tables.events.topics.get(key);
  if (topic === undefined) return undefined;
  // Row keys are never reused, and events expire oldest first, so a missing row ends the topic.
  for (
    let offset = eventOffsetAfter(tables, topic, last) - 1;
    offset >= (topic.deletedBefore ?? 0);
    offset--
  ) {
    const row = tables.events.events.get(eventRowKey(topic, offset));
    if (row === undefined || row.position < first) break;
    if (matchesEventRow(query, row)) return { pointer: [key, row.position], topic: splitTopicKey(key), row };
    await engine.pause();
  }
  return undefined;
}
