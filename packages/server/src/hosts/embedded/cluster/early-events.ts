/**
 * Delivers the events that a log accepted before any replica with services had led, when their subscribers were still unknown.
 * Each event records its recipients, so the next leader can repeat an interrupted delivery.
 */

import type { RecordBody } from "@holdfast/engine";

import { findEvents, type FoundEvent } from "../../../admin/index.ts";
import type { EngineAccess } from "../../../runtime/index.ts";

const CHUNK_EVENTS = 32;
const RETRY_MS = 20;

type EarlyEvent = Omit<FoundEvent, "row">;

/** Delivers the events after `position` in their original order. Call this before the leader accepts new events. */
export async function deliverEarlyEvents(
  engine: EngineAccess,
  position: number,
  signal: AbortSignal,
  onWarning: (message: string) => void,
): Promise<void> {
  const { tables } = engine;
  // The application already ran on a remote deployment, so this is an ordinary release that adds subscribers.
  if (tables.deploymentRows().length > 1) return;
  const found: EarlyEvent[] = [];
  for await (const { pointer, topic, row } of findEvents(engine, {}))
    if (row.position > position && tables.subscribers.has(topic.name)) found.push({ pointer, topic });
  const events = await sortByPosition(engine, found);
  let rejection: string | undefined;
  for (let next = 0; next < events.length;) {
    signal.throwIfAborted();
    const records = events.slice(next, next + CHUNK_EVENTS).flatMap((event) => deliveriesOf(engine, event));
    const outcomes = await Promise.all(
      records.map((record) => engine.propose(record).catch(() => undefined)),
    );
    for (const outcome of outcomes) if (outcome?.ok === false) rejection ??= outcome.message;
    // The engine rejects proposals while the log is slow or full.
    if (outcomes.includes(undefined)) await engine.delay(RETRY_MS);
    else next += CHUNK_EVENTS;
    // The queue of events that have yet to start their handlers is bounded.
    while (!signal.aborted && tables.events.log.head < tables.events.log.tail) await engine.delay(RETRY_MS);
  }
  if (rejection !== undefined)
    onWarning(`Some events that preceded the first services did not reach all subscribers: ${rejection}`);
}

/** A merge sort that yields to other work, because the number of events is not bounded. */
async function sortByPosition(
  engine: EngineAccess,
  events: readonly EarlyEvent[],
  start = 0,
  end = events.length,
): Promise<EarlyEvent[]> {
  if (end - start <= 1) return events.slice(start, end);
  const middle = (start + end) >>> 1;
  const left = await sortByPosition(engine, events, start, middle);
  const right = await sortByPosition(engine, events, middle, end);
  const merged: EarlyEvent[] = [];
  for (let fromLeft = 0; ; await engine.pause()) {
    const [a, b] = [left[fromLeft], right[merged.length - fromLeft]];
    const next = a === undefined || (b !== undefined && b.pointer[1] < a.pointer[1]) ? b : a;
    if (next === undefined) return merged;
    if (next === a) fromLeft += 1;
    merged.push(next);
  }
}

function deliveriesOf(
  engine: EngineAccess,
  { pointer, topic: { name, key, scope } }: EarlyEvent,
): RecordBody[] {
  return (engine.tables.subscribers.get(name) ?? []).map(({ service, handler, kind }) => {
    const address = { service, handler, key: kind === "plain" ? "" : key, scope, isRun: kind === "run" };
    const recipient = { service, handler, id: engine.invocationIdFor(address) };
    return { kind: "redeliver-event", event: pointer, recipient, again: false };
  });
}
