/** Builds the input of replay checks for open batches, which are checked as the invocations that they will become. */

import { eventInput, type EventBatchRow } from "@holdfast/engine";
import { pickFlowControl, MessageType } from "@holdfast/protocol";

import type { EngineAccess } from "../../../runtime/index.ts";
import type { ParsedFilter } from "../invocations/invocation-search.ts";
import { openBatches } from "../triggers/inventory.ts";
import { firstStartMessage, lookAheadData, type ReplayCase } from "./replay-cases.ts";
import { EventLookups } from "./retained-data.ts";

/**
 * Yields the open batches that match the filter. A filter with conditions other than service, handler, key and IDs matches
 * none. Read the batches before the invocations, so that a batch that starts in the meantime is not missed.
 */
export async function* batchCases(
  engine: EngineAccess,
  { service, handler, key, ids, ...others }: ParsedFilter,
): AsyncGenerator<ReplayCase, void, void> {
  if (Object.values(others).some((value) => value !== undefined)) return;
  for await (const batch of openBatches(engine)) {
    const { id, target } = batch;
    const isMatch =
      (service ?? target.service) === target.service &&
      (handler ?? target.handler) === target.handler &&
      (key ?? target.key) === target.key;
    if (isMatch && (ids?.includes(id) ?? true)) yield batchCase(engine, batch);
  }
}

function batchCase(engine: EngineAccess, { id, target, events }: Readonly<EventBatchRow>): ReplayCase {
  const { tables } = engine;
  const { service, handler, kind, key } = target;
  const now = engine.now();
  return {
    subject: { service, handler, kind, usesRestateSdk: false, isBatch: true },
    invocation: { id, ...(kind === "plain" ? {} : { key }) },
    current: tables.service(service)?.deployment,
    createdAt: now,
    input() {
      const body = eventInput(events, true);
      const journal = [{ type: MessageType.Input, body, at: now, attempt: 0, deployment: "", cause: "" }];
      const start = {
        ...firstStartMessage(target, id),
        invocationId: id,
        ...pickFlowControl(target),
        ...lookAheadData(tables, target, now),
      };
      const reader = { createdAt: now, extras: { eventsAfter: events.at(-1)?.position ?? 0 } };
      return { start, journal, events: new EventLookups(() => engine.tables, reader) };
    },
  };
}
