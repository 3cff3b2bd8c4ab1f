/** Encodes `ReplayLookAhead` in a Start message. */

import type { ReplayLookAhead, Result } from "./message.ts";
import type { ProtobufReader } from "./protobuf-reader.ts";
import type { ProtobufWriter } from "./protobuf-writer.ts";
import type { EventLookup, ListTail, ReplayLookAheadData } from "./replay-look-ahead-data.ts";
import { readResult, readTiming, VOID_RESULT, writeResult, writeTiming } from "./result-codec.ts";

const RESULT_FIELDS = { void: 2, value: 3, failure: 4 };

export function writeReplayLookAhead(
  writer: ProtobufWriter,
  field: number,
  { now, promises, sleeps, ...retained }: ReplayLookAhead,
): void {
  const outer = writer.begin(field);
  writer.uint64(1, now);
  writer.bool(2, promises !== undefined);
  for (const [name, result] of promises ?? []) {
    const inner = writer.begin(3);
    writer.string(1, name);
    writeResult(writer, RESULT_FIELDS, result);
    writer.end(inner);
  }
  for (const sleep of sleeps ?? []) writeTiming(writer, 4, sleep);
  writeRetained(writer, retained);
  writer.end(outer);
}

function writeRetained(writer: ProtobufWriter, { events, lists }: ReplayLookAheadData): void {
  writer.bool(5, events !== undefined);
  for (const { event, key, scope, after, lookBackMs, received } of events ?? []) {
    const inner = writer.begin(6);
    writer.string(1, event);
    writer.string(2, key);
    writer.string(3, scope);
    writer.uint64(4, after);
    writer.uint64(5, lookBackMs);
    if (received !== undefined) writer.bytes(6, received);
    writer.end(inner);
  }
  writer.bool(7, lists !== undefined);
  for (const { name, length, items } of lists ?? []) {
    const inner = writer.begin(8);
    writer.string(1, name);
    writer.uint64(2, length);
    for (const item of items) writer.presentBytes(3, item);
    writer.end(inner);
  }
}

export function readReplayLookAhead(reader: ProtobufReader): ReplayLookAhead {
  let now = 0;
  let hasPromises = false;
  const promises: Array<readonly [string, Result]> = [];
  const sleeps: Array<readonly [number, number]> = [];
  let [hasEvents, hasLists] = [false, false];
  const events: EventLookup[] = [];
  const lists: ListTail[] = [];
  const outer = reader.enter();
  for (let field = reader.next(); field !== 0; field = reader.next()) {
    if (field === 1) now = reader.uint64();
    else if (field === 2) hasPromises = reader.bool();
    else if (field === 3) promises.push(readPromise(reader));
    else if (field === 4) sleeps.push(readTiming(reader));
    else if (field === 5) hasEvents = reader.bool();
    else if (field === 6) events.push(readEvent(reader));
    else if (field === 7) hasLists = reader.bool();
    else if (field === 8) lists.push(readList(reader));
    else reader.skip();
  }
  reader.leave(outer);
  return {
    now,
    ...(hasPromises && { promises }),
    ...(sleeps.length > 0 && { sleeps }),
    ...(hasEvents && { events }),
    ...(hasLists && { lists }),
  };
}

function readEvent(reader: ProtobufReader): EventLookup {
  const query = { event: "", key: "", scope: "", after: 0, lookBackMs: 0 };
  let received: Uint8Array | undefined;
  const outer = reader.enter();
  for (let field = reader.next(); field !== 0; field = reader.next()) {
    if (field === 1) query.event = reader.string();
    else if (field === 2) query.key = reader.string();
    else if (field === 3) query.scope = reader.string();
    else if (field === 4) query.after = reader.uint64();
    else if (field === 5) query.lookBackMs = reader.uint64();
    else if (field === 6) received = reader.bytes();
    else reader.skip();
  }
  reader.leave(outer);
  return { ...query, ...(received && { received }) };
}

function readList(reader: ProtobufReader): ListTail {
  const list = { name: "", length: 0, items: [] as Uint8Array[] };
  const outer = reader.enter();
  for (let field = reader.next(); field !== 0; field = reader.next()) {
    if (field === 1) list.name = reader.string();
    else if (field === 2) list.length = reader.uint64();
    else if (field === 3) list.items.push(reader.bytes());
    else reader.skip();
  }
  reader.leave(outer);
  return list;
}

function readPromise(reader: ProtobufReader): readonly [string, Result] {
  let name = "";
  let result = VOID_RESULT;
  const outer = reader.enter();
  for (let field = reader.next(); field !== 0; field = reader.next()) {
    if (field === 1) name = reader.string();
    else if (field <= RESULT_FIELDS.failure) result = readResult(reader, RESULT_FIELDS, field) ?? result;
    else reader.skip();
  }
  reader.leave(outer);
  return [name, result];
}
