/**
 * Encodes log records. The payload of a batch is the concatenation of its records, each `version, kind, at, fields`.
 *
 * The formats are:
 * - 1: the original format.
 * - 2: a record with a scope, which follows the other fields.
 * - 3: a restart with a result, which follows the other fields.
 * - 4: documents, followed by a record in another format.
 * - 5: a restart with carry-over data, followed by its result if it has one.
 * - 6: a registration with a release; a call with extras, which follow its scope as one JSON object; or a restart with an
 *   input, followed by a byte that gives the format of the remaining fields.
 *
 * An unknown format or kind stops recovery. A newer program wrote that record, and skipping it would change the history.
 */
import {
  type EndpointManifest,
  type FlowControl,
  MANUAL_STEP_OUTCOMES,
  type ManualStepOutcome,
  parseExactJson,
} from "@holdfast/protocol";

import {
  OPERATOR_RECORD_KINDS,
  ACTION_RECORDS,
  type ActionFieldTypes,
  buildOperatorRecord,
  type OperatorRecord,
  operatorRecordFields,
  type DocumentChange,
  type LimitRuleChange,
  type LogRecord,
  type MoveInvocationRecord,
  type PatchStateRecord,
  type RecordBody,
  type RegistrationReleaseOptions,
  type RestartCarryOver,
  type RestartRecord,
  type SessionMessage,
} from "../log-record.ts";
import type { OwnPartition } from "../partition-placement.ts";
import type { OptionalCallFields, ServiceOverrides } from "../rows.ts";
import type { ScheduleChange, DueOccurrences } from "../schedule-rows.ts";
import { defaultApplySettings, type ApplySettings } from "../settings.ts";
import { RECORD_FORMAT_VERSION } from "../versions.ts";
import { BinaryReader, type BinaryWriter, DecodeError } from "./binary.ts";
import { readEmitEventRecord, writeEmitEventRecord } from "./event-codec.ts";
import { readPartitionMessagesRecord, writePartitionMessagesRecord } from "./partition-message-codec.ts";
import { decodeRestartSliceRecord, writeRestartSlice } from "./restart-slice-codec.ts";
import { readBinaryResult, writeOptionalBinaryResult, writeBinaryResult } from "./result-codec.ts";
import { readRetirement, writeRetirement } from "./retirement-codec.ts";
import {
  decodeFlowControl,
  readCallSource,
  readBinaryTarget,
  writeBinaryFlowControl,
  writeCallSource,
  writeBinaryTarget,
} from "./target-codec.ts";
import { readCountedArray } from "./versioned-row-codec.ts";

const FIRST_FORMAT = 1;
const WITH_SCOPE = 2;
const WITH_RESULT = 3;
const WITH_DOCUMENTS = 4;
const WITH_CARRY_OVER = 5;
const WITH_EXTRAS = 6;

/**
 * The on-disk codes of the kinds that are not in `ACTION_RECORDS`. A new kind gets the next number that is unused in both
 * tables.
 */
const OTHER_CODES = {
  "engine-started": 0,
  invoke: 1,
  "attempt-messages": 2,
  "attempt-lost": 3,
  "timers-fired": 4,
  signal: 5,
  "complete-promise": 6,
  expire: 14,
  "register-deployment": 15,
  "remove-deployment": 16,
  "patch-state": 17,
  "configure-service": 18,
  "update-deployment": 19,
  "change-limit-rules": 20,
  "keep-documents": 21,
  "set-tag-paths": 23,
  move: 24,
  "change-schedule": 25,
  "schedules-due": 26,
  "restart-slice": 27,
  "emit-event": 28,
  "delete-events": 34,
  "redeliver-event": 35,
  "forget-events": 36,
  "drop-empty-objects": 40,
  receive: 29,
  "set-placement": 30,
  "count-running": 31,
  "trim-streams": 37,
  "break-deadlock": 38,
  "count-in-flight": 39,
  "retire-service": 41,
  "failure-receipt": 43,
  "answer-event-question": 44,
} as const satisfies Readonly<Record<Exclude<RecordBody, OperatorRecord>["kind"], number>>;

