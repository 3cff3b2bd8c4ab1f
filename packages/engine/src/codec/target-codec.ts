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
export function writeEnum<T extends string>(writer: BinaryWriter, values: readonly T[], value: T): void {
  const code = values.indexOf(value);
  if (code < 0)
    throw new AssertionFailedError(`unknown word "${value}", expected one of ${values.join(", ")}`);
  writer.byte(code);
}

export function readEnum<T extends string>(reader: BinaryReader, values: readonly T[]): T {
  const code = reader.byte();
  const value = values[code];
  if (value === undefined)
    throw new DecodeError(`Unknown code ${code}, expected one of ${values.join(", ")}`);
  return value;
}

export function writeTarget(writer: BinaryWriter, target: HandlerTarget): void {
  writer.string(target.service);
  writer.string(target.handler);
  writer.string(target.key);
  writeEnum(writer, HANDLER_KINDS, target.kind);
}

export function readTarget(reader: BinaryReader): HandlerTarget {
  return {
    service: reader.string(),
    handler: reader.string(),
    key: reader.string(),
    kind: readEnum(reader, HANDLER_KINDS),
  };
}

/** Writes the scope and limit key of a target, in formats that have them. */
export function writeFlowControl(writer: BinaryWriter, { scope, limitKey }: FlowControl): void {
  writer.optionalString(scope);
  writer.optionalString(limitKey);
}

export function readFlowControl(reader: BinaryReader): FlowControl {
  return pickFlowControl({ scope: reader.optionalString(), limitKey: reader.optionalString() });
}

export function writeCallSource(writer: BinaryWriter, source: InvocationSource): void {
  writeEnum(writer, SOURCE_KINDS, source.kind);
  writer.string(source.id);
}

export function readCallSource(reader: BinaryReader): InvocationSource {
  return { kind: readEnum(reader, SOURCE_KINDS), id: reader.string() };
}
