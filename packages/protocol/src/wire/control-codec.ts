/** Encodes and decodes control messages, which start and end an attempt or report on its steps. */

import type { BatchEventIssue } from "../events.ts";
import { formatInvocationId, parseInvocationId, RAW_INVOCATION_ID_BYTES } from "../ids.ts";
import type { ProtobufReader } from "../protobuf-reader.ts";
import type { ProtobufWriter } from "../protobuf-writer.ts";
import { ProtocolError } from "../protocol-error.ts";
import type { InheritedStepKeys } from "../step-idempotency-keys.ts";
import type { Tags } from "../tags.ts";
import { isSameBytes } from "../values/bytes.ts";
import { parseCommitHistoryRules, parseCommitQuestion } from "./commit-history.ts";
import {
  type Layout,
  readExtensionMessage,
  readNested,
  writeExtensionMessage,
  writeNested,
} from "./extension-message-codec.ts";
import { readFetchedState, readStateEntry, writeFetchedState, writeStateEntries } from "./fetched-state.ts";
import type { InheritedCommand } from "./inherited-commands.ts";
import {
  ErrorBehavior,
  MessageType,
  type AwaitedIds,
  type ErrorMessage,
  type FlowControl,
  type ProtocolMessage,
  type JournalMessage,
  type ProposeRunCompletionMessage,
  type RunAckMessage,
  type RunAttemptFailedMessage,
  type StartMessage,
  type SuspendRequestMessage,
  type SuspensionMessage,
  type LookAheadRequest,
  type Result,
} from "./message.ts";
import { readNewSeed, writeNewSeed } from "./new-seeds.ts";
import { readSchemaNoteProposal, encodeSchemaNoteProposal } from "./notification-codec.ts";
import type { LookAheadEventWait, ListTail } from "./replay-look-ahead-data.ts";
import {
  EMPTY_BYTES,
  type Mutable,
  readProtoFailure,
  readProtoKeyValue,
  readOperationValue,
  requireCompletionId,
  VOID_RESULT,
  writeProtoFailure,
  writeProtoPairs,
  writeOperationValue,
  readProtoResult,
  writeProtoResult,
} from "./result-codec.ts";
import { readAttemptTrace, encodeAttemptTraceContext } from "./trace-context-codec.ts";

/**
 * The native protocol's Start message contains the Start fields of this Restate protocol version, in addition to its own
 * fields.
 */
const NATIVE_RESTATE_VERSION = 6;

/** The Start field that holds the number of entries in a replay check. */
const REPLAY_CHECK_ENTRIES = 140;
/** The Start field that holds the handler of a strict invocation. See `strict-cancellation.ts`. */
const STRICT_HANDLER = 151;
/** The Start field that hides the handler from SDKs up to 0.6.0, if the invocation has new seeds or fetched reads. */
const HIDDEN_HANDLER = 152;
const OMITTING_HANDLER = 154;
/** The Suspension fields that hold `SuspensionFlags`. */
const IS_PROVISIONAL = 101;
const IS_BLOCKED = 102;
/** The values of `SuspendRequest.early`, by their number in the encoding. */
const EARLY_SUSPENSIONS = [undefined, "if-blocked", "provisional"] as const;
const INVALID_EVENT: Layout<BatchEventIssue> = [
  ["index", "number"],
  ["message", "text"],
];

type StartFlag =
  | "takesSchemaNotes"
  | "isCodeReplaced"
  | "isMetered"
  | "endsCalls"
  | "takesEarlyUndos"
  | "servesState"
  | "takesOmittedResults"
  | "mayBeReplaced"
  | "isDevelopment"
  | "isFromIngress";
const START_FLAGS = new Map<number, StartFlag>([
  [120, "takesSchemaNotes"],
  [123, "isCodeReplaced"],
  [126, "isMetered"],
  [127, "endsCalls"],
  [128, "mayBeReplaced"],
  [129, "isFromIngress"],
  [131, "takesEarlyUndos"],
  [132, "servesState"],
  [153, "takesOmittedResults"],
  [171, "isDevelopment"],
]);