export const RECORD_KIND_CODES = {
  ...OTHER_CODES,
  ...Object.fromEntries(OPERATOR_RECORD_KINDS.map((kind) => [kind, ACTION_RECORDS[kind].code])),
} as Readonly<Record<RecordBody["kind"], number>>;

/** The record kinds, in the order of their on-disk codes. */
export const RECORD_KINDS = (Object.keys(RECORD_KIND_CODES) as Array<RecordBody["kind"]>).toSorted(
  (a, b) => RECORD_KIND_CODES[a] - RECORD_KIND_CODES[b],
);

const KINDS_BY_CODE = new Map(RECORD_KINDS.map((kind) => [RECORD_KIND_CODES[kind], kind]));

export class RecordVersionError extends Error {
  override readonly name = "RecordVersionError";
}

/**
 * Returns the stored settings. Throws if they are from a newer edition, because this program would compute different tables
 * than the program that wrote them.
 */
export function requireSupportedSettings(settings: ApplySettings): ApplySettings {
  const known = defaultApplySettings.edition;
  if (settings.edition > known) {
    throw new RecordVersionError(
      `The data uses state machine edition ${settings.edition}, but this version supports up to edition ${known}. Upgrade Holdfast to open this directory.`,
    );
  }
  return settings;
}

/** Appends a record to a batch. If the record cannot be encoded, throws and leaves the batch unchanged. */
export function encodeRecord(writer: BinaryWriter, record: LogRecord): void {
  const { body, documents } = record;
  const start = writer.length;
  try {
    if (documents !== undefined) {
      writer.byte(WITH_DOCUMENTS);
      writeDocuments(writer, documents);
    }
    const flow = recordFlowControl(body);
    const extras = recordExtras(body);
    const release = body.kind === "register-deployment" ? body.release : undefined;
    if (extras !== undefined || release !== undefined) writer.byte(WITH_EXTRAS);
    else
      writer.byte(
        flow !== undefined ? WITH_SCOPE : body.kind === "restart" ? restartFormat(body) : FIRST_FORMAT,
      );
    writer.byte(RECORD_KIND_CODES[body.kind]);
    writer.uint(record.at);
    encodeBody(writer, body);
    if (flow !== undefined || extras !== undefined) writeBinaryFlowControl(writer, flow ?? {});
    if (extras !== undefined) writer.json(extras);
    if (release !== undefined) writer.json(release);
    if (body.kind === "restart") writeRestartExtras(writer, body);
  } catch (error) {
    writer.truncate(start);
    throw error;
  }
}

function recordExtras(body: RecordBody): object | undefined {
  if (body.kind === "patch-state") {
    const { clearsLists, removedLists } = body;
    return (clearsLists ?? removedLists) && { clearsLists, removedLists };
  }
  return body.kind === "invoke" ? body.extras : undefined;
}

function restartFormat(body: RestartRecord): number {
  return body.input === undefined ? restartExtrasFormat(body) : WITH_EXTRAS;
}

function restartExtrasFormat({ result, carryOver }: RestartRecord): number {
  return carryOver !== undefined ? WITH_CARRY_OVER : result !== undefined ? WITH_RESULT : FIRST_FORMAT;
}

function writeRestartExtras(writer: BinaryWriter, body: RestartRecord): void {
  const { result, carryOver, input } = body;
  if (input !== undefined) {
    writer.bytes(input);
    writer.byte(restartExtrasFormat(body));
  }
  if (carryOver !== undefined) {
    writer.json(carryOver);
    writeOptionalBinaryResult(writer, result);
  } else if (result !== undefined) writeBinaryResult(writer, result);
}

