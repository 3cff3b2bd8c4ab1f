/** Edits a batch of events. The input has the payloads and a header has their keys and IDs, so both must change together. */
import { isDeepStrictEqual } from "node:util";

import type { Invocation, Tables } from "@holdfast/engine";
import {
  countNoun,
  decodeMessage,
  EVENTS_HEADER,
  HoldfastError,
  isJsonObject,
  joinEventBatch,
  MessageType,
  splitEventBatch,
  type EventHeader,
  type InputCommand,
} from "@holdfast/protocol";

import { toEncodedValue, truncateForList } from "../../../base/index.ts";
import { applyMergePatch, tryParseJson } from "./json-edit.ts";

const HINT = `Address the events by index, starting at 0. For example, --patch '{"0":{"cents":100},"2":null}' changes the first event and removes the third.`;

type Edit = { readonly input?: unknown; readonly patch?: Readonly<Record<string, unknown>> | undefined };

export type BatchEdit = {
  readonly command: InputCommand;
  /** The payloads by their old indexes. A payload that is not JSON appears as a base64 string. */
  readonly before: readonly unknown[];
  /** The payload of a removed event is undefined. */
  readonly after: readonly unknown[];
  /** True if a removal changes the index of another event. */
  readonly movesEvents: boolean;
};

/** Returns undefined if the input is not a batch. Payloads that the edit does not change keep their bytes. */
function editBatch(old: InputCommand, edit: Edit): BatchEdit | undefined {
  const at = old.headers.findIndex(([name]) => name === EVENTS_HEADER);
  const events = JSON.parse(old.headers[at]?.[1] ?? "[]") as EventHeader[];
  if (events[0]?.[3] === undefined) return undefined;
  const values = valuesOf(old.value, events);
  const before = values.map((value) => {
    const payload = value.length === 0 ? null : tryParseJson(value);
    return payload === undefined ? Buffer.from(value).toString("base64") : payload;
  });
  const after = editedPayloads(before, edit);
  if (after.length !== events.length && (edit.input !== undefined || edit.patch !== undefined))
    throw invalidBatchEdit(
      `the input is a batch of ${countNoun(events.length, "event")}, so its replacement must be an array of that length`,
    );
  const remaining = events.flatMap(([name, key, id], index) => {
    if (after[index] === undefined) return [];
    const unchanged = isDeepStrictEqual(before[index], after[index]) ? values[index] : undefined;
    const value = unchanged ?? toEncodedValue(after[index]).json;
    return { index, value, event: [name, key, id, value.length] };
  });
  if (remaining.length === 0) throw invalidBatchEdit("the patch removes every event of the batch");
  const headers = old.headers.with(at, [EVENTS_HEADER, JSON.stringify(remaining.map(({ event }) => event))]);
  const command = { ...old, headers, value: joinEventBatch(remaining.map(({ value }) => value)) };
  return { command, before, after, movesEvents: remaining.some(({ index }, now) => index !== now) };
}

/**
 * Edits the batch of the invocation that a restart continues. The indexes refer to `requested`, the invocation that the
 * operator named. If an earlier restart has removed events, only the same edit is accepted, and it changes nothing.
 */
export function editContinuedBatch(
  tables: Tables,
  old: InputCommand,
  edit: Edit,
  requested: Readonly<Invocation>,
): BatchEdit | undefined {
  const current = editBatch(old, {});
  if (current === undefined) return undefined;
  const [entry] = tables.journal(requested, 1);
  const edited = entry && editBatch(decodeMessage(MessageType.Input, entry.body) as InputCommand, edit);
  if (edited?.before.length === current.before.length) return editBatch(old, edit);
  if (isDeepStrictEqual(edited?.command, current.command)) return current;
  throw new HoldfastError(
    "restart-unsupported",
    {
      invocationId: requested.id,
      reason: "it was already restarted, and the indexes of its events may have changed",
    },
    { hint: "Apply the edit to its newest restart, with the indexes of that batch." },
  );
}

function valuesOf(input: Uint8Array, events: readonly EventHeader[]): readonly Uint8Array[] {
  const lengths = events.map(([, , , bytes = 0]) => bytes);
  // Older servers edited the input without updating the lengths in the header.
  return (
    splitEventBatch(input, lengths) ??
    [tryParseJson(input) ?? []].flat().map((item) => toEncodedValue(item).json)
  );
}

function editedPayloads(before: readonly unknown[], { input, patch = {} }: Edit): readonly unknown[] {
  if (input !== undefined) return Array.isArray(input) ? input : [];
  const after = [...before];
  for (const [field, change] of Object.entries(patch)) {
    const index = Number(field);
    if (!/^(0|[1-9]\d*)$/.test(field) || index >= before.length)
      throw invalidBatchEdit(
        `"${truncateForList(field)}" is not an index in this batch of ${countNoun(before.length, "event")}`,
      );
    // A merge would silently drop the other fields of an encrypted payload.
    if (isJsonObject(change) && !isJsonObject(before[index]))
      throw invalidBatchEdit(
        `event ${index} of the batch is encrypted or is not a JSON object. Remove it, or replace the whole input`,
      );
    after[index] = change === null ? undefined : applyMergePatch(before[index], change);
  }
  return after;
}

function invalidBatchEdit(reason: string): HoldfastError {
  return new HoldfastError("request-invalid", { reason }, { hint: HINT });
}
