/** Converts the streams, lists and events of the model and of the product to named fields. See `view.ts`. */

import {
  oldestOffset,
  sequencePageEntries,
  type StreamPageEntry,
  type StreamRow,
  type Tables,
} from "@holdfast/engine";

import { rowsUnder } from "../../../engine/src/testing/dump-tables.ts";
import { textOf } from "./formatting.ts";
import { listsIn } from "./lists.ts";
import type { ModelState } from "./model-state.ts";
import type { ModelEvent } from "./stream-state.ts";

type Viewed = readonly [name: string, parts: Readonly<Record<string, string | number>>];

export function modelStreamParts(state: ModelState): Viewed[] {
  const { streams, events, eventWaits, batches } = state;
  const topics = new Set([...events, ...eventWaits].map(({ topic }) => topic));
  return [
    ...[...streams].map(([key, stream]) => {
      const retained = stream.pages.flat();
      return streamView(key, stream, stream.entries.length - retained.length, retained);
    }),
    ...[...listsIn(state)].map(({ id, items }) => listView(id, items)),
    ...[...topics].map((name) =>
      topicView(
        name,
        events.filter(({ topic }) => topic === name),
        eventWaits.filter(({ topic }) => topic === name),
      ),
    ),
    ...[...batches].map(([name, batch]) => batchView(name, batch)),
  ];
}

export function streamRowParts({ sequences, events }: Tables): Viewed[] {
  const entriesOf = ({ id }: { readonly id: number }): StreamPageEntry[] =>
    rowsUnder(sequences.pages, `pages/${id}/`).flatMap(([, page]) => sequencePageEntries(page));
  const numbered = <Row>(rows: ReadonlyArray<readonly [string, Row]>): Row[] =>
    rows.toSorted(([a], [b]) => a.length - b.length).map(([, row]) => row);
  return [
    ...rowsUnder(sequences.streams, "streams/").map(([key, row]) =>
      streamView(key, row, oldestOffset(row), entriesOf(row)),
    ),
    ...rowsUnder(sequences.lists, "lists/").map(([, row]) =>
      listView(
        row.id,
        entriesOf(row).map(({ value }) => value),
      ),
    ),
    ...rowsUnder(events.topics, "topics/").map(([name, { id }]) =>
      topicView(
        name,
        numbered(rowsUnder(events.events, `events/${id}/`)),
        numbered(rowsUnder(events.waiters, `event-waiters/${id}/`)),
      ),
    ),
    ...rowsUnder(events.batches, "batches/").map(([name, batch]) => batchView(name, batch)),
  ];
}

function streamView(
  key: string,
  { createdAt, writers }: Pick<StreamRow, "createdAt" | "writers">,
  first: number,
  entries: readonly StreamPageEntry[],
): Viewed {
  const parts = entries.map(
    ({ kind, writer, tag, value }, index) =>
      [`entry ${first + index}`, `${kind} of ${writer} in execution ${tag}: ${textOf(value)}`] as const,
  );
  return [key, { createdAt, first, writers: textOf(writers), ...Object.fromEntries(parts) }];
}

function listView(id: number, items: readonly Uint8Array[]): Viewed {
  return [`list ${id}`, { items: textOf(items) }];
}

type Stored = Pick<ModelEvent, "position" | "id" | "value">;

function eventsText(events: readonly Stored[]): string {
  return textOf(events.map(({ position, id, value }) => [position, id, value]));
}

function topicView(
  name: string,
  events: readonly Stored[],
  waits: ReadonlyArray<{ readonly id: string; readonly completionId: number }>,
): Viewed {
  const waiters = waits.map(({ id, completionId }) => `${id} as ${completionId}`).join(", ");
  return [name, { events: eventsText(events), waiters }];
}

function batchView(name: string, batch: { readonly id: string; readonly events: readonly Stored[] }): Viewed {
  return [name, { id: batch.id, events: eventsText(batch.events) }];
}