function withRestartExtras(reader: BinaryReader, body: RestartRecord, version: number): RestartRecord {
  if (version === WITH_EXTRAS && body.input === undefined)
    return withRestartExtras(reader, { ...body, input: reader.bytes() }, reader.byte());
  if (version === WITH_RESULT) return { ...body, result: readBinaryResult(reader) };
  if (version !== WITH_CARRY_OVER) return body;
  const carryOver = reader.json() as RestartCarryOver;
  return reader.bool() ? { ...body, carryOver, result: readBinaryResult(reader) } : { ...body, carryOver };
}

/** Returns the scope and limit key of a record, if it has them. */
function recordFlowControl(body: RecordBody): FlowControl | undefined {
  switch (body.kind) {
    case "invoke":
      return body.target.scope === undefined ? undefined : body.target;
    case "complete-promise":
    case "patch-state":
      return body.scope === undefined ? undefined : body;
    default:
      return undefined;
  }
}

function withFlow(body: RecordBody, flow: FlowControl): RecordBody {
  return body.kind === "invoke" ? { ...body, target: { ...body.target, ...flow } } : { ...body, ...flow };
}

function encodeBody(writer: BinaryWriter, body: RecordBody): void {
  switch (body.kind) {
    case "engine-started":
      writer.uint(body.epoch);
      writer.json({ ...body.settings, running: body.running });
      return;
    case "invoke":
      writer.string(body.id);
      writeBinaryTarget(writer, body.target);
      writer.bytes(body.input);
      writer.uint(body.inputHash);
      writer.optionalString(body.idempotencyKey);
      writer.uint(body.startAt);
      writeCallSource(writer, body.source);
      return;
    case "attempt-messages":
      writer.string(body.id);
      writer.uint(body.attempt);
      writeMessages(writer, body.messages);
      writeStrings(writer, body.childIds);
      return;
    case "attempt-lost":
      writer.string(body.id);
      writer.uint(body.attempt);
      writer.string(body.code);
      writer.string(body.message);
      writer.bool(body.counted);
      writer.bool(body.pause);
      writer.uint(body.retryDelayMs + 1);
      return;
    case "timers-fired":
      return writeStrings(writer, body.keys);
    case "signal":
      writer.string(body.id);
      writer.uint(body.index ?? 0);
      writer.optionalString(body.name);
      writeBinaryResult(writer, body.result);
      writer.string(body.cause);
      return;
    case "complete-promise":
      writer.string(body.service);
      writer.string(body.key);
      writer.string(body.name);
      writeBinaryResult(writer, body.result);
      return;
    default:
      encodeOperatorBody(writer, body);
  }
}

type HandlerSideKind =
  | "engine-started"
  | "invoke"
  | "attempt-messages"
  | "attempt-lost"
  | "timers-fired"
  | "signal"
  | "complete-promise";
type OperatorBody = Exclude<RecordBody, { kind: HandlerSideKind }>;

function encodeOperatorBody(writer: BinaryWriter, body: OperatorBody): void {
  switch (body.kind) {
    case "expire":
      writeStrings(writer, body.ids);
      writer.bool(body.budget);
      return;
    case "register-deployment":
      return writeRegistration(writer, body);
    case "remove-deployment":
      writer.string(body.id);
      writer.bool(body.force);
      return;
    case "patch-state":
      return writePatchState(writer, body);
    case "change-limit-rules":
      return writer.json(body.changes);
    case "set-tag-paths":
      return writer.json([body.service, body.handler ?? null, body.paths]);
    case "retire-service":
      return writeRetirement(writer, body);
    case "configure-service":
      writer.string(body.service);
      writer.json(body.options);
      return;
    case "update-deployment":
      writer.string(body.id);
      writer.string(body.url);
      writer.json(body.headers);
      writer.json(body.manifest);
      return;
    case "move":
      return writeMoveRecord(writer, body);
    case "change-schedule":
      writer.string(body.name);
      writer.json(body.change);
      return;
    case "schedules-due":
      return writer.json(body.ticks);
    case "emit-event":
      return writeEmitEventRecord(writer, body);
    case "receive":
      return writePartitionMessagesRecord(writer, body);
    case "delete-events":
    case "redeliver-event":
    case "forget-events":
    case "drop-empty-objects":
    case "failure-receipt":
    case "answer-event-question":
    case "break-deadlock":
    case "trim-streams":
    case "count-running":
    case "count-in-flight":
      return writer.json(body);
    case "set-placement":
      return writer.json(body.placement);
    case "restart-slice":
      return writeRestartSlice(writer, body);
    case "keep-documents":
      return;
    default:
      writeActionRecord(writer, body);
  }
}

