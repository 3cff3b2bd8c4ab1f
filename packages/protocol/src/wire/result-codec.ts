/** Encodings that many messages share: failures, results, headers, and the fields that every command may have. */

import type { ProtobufReader } from "../protobuf-reader.ts";
import type { ProtobufWriter } from "../protobuf-writer.ts";
import { ProtocolError } from "../protocol-error.ts";
import type { CommandMeta, Failure, HeaderPair, ProtocolMessage, MessageType, Result } from "./message.ts";
import { STEP_ROLES } from "./step-role.ts";

/** The same type with its properties assignable, for a message that is being read field by field. */
export type Mutable<T> = { -readonly [K in keyof T]: T[K] };

/** The message with this name, while it is being read. */
export type Decoded<Name extends keyof typeof MessageType> = Mutable<
  Extract<ProtocolMessage, { readonly type: (typeof MessageType)[Name] }>
>;

export const EMPTY_BYTES: Uint8Array = new Uint8Array(0);
export const VOID_RESULT: Result = { kind: "void" };

const NAME_FIELD = 12;
const CALL_SITE_FIELD = 101;
const INPUT_HASH_FIELD = 102;
const ALONGSIDE_FIELD = 103;
const AFTER_RESULT_FIELD = 104;
const NO_UNDO_FIELD = 105;
const CANCELS_BEFORE_FIELD = 106;
const WAITS_BEFORE_CANCEL_FIELD = 107;
const POSITIONS_FIELD = 108;
const UNDOES_FIELD = 109;
const CANCELLATION_FIELD = 110;
const CLEANUP_FIELD = 111;
const ROLE_FIELD = 112;
const KEPT_FIELD = 113;
const HAS_UNDO_FIELD = 114;
const FINGERPRINT_FIELD = 115;

/** Field numbers of a result's variants in one message; 0 where the message has no such field. */
export type ResultProtoFields = { readonly void: number; readonly value: number; readonly failure: number };

/**
 * Writes a result. If the message has no field for void, a void result is encoded by writing no field. This is unambiguous,
 * because Restate's SDKs always send a value or a failure in such messages.
 */
export function writeProtoResult(writer: ProtobufWriter, fields: ResultProtoFields, result: Result): void {
  switch (result.kind) {
    case "value":
      return writer.wrappedBytes(fields.value, result.value);
    case "failure":
      return writeProtoFailure(writer, fields.failure, result.failure);
    case "void":
      if (fields.void !== 0) writer.presentBytes(fields.void, EMPTY_BYTES);
  }
}

/** Reads the result from the field that `reader.next()` returned. Returns undefined if that field is not part of the result. */
export function readProtoResult(
  reader: ProtobufReader,
  fields: ResultProtoFields,
  field: number,
): Result | undefined {
  if (field === fields.value) return { kind: "value", value: reader.wrappedBytes() };
  if (field === fields.failure) return { kind: "failure", failure: readProtoFailure(reader) };
  if (field !== fields.void) return undefined;
  reader.bytes();
  return VOID_RESULT;
}

export function writeProtoFailure(writer: ProtobufWriter, field: number, failure: Failure): void {
  const mark = writer.begin(field);
  writer.uint32(1, failure.code);
  writer.string(2, failure.message);
  if (failure.metadata !== undefined) writeProtoPairs(writer, 3, failure.metadata);
  writer.end(mark);
}

export function readProtoFailure(reader: ProtobufReader): Failure {
  const failure: Mutable<Failure> = { code: 0, message: "" };
  let metadata: HeaderPair[] | undefined;
  const outer = reader.enter();
  for (let field = reader.next(); field !== 0; field = reader.next()) {
    if (field === 1) failure.code = reader.uint32();
    else if (field === 2) failure.message = reader.string();
    else if (field === 3) (metadata ??= []).push(readProtoKeyValue(reader));
    else reader.skip();
  }
  reader.leave(outer);
  if (metadata !== undefined) failure.metadata = metadata;
  return failure;
}

export function writeProtoPairs(writer: ProtobufWriter, field: number, pairs: readonly HeaderPair[]): void {
  for (const [key, value] of pairs) {
    const mark = writer.begin(field);
    writer.string(1, key);
    writer.string(2, value);
    writer.end(mark);
  }
}

export function readProtoKeyValue(reader: ProtobufReader): HeaderPair {
  let key = "";
  let value = "";
  const outer = reader.enter();
  for (let field = reader.next(); field !== 0; field = reader.next()) {
    if (field === 1) key = reader.string();
    else if (field === 2) value = reader.string();
    else reader.skip();
  }
  reader.leave(outer);
  return [key, value];
}

