/**
 * Takes the events that a handler has rejected out of its batch. Each becomes a failed invocation, which an operator can restart.
 * The batch keeps its ID, its lock and its place in the queue, and its input has only the other events. No event is therefore in
 * two invocations, and a restart of either one repeats nothing.
 */
import {
  decodeMessage,
  type EventMetadata,
  EVENTS_HEADER,
  INPUT_INVALID_CODE,
  type InputCommand,
  type BatchEventIssue,
  encodeEventBatch,
  MessageType,
  type Result,
  decodeEventBatch,
} from "@holdfast/protocol";

import { must } from "../../assert.ts";
import type { Invocation, InvocationSource } from "../../rows.ts";
import { addToCancelOnIndex } from "../../tables/cancel-on-index.ts";
import { setCallStatus, type ApplyContext } from "../core/apply-context.ts";
import { setCancelOnFilter } from "../core/cancellation-fields.ts";
import { recordInvocationEvent } from "../core/invocation-events.ts";
import { originOf, withOrigin } from "../core/origins.ts";
import { failureOfCode } from "../core/rejections.ts";
import { spendWorkBudget, chargeCopyCost } from "../core/work-budget.ts";
import { startAttempt } from "../dispatch/next-attempt.ts";
import { cancelOnFilterFor } from "../events/cancel-on-filters.ts";
import { callEventsStartPosition } from "../journal/event-waits.ts";
import { addToJournal } from "../journal/journal.ts";
import { completeInvocation } from "./completion.ts";
import { createInvocation } from "./new-invocation.ts";
import { encodeEventInputCommand } from "./start-subscribers.ts";

type Item = { readonly header: EventMetadata; readonly value: Uint8Array };

/**
 * `ids` has an invocation ID for each invalid event. Returns false, and changes nothing, if the batch must stay as it is. If the
 * record's budget runs out, the next attempt reports the remaining events again.
 */
export function failInvalidBatchedEvents(
  context: ApplyContext,
  row: Invocation,
  invalid: readonly BatchEventIssue[],
  ids: readonly string[],
): boolean {
  const items = readItems(context, row);
  const isLocal = ids.every((id) => context.tables.partitions.remoteOwnerOf(id) === undefined);
  const indexes = new Set(invalid.map(({ index }) => index).filter((index) => index < items.length));
  if (!isLocal || ids.length === 0 || indexes.size !== ids.length || invalid.length !== ids.length)
    return false;
  const remaining = new Map(items.entries());
  for (const [at, { index, message }] of invalid.entries()) {
    if (!spendWorkBudget(context) && at > 0) break;
    const item = must(remaining.get(index), "invalid event");
    if (remaining.size === 1) {
      replaceInput(context, row, [item], false);
      watchEventKey(context, row, item);
      completeInvocation(context, row, toFailure(message));
      return true;
    }
    remaining.delete(index);
    createFailed(context, row, must(ids[at], "ID for an invalid event"), item, message);
  }
  const moved = ids.slice(0, items.length - remaining.size);
  const text = `Moved invalid events to the failed invocations ${moved.slice(0, 3).join(", ")}`;
  const more = moved.length > 3 ? ` and ${moved.length - 3} more` : "";
  recordInvocationEvent(context, row, "attempt-failed", INPUT_INVALID_CODE, text + more);
  replaceInput(context, row, [...remaining.values()], true);
  startAttempt(context, row);
  return true;
}

/** Returns no events if anything may depend on their indexes. A restart can inherit the keys of steps from its original. */
function readItems({ tables }: ApplyContext, row: Invocation): readonly Item[] {
  if (!tables.hasBehavior("isolateInvalidEvents") || row.source.kind !== "event" || row.commandCount !== 1)
    return [];
  const [first, ...rest] = tables.journal(row);
  if (first === undefined || rest.some(({ type }) => type !== MessageType.Signal)) return [];
  const { headers, value } = decodeMessage(MessageType.Input, first.body) as InputCommand;
  const events = JSON.parse(headers.find(([name]) => name === EVENTS_HEADER)?.[1] ?? "[]") as EventMetadata[];
  if (events[0]?.[3] === undefined) return [];
  const lengths = events.map(([, , , bytes = 0]) => bytes);
  const values = decodeEventBatch(value, lengths) ?? [];
  return values.map((each, index) => ({ header: must(events[index], "event header"), value: each }));
}

function encodeInput(context: ApplyContext, items: readonly Item[], isBatch: boolean): Uint8Array {
  const value = isBatch ? encodeEventBatch(items.map((item) => item.value)) : must(items[0], "event").value;
  chargeCopyCost(context, value);
  const described = items.map(({ header }) => (isBatch ? header : header.slice(0, 3)));
  return encodeEventInputCommand(described, value);
}

function itemSource({ header: [name, , id] }: Item): InvocationSource {
  return { kind: "event", id: `${name} ${id}` };
}

function replaceInput(
  context: ApplyContext,
  row: Invocation,
  items: readonly Item[],
  isBatch: boolean,
): void {
  const [first, ...signals] = context.tables.journal(row);
  context.tables.removeJournal(row.id);
  for (const entry of [{ ...must(first, "input"), body: encodeInput(context, items, isBatch) }, ...signals])
    addToJournal(row, entry);
  Object.assign(row, { commandCount: 1, source: itemSource(must(items.at(-1), "event")) });
}

function createFailed(
  context: ApplyContext,
  batch: Invocation,
  id: string,
  item: Item,
  message: string,
): void {
  const row = createInvocation(context, {
    id,
    target: batch.target,
    input: encodeInput(context, [item], false),
    inputHash: 0,
    idempotencyKey: undefined,
    startAt: 0,
    source: itemSource(item),
    // After a restore, the event can stay in a batch, which must then find the commits of this invocation's restart.
    extras: withOrigin(context.tables, { eventsAfter: callEventsStartPosition(batch) }, () =>
      originOf(batch),
    ),
  });
  watchEventKey(context, row, item);
  // A "queued" invocation would be removed from an inbox that it never joined.
  setCallStatus(context, row, "scheduled");
  completeInvocation(context, row, toFailure(message));
}

/** A batch with several keys has no cancel key. A single event has one, so that a `cancelOn` event prevents its repair. */
function watchEventKey({ tables }: ApplyContext, row: Invocation, { header: [, key] }: Item): void {
  if (row.extras?.cancelKey !== undefined || !tables.hasBehavior("continuations")) return;
  const cancelKey = cancelOnFilterFor(tables, row.target, key, { after: callEventsStartPosition(row) });
  if (cancelKey === undefined) return;
  setCancelOnFilter(row, cancelKey);
  addToCancelOnIndex(tables.events, row);
}

function toFailure(message: string): Result {
  return { kind: "failure", failure: failureOfCode(400, INPUT_INVALID_CODE, message) };
}