function writeRegistration(
  writer: BinaryWriter,
  body: Extract<RecordBody, { kind: "register-deployment" }>,
): void {
  writer.string(body.id);
  writer.string(body.url);
  writer.json(body.manifest);
  writer.json(body.metadata);
  writer.json(body.headers);
  writer.bool(body.force);
  writer.bool(body.breaking);
  writer.bool(body.dryRun);
}

function writeDocuments(writer: BinaryWriter, documents: readonly DocumentChange[]): void {
  writer.uint(documents.length);
  for (const { key, text } of documents) {
    writer.string(key);
    writer.optionalString(text);
  }
}

function writePatchState(writer: BinaryWriter, body: PatchStateRecord): void {
  writer.string(body.service);
  writer.string(body.key);
  writer.uint(body.expectedVersion + 1);
  writer.uint(body.entries.length);
  for (const [key, value] of body.entries) {
    writer.string(key);
    writer.bytes(value);
  }
}

function writeMessages(writer: BinaryWriter, messages: readonly SessionMessage[]): void {
  writer.uint(messages.length);
  for (let index = 0; index < messages.length; index++) {
    const { type, body } = messages[index] as SessionMessage;
    writer.uint(type);
    writer.bytes(body);
  }
}

function writeStrings(writer: BinaryWriter, strings: readonly string[]): void {
  writer.uint(strings.length);
  for (let index = 0; index < strings.length; index++) writer.string(strings[index] as string);
}

function readStrings(reader: BinaryReader): string[] {
  return readCountedArray(reader, (r) => r.string());
}

function readMessage(reader: BinaryReader): SessionMessage {
  const type = reader.uint();
  if (type > 0xffff) throw new DecodeError(`Invalid message type: ${type}`);
  return { type, body: reader.bytes(), message: undefined };
}

/** Decodes the records of one batch, in order. Byte fields are views into `payload`. */
export function decodeRecords(payload: Uint8Array): LogRecord[] {
  const reader = new BinaryReader(payload);
  const records: LogRecord[] = [];
  while (!reader.done) records.push(decodeRecord(reader));
  return records;
}

function decodeRecord(reader: BinaryReader): LogRecord {
  const version = reader.byte();
  if (version !== WITH_DOCUMENTS) return decodePlain(reader, version);
  const documents = readCountedArray(reader, (r) => ({ key: r.string(), text: r.optionalString() }));
  return { ...decodePlain(reader, reader.byte()), documents };
}

function decodePlain(reader: BinaryReader, version: number): LogRecord {
  if (version < FIRST_FORMAT || version > RECORD_FORMAT_VERSION || version === WITH_DOCUMENTS) {
    throw new RecordVersionError(
      `The log contains a record in format ${version}, but this version supports up to format ${RECORD_FORMAT_VERSION}. Upgrade Holdfast to open this directory.`,
    );
  }
  const code = reader.byte();
  const kind = KINDS_BY_CODE.get(code);
  if (kind === undefined) {
    throw new RecordVersionError(
      `The log contains a record of unknown kind ${code}. Upgrade Holdfast to open this directory.`,
    );
  }
  const at = reader.uint();
  const body = decodeBody(reader, kind);
  if (version === WITH_EXTRAS && body.kind === "invoke") {
    const target = { ...body.target, ...decodeFlowControl(reader) };
    return { at, body: { ...body, target, extras: reader.json() as OptionalCallFields } };
  }
  if (version === WITH_EXTRAS && body.kind === "register-deployment")
    return { at, body: { ...body, release: reader.json() as RegistrationReleaseOptions } };
  if (version === WITH_EXTRAS && body.kind === "patch-state")
    return { at, body: { ...body, ...decodeFlowControl(reader), ...(reader.json() as object) } };
  if (version === WITH_SCOPE) return { at, body: withFlow(body, decodeFlowControl(reader)) };
  return { at, body: body.kind === "restart" ? withRestartExtras(reader, body, version) : body };
}

