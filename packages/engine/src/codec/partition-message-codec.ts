/** Encodes the messages between partitions, and the record that applies them. */
import type { Result } from "@holdfast/protocol";

import type { PartitionMessage, ReceiveMessagesRecord } from "../partition-rows.ts";
import { BinaryReader, BinaryWriter } from "./binary.ts";
import { readOptionalResult, writeOptionalResult } from "./result-codec.ts";
import { checkRowVersion, readArray } from "./versioned-row-codec.ts";

const VERSION = 1;

type BinaryFields = { bytes?: Uint8Array | undefined; result?: Result | undefined };

const messageWriter = new BinaryWriter();

/** Returns the bytes that are stored in the outbox, sent, and stored in the receiver's log. */
export function encodePartitionMessage(message: PartitionMessage, sentAt: number): Uint8Array {
  const { bytes, result, ...fields }: PartitionMessage & BinaryFields = message;
  messageWriter.truncate(0);
  messageWriter.byte(VERSION);
  messageWriter.uint(sentAt);
  messageWriter.json(fields);
  writeOptionalResult(messageWriter, result);
  if (bytes !== undefined) messageWriter.bytes(bytes);
  return messageWriter.takeShared();
}

export function decodePartitionMessage(value: Uint8Array): PartitionMessage {
  const reader = openMessage(value);
  reader.uint();
  const message = reader.json() as PartitionMessage & BinaryFields;
  const result = readOptionalResult(reader);
  if (result !== undefined) message.result = result;
  if (!reader.done) message.bytes = reader.bytes();
  return message;
}

/** Returns the time of the record that caused a message. */
export function readSentTime(value: Uint8Array): number {
  return openMessage(value).uint();
}

function openMessage(value: Uint8Array): BinaryReader {
  const reader = new BinaryReader(value);
  checkRowVersion(reader, VERSION, "A message between partitions");
  return reader;
}

export function writeReceiveRecord(writer: BinaryWriter, record: ReceiveMessagesRecord): void {
  writer.uint(record.from);
  writer.uint(record.first);
  writer.uint(record.acknowledged);
  writer.uint(record.messages.length);
  for (const { bytes, reservedId } of record.messages) {
    writer.bytes(bytes);
    writer.optionalString(reservedId);
  }
}

export function readReceiveRecord(reader: BinaryReader): ReceiveMessagesRecord {
  return {
    kind: "receive",
    from: reader.uint(),
    first: reader.uint(),
    acknowledged: reader.uint(),
    messages: readArray(reader, () => ({ bytes: reader.bytes(), reservedId: reader.optionalString() })),
  };
}
