/** Encodes results and failures in records and rows. */
import type { Failure, Result } from "@holdfast/protocol";

import { DecodeError, type BinaryReader, type BinaryWriter } from "./binary.ts";
import { readCountedArray } from "./versioned-row-codec.ts";

export function writeBinaryFailure(writer: BinaryWriter, failure: Failure): void {
  writer.uint(failure.code);
  writer.string(failure.message);
  const metadata = failure.metadata ?? [];
  writer.uint(metadata.length);
  for (const [key, value] of metadata) {
    writer.string(key);
    writer.string(value);
  }
}

export function readBinaryFailure(reader: BinaryReader): Failure {
  const code = reader.uint();
  const message = reader.string();
  const metadata = readCountedArray(reader, (r) => [r.string(), r.string()] as const);
  return metadata.length === 0 ? { code, message } : { code, message, metadata };
}

export function writeBinaryResult(writer: BinaryWriter, result: Result): void {
  switch (result.kind) {
    case "void":
      writer.byte(0);
      return;
    case "value":
      writer.byte(1);
      writer.bytes(result.value);
      return;
    case "failure":
      writer.byte(2);
      writeBinaryFailure(writer, result.failure);
  }
}

export function readBinaryResult(reader: BinaryReader): Result {
  const kind = reader.byte();
  if (kind === 0) return { kind: "void" };
  if (kind === 1) return { kind: "value", value: reader.bytes() };
  if (kind === 2) return { kind: "failure", failure: readBinaryFailure(reader) };
  throw new DecodeError(`Unknown result kind ${kind}`);
}

export function writeOptionalBinaryResult(writer: BinaryWriter, result: Result | undefined): void {
  writer.bool(result !== undefined);
  if (result !== undefined) writeBinaryResult(writer, result);
}

export function readOptionalBinaryResult(reader: BinaryReader): Result | undefined {
  return reader.bool() ? readBinaryResult(reader) : undefined;
}