export type NonJournalMessage = Exclude<ProtocolMessage, JournalMessage>;

export function writeControlMessage(writer: ProtobufWriter, message: NonJournalMessage): void {
  switch (message.type) {
    case MessageType.ProposeRunCompletion:
      return writeProposal(writer, message);
    case MessageType.ProposeSchemaNote:
      return encodeSchemaNoteProposal(writer, message);
    case MessageType.StepOutput:
    case MessageType.StepStopped:
      return writeExtensionMessage(writer, message);
    case MessageType.SetTags:
      return writeProtoPairs(writer, 1, Object.entries(message.tags));
    case MessageType.RunAck:
      return writeRunAck(writer, message);
    case MessageType.FetchedState:
      return writeFetchedState(writer, message);
    case MessageType.Start:
      return writeStart(writer, message);
    case MessageType.Suspension:
      writeAwaiting(writer, message);
      writer.bool(IS_PROVISIONAL, message.isProvisional === true);
      return writer.bool(IS_BLOCKED, message.isBlocked === true);
    case MessageType.Awaiting:
      return writeAwaiting(writer, message);
    case MessageType.Error:
      return writeError(writer, message);
    case MessageType.RunAttemptFailed:
      writer.uint32(1, message.completionId);
      writeProtoFailure(writer, 2, message.failure);
      writer.uint32(3, message.failures);
      return writer.uint64(4, message.nextDelayMs);
    case MessageType.SuspendRequest:
      writer.bool(1, message.drains === true);
      return writer.uint32(2, EARLY_SUSPENSIONS.indexOf(message.early));
    case MessageType.End:
    case MessageType.AwaitingRequest:
      return;
  }
}

/** Decodes a control message of the given type. Returns undefined if the type is not a control message. */
export function readControlMessage(reader: ProtobufReader, type: number): NonJournalMessage | undefined {
  switch (type) {
    case MessageType.ProposeRunCompletion:
      return readProposal(reader);
    case MessageType.ProposeSchemaNote:
      return readSchemaNoteProposal(reader);
    case MessageType.StepOutput:
    case MessageType.StepStopped:
      return readExtensionMessage(reader, type);
    case MessageType.SetTags:
      return { type, tags: readTags(reader) };
    case MessageType.RunAck:
      return readRunAck(reader);
    case MessageType.FetchedState:
      return readFetchedState(reader);
    case MessageType.Start:
      return readStart(reader);
    case MessageType.Suspension:
      return { type, ...readAwaiting(reader, "Suspension") };
    case MessageType.Awaiting:
      return { type, ...readAwaiting(reader, "Awaiting") };
    case MessageType.Error:
      return readError(reader);
    case MessageType.RunAttemptFailed:
      return readRunAttemptFailed(reader);
    case MessageType.SuspendRequest:
      return readSuspendRequest(reader);
    case MessageType.End:
    case MessageType.AwaitingRequest:
      while (reader.next() !== 0) reader.skip();
      return { type };
    default:
      return undefined;
  }
}

/**
 * Writes only the Start fields of Restate protocol versions 5 to 7. Up to version 5, SDKs derive their random numbers from
 * the invocation id.
 */
export function writeRestateStart(writer: ProtobufWriter, start: StartMessage, version: number): void {
  const id = parseInvocationId(start.invocationId);
  if (id === undefined)
    throw new RangeError(`Start cannot be encoded: ${start.invocationId} is not an invocation id`);
  writer.presentBytes(1, id);
  writer.presentString(2, start.invocationId);
  // Send the entry count of a replay check in a different field. An SDK that does not support replay checks then sees a
  // Start without entries and rejects it, instead of executing steps.
  writer.uint32(start.isTrial === true ? REPLAY_CHECK_ENTRIES : 3, start.knownEntries);
  writeStateEntries(writer, 4, start.state);
  writer.bool(5, start.partialState);
  writer.string(6, start.key);
  writer.uint32(7, start.retryCount);
  writer.uint64(8, start.sinceLastEntryMs);
  if (version >= 6) writer.bigUint64(9, start.randomSeed);
  if (version < 7) return;
  writeFlow(writer, start);
  if (start.idempotencyKey !== undefined) writer.presentString(12, start.idempotencyKey);
}

