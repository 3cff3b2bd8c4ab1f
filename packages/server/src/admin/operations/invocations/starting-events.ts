/** Identifies the events that started an invocation. */

import type { Invocation, Tables } from "@holdfast/engine";
import {
  decodeMessage,
  EVENTS_HEADER,
  MessageType,
  type EventMetadata,
  type InputCommand,
} from "@holdfast/protocol";

/** Returns no events once the journal has been removed. */
export function startingEvents(tables: Tables, row: Readonly<Invocation>): readonly EventMetadata[] {
  const [input] = row.source.kind === "event" ? tables.journal(row, 1) : [];
  if (input === undefined) return [];
  const { headers } = decodeMessage(MessageType.Input, input.body) as InputCommand;
  return JSON.parse(headers.find(([name]) => name === EVENTS_HEADER)?.[1] ?? "[]") as EventMetadata[];
}

/** `event` is "NAME" or "NAME ID". A name contains no space. The row itself names only the last event of a batch. */
export function isStartedByEvent(event: string, row: Readonly<Invocation>, tables: Tables): boolean {
  if (row.source.kind !== "event") return false;
  const matches = (nameAndId: string): boolean => nameAndId === event || nameAndId.split(" ", 1)[0] === event;
  return (
    matches(row.source.id) || startingEvents(tables, row).some(([name, , id]) => matches(`${name} ${id}`))
  );
}