export function writeCommandMeta(writer: ProtobufWriter, meta: CommandMeta): void {
  if (meta.name !== undefined) writer.string(NAME_FIELD, meta.name);
  if (meta.callSite !== undefined) writer.string(CALL_SITE_FIELD, meta.callSite);
  if (meta.inputHash !== undefined) writer.fixed32(INPUT_HASH_FIELD, meta.inputHash);
  if (meta.isAlongside === true) writer.bool(ALONGSIDE_FIELD, true);
  if (meta.afterResult !== undefined) writer.uint32(AFTER_RESULT_FIELD, meta.afterResult);
  if (meta.hasNoUndo === true) writer.bool(NO_UNDO_FIELD, true);
  if (meta.cancelsBefore !== undefined) writer.presentUint32(CANCELS_BEFORE_FIELD, meta.cancelsBefore);
  if (meta.waitsBeforeCancel !== undefined) writer.uint32(WAITS_BEFORE_CANCEL_FIELD, meta.waitsBeforeCancel);
  if (meta.positions !== undefined) writeProtoPairs(writer, POSITIONS_FIELD, meta.positions);
  if (meta.undoes !== undefined) writer.uint32(UNDOES_FIELD, meta.undoes);
  if (meta.cancellation !== undefined)
    writer.uint32(CANCELLATION_FIELD, meta.cancellation === "once" ? 1 : 2);
  if (meta.isCleanup === true) writer.bool(CLEANUP_FIELD, true);
  if (meta.role !== undefined) writer.presentUint32(ROLE_FIELD, STEP_ROLES.indexOf(meta.role));
  if (meta.isKept === true) writer.bool(KEPT_FIELD, true);
  if (meta.hasUndo === true) writer.bool(HAS_UNDO_FIELD, true);
  if (meta.fingerprint !== undefined) writer.presentString(FINGERPRINT_FIELD, meta.fingerprint);
}

/** Reads the field that `reader.next()` returned into `meta`, or skips it. An empty name is treated as absent. */
export function readCommandMeta(reader: ProtobufReader, field: number, meta: Mutable<CommandMeta>): void {
  switch (field) {
    case NAME_FIELD: {
      const name = reader.string();
      if (name !== "") meta.name = name;
      return;
    }
    case CALL_SITE_FIELD: {
      const callSite = reader.string();
      if (callSite !== "") meta.callSite = callSite;
      return;
    }
    case INPUT_HASH_FIELD:
      meta.inputHash = reader.fixed32();
      return;
    case AFTER_RESULT_FIELD:
      meta.afterResult = reader.uint32();
      return;
    case ALONGSIDE_FIELD:
      if (reader.bool()) meta.isAlongside = true;
      return;
    case NO_UNDO_FIELD:
      if (reader.bool()) meta.hasNoUndo = true;
      return;
    case CANCELLATION_FIELD:
      meta.cancellation = reader.uint32() === 1 ? "once" : "strict";
      return;
    case CLEANUP_FIELD:
      if (reader.bool()) meta.isCleanup = true;
      return;
    case ROLE_FIELD:
      meta.role = STEP_ROLES[reader.uint32()] ?? "step";
      return;
    case KEPT_FIELD:
      if (reader.bool()) meta.isKept = true;
      return;
    case HAS_UNDO_FIELD:
      if (reader.bool()) meta.hasUndo = true;
      return;
    case FINGERPRINT_FIELD:
      meta.fingerprint = reader.string();
      return;
    case UNDOES_FIELD:
      meta.undoes = reader.uint32();
      return;
    case CANCELS_BEFORE_FIELD:
      meta.cancelsBefore = reader.uint32();
      return;
    case WAITS_BEFORE_CANCEL_FIELD:
      meta.waitsBeforeCancel = reader.uint32();
      return;
    case POSITIONS_FIELD:
      ((meta.positions ??= []) as HeaderPair[]).push(readProtoKeyValue(reader));
      return;
    default:
      reader.skip();
  }
}

/** Throws if a message has no completion id. Completion ids start at 1, so 0 means that the field was not sent. */
export function requireCompletionId(id: number, message: string): void {
  if (id === 0) throw new ProtocolError("field-missing", `${message} has no completion id`);
}

/** The delay, start time or failure count of an operation. */
type OperationValue = readonly [completionId: number, value: number];

export function writeOperationValue(
  writer: ProtobufWriter,
  field: number,
  [completionId, value]: OperationValue,
): void {
  const mark = writer.begin(field);
  writer.uint32(1, completionId);
  writer.uint64(2, value);
  writer.end(mark);
}

export function readOperationValue(reader: ProtobufReader): OperationValue {
  let completionId = 0;
  let value = 0;
  const outer = reader.enter();
  for (let field = reader.next(); field !== 0; field = reader.next()) {
    if (field === 1) completionId = reader.uint32();
    else if (field === 2) value = reader.uint64();
    else reader.skip();
  }
  reader.leave(outer);
  return [completionId, value];
}