function writeFlow(writer: ProtobufWriter, { scope, limitKey }: FlowControl): void {
  if (scope !== undefined) writer.presentString(10, scope);
  if (limitKey !== undefined) writer.presentString(11, limitKey);
}

function writeStart(writer: ProtobufWriter, start: StartMessage): void {
  writeRestateStart(writer, start, NATIVE_RESTATE_VERSION);
  writeFlow(writer, start);
  writer.string(100, start.service);
  let handler =
    start.newSeeds === undefined ? start.handler : `${start.handler} (its random values need a newer SDK)`;
  if (start.hasFetchedReads === true) handler = `${start.handler} (its fetched state needs a newer SDK)`;
  if (start.hasOmittedResults === true) handler = `${start.handler} (its omitted results need a newer SDK)`;
  if (start.isStrict === true) {
    writer.string(101, `${handler} (its strict cancellation needs a newer SDK)`);
    writer.presentString(STRICT_HANDLER, handler);
    if (start.isTrial !== true) writer.uint32(REPLAY_CHECK_ENTRIES, start.knownEntries);
  } else writer.string(101, handler);
  writer.uint32(102, start.attempt);
  for (const failures of start.stepFailures) writeOperationValue(writer, 103, failures);
  for (const delay of start.stepDelays ?? []) writeOperationValue(writer, 108, delay);
  if (start.idempotencyKey !== undefined) writer.presentString(104, start.idempotencyKey);
  if (start.keptKeys !== undefined) writeInheritedKeys(writer, 109, start.keptKeys);
  writer.uint32(110, start.firstAwakeable ?? 0);
  if (start.kept !== undefined) writer.string(111, JSON.stringify(start.kept));
  writer.uint32(112, start.failedEntries ?? 0);
  if (start.lostEntries !== undefined) writer.presentUint32(113, start.lostEntries);
  if (start.journalId !== undefined) writer.presentUint64(115, start.journalId);
  for (const id of start.earlierIds ?? []) writer.presentString(119, id);
  writer.string(105, start.recordedOn);
  writer.string(106, start.deployment);
  if (start.fence !== undefined) writer.presentUint64(107, start.fence);
  writer.bool(120, start.takesSchemaNotes === true);
  writer.bool(123, start.isCodeReplaced === true);
  writer.uint32(124, start.passedEntries ?? 0);
  writer.uint32(125, start.givenEntries ?? 0);
  writer.bool(126, start.isMetered === true);
  writer.bool(127, start.endsCalls === true);
  writer.bool(128, start.mayBeReplaced === true);
  writer.bool(129, start.isFromIngress === true);
  writer.bool(131, start.takesEarlyUndos === true);
  if (start.servesState === true) writer.bool(132, true);
  if (start.tags !== undefined) {
    const mark = writer.begin(130);
    writeProtoPairs(writer, 1, Object.entries(start.tags));
    writer.end(mark);
  }
  if (start.awaitedBefore !== undefined) writeInnerAwaiting(writer, 141, start.awaitedBefore);
  if (start.trace !== undefined) encodeAttemptTraceContext(writer, 150, start.trace);
  if (start.lookAhead !== undefined) writeReplayLookAhead(writer, 142, start.lookAhead);
  if (start.suspendSleepMs !== undefined) writer.presentUint32(160, start.suspendSleepMs);
  if (start.testTime !== undefined) writer.presentUint64(170, start.testTime);
  writer.bool(171, start.isDevelopment === true);
  if (start.commitHistory !== undefined) writer.string(180, JSON.stringify(start.commitHistory));
  for (const seed of start.newSeeds ?? []) writeNewSeed(writer, 114, seed);
  if (start.takesOmittedResults === true) writer.bool(153, true);
  if (start.hasOmittedResults === true) writer.presentString(OMITTING_HANDLER, start.handler);
  else if (handler !== start.handler) writer.presentString(HIDDEN_HANDLER, start.handler);
  if (start.acceptedBy === undefined) return;
  writer.presentString(121, start.acceptedBy.input);
  writer.presentString(122, start.acceptedBy.promises);
}

