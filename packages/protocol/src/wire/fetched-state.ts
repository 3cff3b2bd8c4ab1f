/**
 * The messages with which an attempt reads a large state entry by entry.
 *
 * If Start has `servesState`, the SDK sends an eager read with `isFetched` and without its result. The engine adds the result
 * from the attempt's snapshot, records the command, and immediately responds with FetchedState. Unlike a lazy read, such a
 * read uses no completion ID and does not wait for the log, so the idempotency keys of steps do not depend on the state's size.
 */
import type { ProtobufReader } from "../protobuf-reader.ts";
import type { ProtobufWriter } from "../protobuf-writer.ts";
import { type FetchedStateMessage, MessageType, type StartMessage } from "./message.ts";
import { EMPTY_BYTES, type Mutable } from "./result-codec.ts";

export function writeFetchedState(writer: ProtobufWriter, message: FetchedStateMessage): void {
  if (message.value !== undefined) writer.presentBytes(1, message.value);
  for (const key of message.keys) writer.presentString(2, key);
  writeStateEntries(writer, 3, message.rest);
  writer.bool(4, message.isComplete);
}

export function readFetchedState(reader: ProtobufReader): FetchedStateMessage {
  const keys: string[] = [];
  const rest: Array<readonly [string, Uint8Array]> = [];
  const message: Mutable<FetchedStateMessage> = {
    type: MessageType.FetchedState,
    keys,
    rest,
    isComplete: false,
  };
  for (let field = reader.next(); field !== 0; field = reader.next()) {
    if (field === 1) message.value = reader.bytes();
    else if (field === 2) keys.push(reader.string());
    else if (field === 3) rest.push(readStateEntry(reader));
    else if (field === 4) message.isComplete = reader.bool();
    else reader.skip();
  }
  return message;
}

export function writeStateEntries(
  writer: ProtobufWriter,
  field: number,
  entries: StartMessage["state"],
): void {
  for (const [key, value] of entries) {
    const mark = writer.begin(field);
    writer.string(1, key);
    writer.bytes(2, value);
    writer.end(mark);
  }
}

export function readStateEntry(reader: ProtobufReader): readonly [string, Uint8Array] {
  let key = "";
  let value: Uint8Array = EMPTY_BYTES;
  const outer = reader.enter();
  for (let field = reader.next(); field !== 0; field = reader.next()) {
    if (field === 1) key = reader.string();
    else if (field === 2) value = reader.bytes();
    else reader.skip();
  }
  reader.leave(outer);
  return [key, value];
}

export const NO_FETCHED_READS_MESSAGE =
  "The journal has a read of a large state, which this SDK cannot replay. Resume the invocation on a deployment with a current Holdfast SDK";
