/** Encodes targets and sources of invocations in records and rows. */
import { pickFlowControl, type FlowControl, type HandlerKind } from "@holdfast/protocol";

import { AssertionFailedError } from "../assert.ts";
import type { InvocationSource, HandlerTarget } from "../rows.ts";
import { DecodeError, type BinaryReader, type BinaryWriter } from "./binary.ts";

/** Array indexes are stored on disk, so only append to these lists. */
const HANDLER_KINDS: readonly HandlerKind[] = ["plain", "exclusive", "shared", "run"];
const SOURCE_KINDS: ReadonlyArray<InvocationSource["kind"]> = [
  "ingress",
  "invocation",
  "restart",
  "schedule",
  "outbox",
  "subscription",
  "event",
  "failure",
];

/** Writes a string as its index in a fixed, append-only list. */
export function writeEnumIndex<T extends string>(writer: BinaryWriter, values: readonly T[], value: T): void {
  const code = values.indexOf(value);
  if (code < 0)
    throw new AssertionFailedError(`unknown word "${value}", expected one of ${values.join(", ")}`);
  writer.byte(code);
}

export function readBinaryEnum<T extends string>(reader: BinaryReader, values: readonly T[]): T {
  const code = reader.byte();
  const value = values[code];
  if (value === undefined)
    throw new DecodeError(`Unknown code ${code}, expected one of ${values.join(", ")}`);
  return value;
}

export function writeBinaryTarget(writer: BinaryWriter, target: HandlerTarget): void {
  writer.string(target.service);
  writer.string(target.handler);
  writer.string(target.key);
  writeEnumIndex(writer, HANDLER_KINDS, target.kind);
}

export function readBinaryTarget(reader: BinaryReader): HandlerTarget {
  return {
    service: reader.string(),
    handler: reader.string(),
    key: reader.string(),
    kind: readBinaryEnum(reader, HANDLER_KINDS),
  };
}

/** Writes the scope and limit key of a target, in formats that have them. */
export function writeBinaryFlowControl(writer: BinaryWriter, { scope, limitKey }: FlowControl): void {
  writer.optionalString(scope);
  writer.optionalString(limitKey);
}

export function decodeFlowControl(reader: BinaryReader): FlowControl {
  return pickFlowControl({ scope: reader.optionalString(), limitKey: reader.optionalString() });
}

export function writeCallSource(writer: BinaryWriter, source: InvocationSource): void {
  writeEnumIndex(writer, SOURCE_KINDS, source.kind);
  writer.string(source.id);
}

export function readCallSource(reader: BinaryReader): InvocationSource {
  return { kind: readBinaryEnum(reader, SOURCE_KINDS), id: reader.string() };
}