function emptyStart({
  state,
  stepFailures,
}: Pick<StartMessage, "state" | "stepFailures">): Mutable<StartMessage> {
  return {
    type: MessageType.Start,
    invocationId: "",
    knownEntries: 0,
    state,
    partialState: false,
    key: "",
    retryCount: 0,
    sinceLastEntryMs: 0,
    randomSeed: 0n,
    service: "",
    handler: "",
    attempt: 0,
    stepFailures,
    recordedOn: "",
    deployment: "",
  };
}

function readStart(reader: ProtobufReader): StartMessage {
  const state: Array<readonly [string, Uint8Array]> = [];
  const stepFailures: Array<readonly [number, number]> = [];
  const start = emptyStart({ state, stepFailures });
  let id: Uint8Array = EMPTY_BYTES;
  let checkEntries = 0;
  let trueHandler: string | undefined;
  const earlierIds: string[] = [];
  for (let field = reader.next(); field !== 0; field = reader.next()) {
    if (field === 1) id = reader.bytes();
    else if (field === 2) start.invocationId = reader.string();
    else if (field === 3) start.knownEntries = reader.uint32();
    else if (field === 4) state.push(readStateEntry(reader));
    else if (field === 5) start.partialState = reader.bool();
    else if (field === 6) start.key = reader.string();
    else if (field === 7) start.retryCount = reader.uint32();
    else if (field === 8) start.sinceLastEntryMs = reader.uint64();
    else if (field === 9) start.randomSeed = reader.bigUint64();
    else if (field === 10) start.scope = reader.string();
    else if (field === 11) start.limitKey = reader.string();
    else if (field === 12) start.idempotencyKey = reader.string();
    else if (field === 100) start.service = reader.string();
    else if (field === 101) start.handler = reader.string();
    else if (field === 102) start.attempt = reader.uint32();
    else if (field === 103) stepFailures.push(readOperationValue(reader));
    else if (field === 104) start.idempotencyKey = reader.string();
    else if (field === 109) start.keptKeys = readInheritedKeys(reader);
    else if (field === 110) start.firstAwakeable = reader.uint32();
    else if (field === 111) start.kept = readInheritedCommands(reader);
    else if (field === 112) start.failedEntries = reader.uint32();
    else if (field === 113) start.lostEntries = reader.uint32();
    else if (field === 115) start.journalId = reader.uint64();
    else if (field === 119) earlierIds.push(reader.string());
    else if (field === 105) start.recordedOn = reader.string();
    else if (field === 106) start.deployment = reader.string();
    else if (field === 107) start.fence = reader.uint64();
    else if (field === 108) start.stepDelays = [...(start.stepDelays ?? []), readOperationValue(reader)];
    else if (field === 121) start.acceptedBy = { promises: "", ...start.acceptedBy, input: reader.string() };
    else if (field === 122) start.acceptedBy = { input: "", ...start.acceptedBy, promises: reader.string() };
    else if (field === 124) start.passedEntries = reader.uint32();
    else if (field === 125) start.givenEntries = reader.uint32();
    else if (field === 130) start.tags = readNestedTags(reader);
    else if (field === REPLAY_CHECK_ENTRIES) checkEntries = reader.uint32();
    else if (field === STRICT_HANDLER) Object.assign(start, { isStrict: true, handler: reader.string() });
    else if (field === 114) start.newSeeds = [...(start.newSeeds ?? []), readNewSeed(reader)];
    else if (field === HIDDEN_HANDLER) trueHandler = reader.string();
    else if (field === OMITTING_HANDLER) [start.hasOmittedResults, trueHandler] = [true, reader.string()];
    else if (field === 141) start.awaitedBefore = readInnerAwaiting(reader, "Start");
    else if (field === 142) start.lookAhead = readReplayLookAhead(reader);
    else if (field === 160) start.suspendSleepMs = reader.uint32();
    else if (field === 170) start.testTime = reader.uint64();
    else if (field === 180) start.commitHistory = parseCommitHistoryRules(reader.string());
    else if (field === 150) start.trace = readAttemptTrace(reader);
    else readStartFlag(reader, start, START_FLAGS.get(field));
  }
  if (earlierIds.length > 0) start.earlierIds = earlierIds;
  start.invocationId = checkInvocationId(id, start.invocationId);
  if (trueHandler !== undefined) start.handler = trueHandler;
  if (start.knownEntries === 0) Object.assign(start, { isTrial: true, knownEntries: checkEntries });
  if (start.knownEntries === 0)
    throw new ProtocolError("value-invalid", "The Start message declares no journal entries");
  return start;
}

