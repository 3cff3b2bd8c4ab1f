/** Encodes the rows and the record of events. */
import type {
  SubscriberEvent,
  EventBatchRow,
  CancelOnLinkRow,
  EventRow,
  EventRowStatus,
  EventInput,
  PendingEventRow,
  EventRecipient,
  RetainedEventRow,
  SubscriberCall,
} from "../event-rows.ts";
import type { EmitEventRecord } from "../log-record.ts";
import type { BinaryReader, BinaryWriter } from "./binary.ts";
import { jsonCodec, readCountedArray, rowCodec, type RowCodec } from "./versioned-row-codec.ts";

/** Precedes the status of an event without an origin. Real origins are numbered from 1. */
const NO_ORIGIN = [0, 0] as const;

export const EVENT_CODEC: RowCodec<RetainedEventRow> = rowCodec<RetainedEventRow>(
  "An event",
  (writer, { position, id, value, origin, ...status }) => {
    writeEvent(writer, { position, id, value });
    const hasStatus = Object.keys(status).length > 0;
    for (const part of origin ?? (hasStatus ? NO_ORIGIN : [])) writer.uint(part);
    if (hasStatus) writer.json(status);
  },
  (reader) => {
    const row = readEvent(reader);
    if (reader.done) return row;
    const origin = [reader.uint(), reader.uint()] as const;
    if (reader.done) return { ...row, origin };
    return { ...row, ...(origin[1] > 0 && { origin }), ...(reader.json() as EventRowStatus) };
  },
);

export const CANCEL_ON_LINK_CODEC: RowCodec<CancelOnLinkRow> = jsonCodec("A link of a cancel list");

export const PENDING_EVENT_CODEC: RowCodec<PendingEventRow> = rowCodec(
  "A pending event",
  (writer, row) => {
    writeNamedEvent(writer, row);
    writer.json(row.starts);
  },
  (reader) => ({ ...readNamedEvent(reader), starts: reader.json() as SubscriberCall[] }),
);

export const EVENT_BATCH_CODEC: RowCodec<EventBatchRow> = rowCodec(
  "A batch",
  (writer, { events, ...rest }) => {
    writer.json(rest);
    writer.uint(events.length);
    for (const event of events) writeNamedEvent(writer, event);
  },
  (reader) => ({
    ...(reader.json() as Omit<EventBatchRow, "events">),
    events: readCountedArray(reader, () => readNamedEvent(reader)),
  }),
);

export function writeEmitEventRecord(writer: BinaryWriter, { event, recipients }: EmitEventRecord): void {
  writer.string(event.name);
  writer.string(event.key);
  writer.optionalString(event.scope);
  writer.optionalString(event.id);
  writer.bytes(event.value);
  writer.json(recipients);
}

export function readEmitEventRecord(reader: BinaryReader): EmitEventRecord {
  const [name, key] = [reader.string(), reader.string()];
  const [scope, id] = [reader.optionalString(), reader.optionalString()];
  const event: EventInput = { name, key, scope, id, value: reader.bytes() };
  return { kind: "emit-event", event, recipients: reader.json() as EventRecipient[] };
}

function writeEvent(writer: BinaryWriter, { position, id, value }: EventRow): void {
  writer.uint(position);
  writer.string(id);
  writer.bytes(value);
}

function readEvent(reader: BinaryReader): EventRow {
  return { position: reader.uint(), id: reader.string(), value: reader.bytes() };
}

function writeNamedEvent(writer: BinaryWriter, event: SubscriberEvent): void {
  writeEvent(writer, event);
  writer.string(event.name);
  writer.string(event.key);
}

function readNamedEvent(reader: BinaryReader): SubscriberEvent {
  return { ...readEvent(reader), name: reader.string(), key: reader.string() };
}
