/** Encodes the messages between partitions, and the record that applies them. */
import type { Result } from "@holdfast/protocol";

import type { PartitionMessage, PartitionMessagesRecord } from "../partition-rows.ts";
import { BinaryReader, BinaryWriter } from "./binary.ts";
import { readOptionalBinaryResult, writeOptionalBinaryResult } from "./result-codec.ts";
import { readRowVersion, readCountedArray } from "./versioned-row-codec.ts";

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
  writeOptionalBinaryResult(messageWriter, result);
  if (bytes !== undefined) messageWriter.bytes(bytes);
  return messageWriter.takeShared();
}

export function decodePartitionMessage(value: Uint8Array): PartitionMessage {
  const reader = openMessage(value);
  reader.uint();
  const message = reader.json() as PartitionMessage & BinaryFields;
  const result = readOptionalBinaryResult(reader);
  if (result !== undefined) message.result = result;
  if (!reader.done) message.bytes = reader.bytes();
  return message;
}

/** Returns the time of the record that caused a message. */
export function readPartitionMessageTime(value: Uint8Array): number {
  return openMessage(value).uint();
}

function openMessage(value: Uint8Array): BinaryReader {
  const reader = new BinaryReader(value);
  readRowVersion(reader, VERSION, "A message between partitions");
  return reader;
}

export function writePartitionMessagesRecord(writer: BinaryWriter, record: PartitionMessagesRecord): void {
  writer.uint(record.from);
  writer.uint(record.first);
  writer.uint(record.acknowledged);
  writer.uint(record.messages.length);
  for (const { bytes, reservedId } of record.messages) {
    writer.bytes(bytes);
    writer.optionalString(reservedId);
  }
}

export function readPartitionMessagesRecord(reader: BinaryReader): PartitionMessagesRecord {
  return {
    kind: "receive",
    from: reader.uint(),
    first: reader.uint(),
    acknowledged: reader.uint(),
    messages: readCountedArray(reader, () => ({
      bytes: reader.bytes(),
      reservedId: reader.optionalString(),
    })),
  };
}