/** Reads a flag field, or skips the field if it is not a flag. */
function readStartFlag(
  reader: ProtobufReader,
  start: Mutable<StartMessage>,
  flag: StartFlag | undefined,
): void {
  if (flag === undefined) reader.skip();
  else if (reader.bool()) start[flag] = true;
}

/** Checks that the raw id and the string id match, and returns the string. An omitted string is restored from the raw id. */
function checkInvocationId(raw: Uint8Array, text: string): string {
  if (raw.length !== RAW_INVOCATION_ID_BYTES) {
    throw new ProtocolError(
      "value-invalid",
      `The invocation id in the Start message has ${raw.length} bytes, expected 24`,
    );
  }
  if (text === "") return formatInvocationId(raw);
  const parsed = parseInvocationId(text);
  if (parsed === undefined || !isSameBytes(parsed, raw))
    throw new ProtocolError(
      "value-invalid",
      "The binary and text invocation ids in the Start message differ",
    );
  return text;
}

function writeAwaiting(writer: ProtobufWriter, awaiting: AwaitedIds): void {
  writer.packedUint32(1, awaiting.completions);
  writer.packedUint32(2, awaiting.signals);
  if (awaiting.namedSignals.length === 0) return;
  const consumed: number[] = [];
  for (const [name, count] of awaiting.namedSignals) {
    writer.presentString(3, name);
    consumed.push(count);
  }
  writer.packedUint32(100, consumed);
}

function writeInnerAwaiting(writer: ProtobufWriter, field: number, awaiting: AwaitedIds): void {
  const mark = writer.begin(field);
  writeAwaiting(writer, awaiting);
  writer.end(mark);
}

function readInnerAwaiting(reader: ProtobufReader, what: string): AwaitedIds {
  const outer = reader.enter();
  const awaiting = readAwaiting(reader, what);
  reader.leave(outer);
  return awaiting;
}

function readAwaiting(reader: ProtobufReader, what: string): Omit<SuspensionMessage, "type"> {
  let isProvisional = false;
  let isBlocked = false;
  const completions: number[] = [];
  const signals: number[] = [];
  const names: string[] = [];
  const consumed: number[] = [];
  for (let field = reader.next(); field !== 0; field = reader.next()) {
    if (field === 1) reader.uint32List(completions);
    else if (field === 2) reader.uint32List(signals);
    else if (field === 3) names.push(reader.string());
    else if (field === 100) reader.uint32List(consumed);
    else if (field === IS_PROVISIONAL && what === "Suspension") isProvisional = reader.bool();
    else if (field === IS_BLOCKED && what === "Suspension") isBlocked = reader.bool();
    else reader.skip();
  }
  if (completions.length + signals.length + names.length === 0) {
    throw new ProtocolError(
      "field-missing",
      `The ${what} message lists no completions or signals to wait for`,
    );
  }
  const namedSignals = names.map((name, index) => [name, consumed[index] ?? 0] as const);
  const flags = { ...(isProvisional ? { isProvisional } : {}), ...(isBlocked ? { isBlocked } : {}) };
  return { completions, signals, namedSignals, ...flags };
}