function decodeBody(reader: BinaryReader, kind: RecordBody["kind"]): RecordBody {
  switch (kind) {
    case "engine-started": {
      const epoch = reader.uint();
      const { running, ...settings } = reader.json() as ApplySettings & { running?: number };
      return {
        kind,
        epoch,
        settings: requireSupportedSettings(settings),
        ...(running === undefined ? {} : { running }),
      };
    }
    case "invoke":
      return {
        kind,
        id: reader.string(),
        target: readBinaryTarget(reader),
        input: reader.bytes(),
        inputHash: reader.uint(),
        idempotencyKey: reader.optionalString(),
        startAt: reader.uint(),
        source: readCallSource(reader),
      };
    case "attempt-messages":
      return {
        kind,
        id: reader.string(),
        attempt: reader.uint(),
        messages: readCountedArray(reader, readMessage),
        childIds: readStrings(reader),
      };
    case "attempt-lost":
      return {
        kind,
        id: reader.string(),
        attempt: reader.uint(),
        code: reader.string(),
        message: reader.string(),
        counted: reader.bool(),
        pause: reader.bool(),
        retryDelayMs: reader.uint() - 1,
      };
    case "timers-fired":
      return { kind, keys: readStrings(reader) };
    case "signal":
      return {
        kind,
        id: reader.string(),
        index: reader.uint() || undefined,
        name: reader.optionalString(),
        result: readBinaryResult(reader),
        cause: reader.string(),
      };
    case "complete-promise":
      return {
        kind,
        service: reader.string(),
        key: reader.string(),
        name: reader.string(),
        result: readBinaryResult(reader),
      };
    default:
      return decodeOperatorBody(reader, kind);
  }
}

function decodeOperatorBody(reader: BinaryReader, kind: OperatorBody["kind"]): RecordBody {
  switch (kind) {
    case "expire":
      return { kind, ids: readStrings(reader), budget: reader.bool() };
    case "register-deployment":
      return {
        kind,
        id: reader.string(),
        url: reader.string(),
        manifest: reader.json() as EndpointManifest,
        metadata: reader.json() as Record<string, string>,
        headers: reader.json() as Record<string, string>,
        force: reader.bool(),
        breaking: reader.bool(),
        dryRun: reader.bool(),
      };
    case "remove-deployment":
      return { kind, id: reader.string(), force: reader.bool() };
    case "patch-state":
      return readPatchState(reader);
    case "change-limit-rules":
      return { kind, changes: readLimitRuleChanges(reader) };
    case "set-tag-paths":
      return readTagPathsRecord(reader);
    case "retire-service":
      return readRetirement(reader);
    case "configure-service":
      return { kind, service: reader.string(), options: reader.json() as ServiceOverrides };
    case "update-deployment":
      return {
        kind,
        id: reader.string(),
        url: reader.string(),
        headers: reader.json() as Record<string, string>,
        manifest: reader.json() as EndpointManifest,
      };
    case "move":
      return readMoveRecord(reader);
    case "change-schedule":
      return { kind, name: reader.string(), change: reader.json(parseExactJson) as ScheduleChange };
    case "schedules-due":
      return { kind, ticks: reader.json() as DueOccurrences[] };
    case "emit-event":
      return readEmitEventRecord(reader);
    case "delete-events":
    case "redeliver-event":
    case "forget-events":
    case "drop-empty-objects":
    case "failure-receipt":
    case "answer-event-question":
    case "break-deadlock":
    case "trim-streams":
    case "count-running":
    case "count-in-flight":
      return reader.json() as RecordBody;
    case "receive":
      return readPartitionMessagesRecord(reader);
    case "set-placement":
      return { kind, placement: reader.json() as OwnPartition };
    case "restart-slice":
      return decodeRestartSliceRecord(reader);
    case "keep-documents":
      return { kind };
    default:
      return readActionRecord(reader, kind);
  }
}