function writeError(writer: ProtobufWriter, error: ErrorMessage): void {
  writer.uint32(1, error.code);
  writer.string(2, error.message);
  writer.string(3, error.stacktrace);
  if (error.relatedCommandIndex !== undefined) writer.presentUint32(4, error.relatedCommandIndex);
  if (error.relatedCommandName !== undefined) writer.presentString(5, error.relatedCommandName);
  if (error.relatedCommandType !== undefined) writer.presentUint32(6, error.relatedCommandType);
  if (error.nextRetryDelayMs !== undefined) writer.presentUint64(8, error.nextRetryDelayMs);
  writer.uint32(9, error.behavior);
  if (error.sawCancel === true) writer.bool(101, true);
  for (const event of error.invalidEvents ?? []) writeNested(writer, 102, INVALID_EVENT, event);
  if (error.commitQuestion !== undefined) writer.string(103, JSON.stringify(error.commitQuestion));
  if (error.details !== undefined) writer.presentString(104, error.details);
  if (error.awaiting !== undefined) writeInnerAwaiting(writer, 100, error.awaiting);
}

function readError(reader: ProtobufReader): ErrorMessage {
  const invalidEvents: BatchEventIssue[] = [];
  const error: Mutable<ErrorMessage> = {
    type: MessageType.Error,
    code: 0,
    message: "",
    stacktrace: "",
    behavior: ErrorBehavior.Retry,
  };
  for (let field = reader.next(); field !== 0; field = reader.next()) {
    if (field === 1) error.code = reader.uint32();
    else if (field === 2) error.message = reader.string();
    else if (field === 3) error.stacktrace = reader.string();
    else if (field === 4) error.relatedCommandIndex = reader.uint32();
    else if (field === 5) error.relatedCommandName = reader.string();
    else if (field === 6) error.relatedCommandType = reader.uint32();
    else if (field === 8) error.nextRetryDelayMs = reader.uint64();
    else if (field === 9) error.behavior = toErrorBehavior(reader.uint32());
    else if (field === 100) error.awaiting = readInnerAwaiting(reader, "Error");
    else if (field === 102) invalidEvents.push(readNested(reader, INVALID_EVENT));
    else if (field === 103) error.commitQuestion = parseCommitQuestion(reader.string());
    else if (field === 104) error.details = reader.string();
    else if (field !== 101) reader.skip();
    else if (reader.bool()) error.sawCancel = true;
  }
  if (invalidEvents.length > 0) error.invalidEvents = invalidEvents;
  return error;
}

function toErrorBehavior(value: number): ErrorBehavior {
  if (value === ErrorBehavior.Retry || value === ErrorBehavior.Pause || value === ErrorBehavior.Fail)
    return value;
  throw new ProtocolError("value-invalid", `The Error message has an unknown behavior: ${value}`);
}

/** Writes a step's proposed result. Unlike in other messages, the value is encoded as raw bytes instead of a sub-message. */
function writeProposal(writer: ProtobufWriter, proposal: ProposeRunCompletionMessage): void {
  writer.uint32(1, proposal.completionId);
  if (proposal.result.kind === "value") writer.presentBytes(14, proposal.result.value);
  else if (proposal.result.kind === "failure") writeProtoFailure(writer, 15, proposal.result.failure);
}

function readProposal(reader: ProtobufReader): ProposeRunCompletionMessage {
  const proposal: Mutable<ProposeRunCompletionMessage> = {
    type: MessageType.ProposeRunCompletion,
    completionId: 0,
    result: VOID_RESULT,
  };
  for (let field = reader.next(); field !== 0; field = reader.next()) {
    if (field === 1) proposal.completionId = reader.uint32();
    else if (field === 14) proposal.result = { kind: "value", value: reader.bytes() };
    else if (field === 15) proposal.result = { kind: "failure", failure: readProtoFailure(reader) };
    else reader.skip();
  }
  requireCompletionId(proposal.completionId, "ProposeRunCompletion");
  return proposal;
}

function readSuspendRequest(reader: ProtobufReader): SuspendRequestMessage {
  let drains = false;
  let early: SuspendRequestMessage["early"];
  for (let field = reader.next(); field !== 0; field = reader.next()) {
    if (field === 1) drains = reader.bool();
    else if (field === 2) early = EARLY_SUSPENSIONS[reader.uint32()];
    else reader.skip();
  }
  return {
    type: MessageType.SuspendRequest,
    ...(drains ? { drains } : {}),
    ...(early === undefined ? {} : { early }),
  };
}

function writeRunAck(writer: ProtobufWriter, { completionId, links }: RunAckMessage): void {
  writer.uint32(1, completionId);
  if (links !== undefined) for (const link of links) writer.string(180, link);
}

function readRunAck(reader: ProtobufReader): RunAckMessage {
  let completionId = 0;
  let links: string[] | undefined;
  for (let field = reader.next(); field !== 0; field = reader.next()) {
    if (field === 1) completionId = reader.uint32();
    else if (field === 180) (links ??= []).push(reader.string());
    else reader.skip();
  }
  requireCompletionId(completionId, "RunAck");
  const ack = { type: MessageType.RunAck, completionId };
  return links === undefined ? ack : { ...ack, links };
}

function readRunAttemptFailed(reader: ProtobufReader): RunAttemptFailedMessage {
  const failed: Mutable<RunAttemptFailedMessage> = {
    type: MessageType.RunAttemptFailed,
    completionId: 0,
    failure: { code: 0, message: "" },
    failures: 0,
    nextDelayMs: 0,
  };
  for (let field = reader.next(); field !== 0; field = reader.next()) {
    if (field === 1) failed.completionId = reader.uint32();
    else if (field === 2) failed.failure = readProtoFailure(reader);
    else if (field === 3) failed.failures = reader.uint32();
    else if (field === 4) failed.nextDelayMs = reader.uint64();
    else reader.skip();
  }
  requireCompletionId(failed.completionId, "RunAttemptFailed");
  return failed;
}

/** Field 1 is repeated for each tag, and holds its name and value. */
function readTags(reader: ProtobufReader): Tags {
  const tags: Array<readonly [string, string]> = [];
  for (let field = reader.next(); field !== 0; field = reader.next()) {
    if (field === 1) tags.push(readProtoKeyValue(reader));
    else reader.skip();
  }
  return Object.fromEntries(tags);
}

function readNestedTags(reader: ProtobufReader): Tags {
  const outer = reader.enter();
  const tags = readTags(reader);
  reader.leave(outer);
  return tags;
}

// Encodes `InheritedStepKeys` in a Start message. Bases (field 1) and step keys (field 2) both consist of a string and a number. Step
// keys have a second string. Field 3 contains the keys with an unknown outcome.

function writeInheritedKeys(
  writer: ProtobufWriter,
  field: number,
  { bases, steps, unknown = [] }: InheritedStepKeys,
): void {
  const mark = writer.begin(field);
  for (const [base, last] of bases) writeItem(writer, 1, [base, last, ""]);
  for (const step of steps) writeItem(writer, 2, step);
  for (const key of unknown) writer.presentString(3, key);
  writer.end(mark);
}

type Item = InheritedStepKeys["steps"][number];

function writeItem(writer: ProtobufWriter, field: number, [text, number, key]: Item): void {
  const mark = writer.begin(field);
  writer.string(1, text);
  writer.uint32(2, number);
  writer.string(3, key);
  writer.end(mark);
}

function readInheritedKeys(reader: ProtobufReader): InheritedStepKeys {
  const bases: Item[] = [];
  const steps: Item[] = [];
  const unknown: string[] = [];
  const outer = reader.enter();
  for (let field = reader.next(); field !== 0; field = reader.next()) {
    if (field === 1) bases.push(readItem(reader));
    else if (field === 2) steps.push(readItem(reader));
    else if (field === 3) unknown.push(reader.string());
    else reader.skip();
  }
  reader.leave(outer);
  return { bases: bases.map(([base, last]) => [base, last]), steps, ...(unknown.length > 0 && { unknown }) };
}