/** Restores the undefined fields that JSON leaves out. */
function readLimitRuleChanges(reader: BinaryReader): LimitRuleChange[] {
  const changes = reader.json() as ReadonlyArray<Partial<LimitRuleChange> & Omit<LimitRuleChange, "rule">>;
  return changes.map((change) => ({
    ...change,
    rule: change.rule === undefined ? undefined : { ...change.rule, concurrency: change.rule.concurrency },
  }));
}

function readTagPathsRecord(reader: BinaryReader): RecordBody {
  const [service, handler, paths] = reader.json() as [string, string | null, Record<string, string | null>];
  return { kind: "set-tag-paths", service, handler: handler ?? undefined, paths };
}

function readPatchState(reader: BinaryReader): RecordBody {
  const service = reader.string();
  const key = reader.string();
  const expectedVersion = reader.uint() - 1;
  const entries = readCountedArray(reader, (r) => [r.string(), r.bytes()] as const);
  return { kind: "patch-state", service, key, expectedVersion, entries };
}

function writeMoveRecord(writer: BinaryWriter, body: MoveInvocationRecord): void {
  writer.string(body.id);
  writer.string(body.deployment);
  writer.uint(body.revision);
  writer.uint(body.journalLength);
  writer.bool(body.resumes);
}

function readMoveRecord(reader: BinaryReader): MoveInvocationRecord {
  return {
    kind: "move",
    id: reader.string(),
    deployment: reader.string(),
    revision: reader.uint(),
    journalLength: reader.uint(),
    resumes: reader.bool(),
  };
}

// Encodes the records of operator actions, from their layouts in `ACTION_RECORDS`.

function writeActionRecord(writer: BinaryWriter, record: OperatorRecord): void {
  const write: { readonly [Type in keyof ActionFieldTypes]: (value: ActionFieldTypes[Type]) => void } = {
    text: (value) => writer.string(value),
    flag: (value) => writer.bool(value),
    count: (value) => writer.uint(value),
    time: (value) => writer.uint(value),
    duration: (value) => writer.uint(value),
    deployment: (value) => writer.optionalString(value),
    completion: (value) => writer.uint(value),
    result: (value) => writeBinaryResult(writer, value),
    outcome: (value) => writer.byte(MANUAL_STEP_OUTCOMES.indexOf(value)),
  };
  writer.string(record.id);
  for (const { type, value } of operatorRecordFields(record)) write[type](value as never);
}

function readActionRecord(reader: BinaryReader, kind: OperatorRecord["kind"]): OperatorRecord {
  return buildOperatorRecord(kind, reader.string(), {
    text: () => reader.string(),
    flag: () => reader.bool(),
    count: () => reader.uint(),
    time: () => reader.uint(),
    duration: () => reader.uint(),
    deployment: () => reader.optionalString(),
    completion: () => reader.uint(),
    result: () => readBinaryResult(reader),
    outcome: () => readOutcome(reader),
  });
}

function readOutcome(reader: BinaryReader): ManualStepOutcome {
  const code = reader.byte();
  const outcome = MANUAL_STEP_OUTCOMES[code];
  if (outcome === undefined) throw new DecodeError(`Unknown step outcome ${code}`);
  return outcome;
}