/** Reads the kept commands of a Start message, which are sent in their stored form, as JSON. */
function readInheritedCommands(reader: ProtobufReader): readonly InheritedCommand[] {
  const text = reader.string();
  try {
    const kept = JSON.parse(text) as readonly InheritedCommand[];
    if (kept.every(({ identity }) => typeof identity === "string")) return kept;
  } catch {
    // Reported below.
  }
  throw new ProtocolError("value-invalid", "The kept commands of the Start message cannot be read");
}

function readItem(reader: ProtobufReader): Item {
  const item: [string, number, string] = ["", 0, ""];
  const outer = reader.enter();
  for (let field = reader.next(); field !== 0; field = reader.next()) {
    if (field === 1) item[0] = reader.string();
    else if (field === 2) item[1] = reader.uint32();
    else if (field === 3) item[2] = reader.string();
    else reader.skip();
  }
  reader.leave(outer);
  return item;
}

const RESULT_FIELDS = { void: 2, value: 3, failure: 4 };
const EVENT_LOOKUP: Layout<Required<LookAheadEventWait>> = [
  ["event", "text"],
  ["key", "text"],
  ["scope", "text"],
  ["after", "number"],
  ["lookBackMs", "number"],
  ["received", "bytes"],
];
const LIST_TAIL: Layout<ListTail> = [
  ["name", "text"],
  ["length", "number"],
  ["items", "items"],
];

function writeReplayLookAhead(
  writer: ProtobufWriter,
  field: number,
  { now, promises, sleeps, events, lists }: LookAheadRequest,
): void {
  const outer = writer.begin(field);
  writer.uint64(1, now);
  writer.bool(2, promises !== undefined);
  for (const [name, result] of promises ?? []) {
    const inner = writer.begin(3);
    writer.string(1, name);
    writeProtoResult(writer, RESULT_FIELDS, result);
    writer.end(inner);
  }
  for (const sleep of sleeps ?? []) writeOperationValue(writer, 4, sleep);
  writer.bool(5, events !== undefined);
  for (const event of events ?? [])
    writeNested(writer, 6, EVENT_LOOKUP, { ...event, received: event.received ?? EMPTY_BYTES });
  writer.bool(7, lists !== undefined);
  for (const list of lists ?? []) writeNested(writer, 8, LIST_TAIL, list);
  writer.end(outer);
}

function readReplayLookAhead(reader: ProtobufReader): LookAheadRequest {
  let now = 0;
  let hasPromises = false;
  const promises: Array<readonly [string, Result]> = [];
  const sleeps: Array<readonly [number, number]> = [];
  let [hasEvents, hasLists] = [false, false];
  const events: LookAheadEventWait[] = [];
  const lists: ListTail[] = [];
  const outer = reader.enter();
  for (let field = reader.next(); field !== 0; field = reader.next()) {
    if (field === 1) now = reader.uint64();
    else if (field === 2) hasPromises = reader.bool();
    else if (field === 3) promises.push(readPromise(reader));
    else if (field === 4) sleeps.push(readOperationValue(reader));
    else if (field === 5) hasEvents = reader.bool();
    else if (field === 6) events.push(readEvent(reader));
    else if (field === 7) hasLists = reader.bool();
    else if (field === 8) lists.push(readNested(reader, LIST_TAIL));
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

function readEvent(reader: ProtobufReader): LookAheadEventWait {
  const { received, ...query } = readNested(reader, EVENT_LOOKUP);
  return received.length === 0 ? query : { ...query, received };
}

function readPromise(reader: ProtobufReader): readonly [string, Result] {
  let name = "";
  let result = VOID_RESULT;
  const outer = reader.enter();
  for (let field = reader.next(); field !== 0; field = reader.next()) {
    if (field === 1) name = reader.string();
    else if (field <= RESULT_FIELDS.failure) result = readProtoResult(reader, RESULT_FIELDS, field) ?? result;
    else reader.skip();
  }
  reader.leave(outer);
  return [name, result];
}
