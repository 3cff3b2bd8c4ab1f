/**
 * Encodes invocation rows. Each format adds to the previous one:
 * - 1: the original format
 * - 2: the number of failures since the last command
 * - 3: the Restate protocol version
 * - 4: the scope, the limit key, and whether the invocation holds a slot
 * - 5: the periods without an attempt (`breaks`)
 * - 6: `inherited`
 * - 7: `extras`, as one JSON object
 * - 8: the acceptance number, followed by the number and the added fields of one of the earlier formats
 *
 * An unknown format is rejected. Each row is written in the oldest format that can represent it, so that an older server can
 * read it.
 */

import type {
  IdlePeriod,
  RestartInheritance,
  CallOwnershipMode,
  Invocation,
  CallHistoryEvent,
  InvocationExtras,
  InvocationStatus,
  OpenCommand,
  Waiter,
} from "../rows.ts";
import { INVOCATION_EVENTS_MAX } from "../settings.ts";
import { BinaryReader, BinaryWriter, DecodeError } from "./binary.ts";
import { joinByteParts, toByteParts, bytePartsLength, type ByteParts } from "./byte-parts.ts";
import { readOptionalBinaryResult, writeOptionalBinaryResult } from "./result-codec.ts";
import {
  decodeFlowControl,
  readCallSource,
  readBinaryTarget,
  readBinaryEnum,
  writeBinaryFlowControl,
  writeCallSource,
  writeBinaryTarget,
  writeEnumIndex,
} from "./target-codec.ts";
import { readRowVersion, readCountedArray } from "./versioned-row-codec.ts";

const NUMBERED_VERSION = 8;
/** The number of open operations that `encodeInvocationLazily` encodes in one step. */
const OPERATIONS_PER_STEP = 1_000;

/** Array indexes are stored on disk, so only append to these lists. */
const STATUSES: readonly InvocationStatus[] = [
  "scheduled",
  "queued",
  "running",
  "backing-off",
  "suspended",
  "paused",
  "completed",
  "ready",
];
const OPEN_KINDS: ReadonlyArray<OpenCommand["kind"] | CallOwnershipMode | "deadline"> = [
  "run",
  "sleep",
  "call",
  "promise",
  "attach",
  "event",
  "remote",
  "end-calls",
  "owned",
  "cleanup",
  "cancelled",
  // A prefix. The key of the timer and the actual kind follow it.
  "deadline",
];
const WAITER_KINDS: ReadonlyArray<Waiter["kind"]> = ["call", "attach"];
const EVENT_KINDS: ReadonlyArray<CallHistoryEvent["kind"]> = [
  "attempt-failed",
  "paused",
  "resumed",
  "suspended",
  "cancel-requested",
  "restarted",
];

const BREAK_KINDS: ReadonlyArray<IdlePeriod["why"]> = ["suspended", "ready", "backing-off", "paused"];

const writer = BinaryWriter.referencing();

function requiredVersion(row: Invocation): number {
  const { target, failuresSinceCommand, restateVersion, breaks, inherited } = row;
  if (row.extras !== undefined) return 7;
  if (inherited !== undefined) return 6;
  if (breaks.length > 0) return 5;
  if (target.scope !== undefined) return 4;
  if (restateVersion > 0) return 3;
  return failuresSinceCommand > 0 ? 2 : 1;
}

export function encodeInvocation(row: Invocation): Uint8Array {
  return joinByteParts(encodeInvocationParts(row));
}

/** Like `encodeInvocation`, but does not copy a large result. */
export function encodeInvocationParts(row: Invocation): ByteParts {
  writeBeforeOperations(row);
  for (const [completionId, operation] of row.open) writeOperation(completionId, operation);
  writeAfterOperations(row);
  return writer.takeParts();
}

/**
 * Encodes the row as it is now, but leaves its open operations to the returned iterator. The row may change in the meantime.
 * Each step yields the number of bytes that it has encoded.
 */
export function encodeInvocationLazily(row: Invocation): Generator<number, ByteParts, void> {
  writeBeforeOperations(row);
  const before = writer.takeParts();
  writeAfterOperations(row);
  return withOperations(before, [...row.open.keys()], [...row.open.values()], writer.takeParts());
}

function* withOperations(
  before: ByteParts,
  completionIds: readonly number[],
  operations: readonly OpenCommand[],
  after: ByteParts,
): Generator<number, ByteParts, void> {
  yield bytePartsLength(before) + bytePartsLength(after);
  const parts = [...toByteParts(before)];
  for (let from = 0; from < operations.length; from += OPERATIONS_PER_STEP) {
    writer.clear();
    operations
      .slice(from, from + OPERATIONS_PER_STEP)
      .forEach((operation, index) => writeOperation(completionIds[from + index] as number, operation));
    const encoded = writer.takeParts();
    parts.push(...toByteParts(encoded));
    yield bytePartsLength(encoded);
  }
  return [...parts, ...toByteParts(after)];
}

/** Starts a row, discarding any partial output of a failed write. */
function writeBeforeOperations(row: Invocation): void {
  writer.clear();
  writer.byte(row.acceptanceNumber > 0 ? NUMBERED_VERSION : requiredVersion(row));
  writer.string(row.id);
  writeBinaryTarget(writer, row.target);
  writeCallSource(writer, row.source);
  writer.optionalString(row.idempotencyKey);
  writer.uint(row.inputHash);
  writer.optionalString(row.seedId === row.id ? undefined : row.seedId);
  writer.uint(row.createdAt);
  writer.uint(row.modifiedAt);
  writeEnumIndex(writer, STATUSES, row.status);
  writer.uint(row.scheduledAt);
  writer.uint(row.startedAt);
  writer.uint(row.completedAt);
  writer.optionalString(row.deployment);
  writer.uint(row.attempt);
  writer.uint(row.retryCount);
  writer.uint(row.nextRetryAt);
  writer.string(row.timer);
  writer.uint(row.inboxSeq);
  writeAwaiting(row.awaiting);
  writer.bool(row.lastFailure !== undefined);
  if (row.lastFailure !== undefined) writeEvent(row.lastFailure);
  writer.uint(row.events.length);
  for (const event of row.events) writeEvent(event);
  writer.uint(row.open.size);
}

function writeAfterOperations(row: Invocation): void {
  const version = requiredVersion(row);
  writer.uint(row.waiters.length);
  for (const waiter of row.waiters) {
    writer.string(waiter.id);
    writer.uint(waiter.completionId);
    writeEnumIndex(writer, WAITER_KINDS, waiter.kind);
  }
  writeNumbers([...row.settledSignals]);
  writer.uint(row.namedSignals.size);
  for (const [name, count] of row.namedSignals) {
    writer.string(name);
    writer.uint(count);
  }
  writer.uint(row.cancelledInAttempt);
  writeOptionalBinaryResult(writer, row.output);
  writeOptionalBinaryResult(writer, row.result);
  writer.uint(row.nextRemovalAt);
  writer.uint(row.keptUntil);
  writer.string(row.recordedOn);
  writer.uint(row.lostAttempts);
  writer.uint(row.journalLength);
  writer.uint(row.commandCount);
  writer.uint(row.journalBytes);
  writer.uint(row.lastEntryAt);
  writeNumbers(row.chunks);
  if (row.acceptanceNumber > 0) {
    writer.uint(row.acceptanceNumber);
    writer.byte(version);
  }
  if (version >= 2) writer.uint(row.failuresSinceCommand);
  if (version >= 3) writer.uint(row.restateVersion);
  if (version < 4) return;
  writeBinaryFlowControl(writer, row.target);
  writer.bool(row.hasSlot);
  if (version >= 5) writeBreaks(row.breaks);
  if (version >= 6) writer.json(row.inherited ?? null);
  if (version >= 7) writer.json(row.extras);
}

/** Writes each timestamp as a delta from the previous one, which takes two or three bytes. */
function writeBreaks(breaks: Invocation["breaks"]): void {
  writer.uint(breaks.length);
  let last = 0;
  for (const { why, from, to } of breaks) {
    writeEnumIndex(writer, BREAK_KINDS, why);
    writer.uint(from - last);
    writer.uint(to === 0 ? 0 : to - from + 1);
    last = to === 0 ? from : to;
  }
}

function readBreaks(reader: BinaryReader): IdlePeriod[] {
  let last = 0;
  return readCountedArray(reader, (r) => {
    const why = readBinaryEnum(r, BREAK_KINDS);
    const from = last + r.uint();
    const length = r.uint();
    const to = length === 0 ? 0 : from + length - 1;
    last = to === 0 ? from : to;
    return { why, from, to };
  });
}

function writeAwaiting(awaiting: Invocation["awaiting"]): void {
  writer.bool(awaiting !== undefined);
  if (awaiting === undefined) return;
  writeNumbers(awaiting.completions);
  writeNumbers(awaiting.signals);
  writer.uint(awaiting.namedSignals.length);
  for (const [name, consumed] of awaiting.namedSignals) {
    writer.string(name);
    writer.uint(consumed);
  }
}

function writeEvent(event: CallHistoryEvent): void {
  writeEnumIndex(writer, EVENT_KINDS, event.kind);
  writer.uint(event.at);
  writer.uint(event.afterEntry);
  writer.string(event.code);
  writer.string(event.message);
  writer.string(event.stacktrace);
  writer.uint(event.relatedCommandIndex + 1);
  writer.string(event.relatedCommandName);
  writer.uint(event.count);
}

function writeOperation(completionId: number, operation: OpenCommand): void {
  writer.uint(completionId);
  if (operation.deadline !== undefined) {
    writeEnumIndex(writer, OPEN_KINDS, "deadline");
    writer.string(operation.deadline);
  }
  writeEnumIndex(writer, OPEN_KINDS, operation.mode ?? operation.kind);
  writer.string(operation.detail);
  writer.uint(operation.since);
  writer.string(operation.timer);
  writer.uint(operation.failures);
  writer.string(operation.lastFailure);
  writer.uint(operation.nextTryAt);
}

function writeNumbers(numbers: readonly number[]): void {
  writer.uint(numbers.length);
  for (const number of numbers) writer.uint(number);
}

function readNumbers(reader: BinaryReader): number[] {
  return readCountedArray(reader, (r) => r.uint());
}

export function decodeInvocation(value: Uint8Array): Invocation {
  const reader = new BinaryReader(value);
  const outer = readRowVersion(reader, NUMBERED_VERSION, "An invocation");
  const id = reader.string();
  const row: Invocation = {
    id,
    target: readBinaryTarget(reader),
    source: readCallSource(reader),
    idempotencyKey: reader.optionalString(),
    inputHash: reader.uint(),
    seedId: reader.optionalString() ?? id,
    inherited: undefined,
    extras: undefined,
    createdAt: reader.uint(),
    modifiedAt: reader.uint(),
    status: readBinaryEnum(reader, STATUSES),
    scheduledAt: reader.uint(),
    startedAt: reader.uint(),
    completedAt: reader.uint(),
    deployment: reader.optionalString(),
    attempt: reader.uint(),
    retryCount: reader.uint(),
    nextRetryAt: reader.uint(),
    timer: reader.string(),
    hasSlot: false,
    inboxSeq: reader.uint(),
    awaiting: readAwaiting(reader),
    lastFailure: reader.bool() ? readEvent(reader) : undefined,
    events: readCountedArray(reader, readEvent).slice(-INVOCATION_EVENTS_MAX),
    open: new Map(readCountedArray(reader, readOpen)),
    waiters: readCountedArray(reader, readWaiter),
    settledSignals: new Set(readNumbers(reader)),
    namedSignals: new Map(readCountedArray(reader, (r) => [r.string(), r.uint()] as const)),
    cancelledInAttempt: reader.uint(),
    output: readOptionalBinaryResult(reader),
    result: readOptionalBinaryResult(reader),
    breaks: [],
    nextRemovalAt: reader.uint(),
    keptUntil: reader.uint(),
    recordedOn: reader.string(),
    lostAttempts: reader.uint(),
    journalLength: reader.uint(),
    commandCount: reader.uint(),
    journalBytes: reader.uint(),
    lastEntryAt: reader.uint(),
    tail: [],
    storing: 0,
    chunks: readNumbers(reader),
    acceptanceNumber: outer === NUMBERED_VERSION ? reader.uint() : 0,
    failuresSinceCommand: 0,
    restateVersion: 0,
  };
  const version = outer === NUMBERED_VERSION ? readRowVersion(reader, outer - 1, "An invocation") : outer;
  if (version >= 2) row.failuresSinceCommand = reader.uint();
  if (version >= 3) row.restateVersion = reader.uint();
  if (version < 4) return row;
  // A copy of the row would have another shape in V8, which slows down all code that reads rows.
  Object.assign(row, { target: { ...row.target, ...decodeFlowControl(reader) }, hasSlot: reader.bool() });
  if (version < 5) return row;
  const breaks = readBreaks(reader);
  const inherited = version < 6 ? undefined : ((reader.json() as RestartInheritance | null) ?? undefined);
  const extras = version < 7 ? undefined : (reader.json() as InvocationExtras);
  return Object.assign(row, { breaks, inherited, extras });
}

function readAwaiting(reader: BinaryReader): Invocation["awaiting"] {
  if (!reader.bool()) return undefined;
  return {
    completions: readNumbers(reader),
    signals: readNumbers(reader),
    namedSignals: readCountedArray(reader, (r) => [r.string(), r.uint()] as const),
  };
}

function readEvent(reader: BinaryReader): CallHistoryEvent {
  return {
    kind: readBinaryEnum(reader, EVENT_KINDS),
    at: reader.uint(),
    afterEntry: reader.uint(),
    code: reader.string(),
    message: reader.string(),
    stacktrace: reader.string(),
    relatedCommandIndex: reader.uint() - 1,
    relatedCommandName: reader.string(),
    count: reader.uint(),
  };
}

function readOpen(reader: BinaryReader): readonly [number, OpenCommand] {
  const completionId = reader.uint();
  const first = readBinaryEnum(reader, OPEN_KINDS);
  const deadline = first === "deadline" ? reader.string() : undefined;
  const word = deadline === undefined ? first : readBinaryEnum(reader, OPEN_KINDS);
  if (word === "deadline") throw new DecodeError("An operation has two deadlines");
  const isMode = word === "owned" || word === "cleanup" || word === "cancelled";
  return [
    completionId,
    {
      kind: isMode ? "call" : word,
      detail: reader.string(),
      since: reader.uint(),
      timer: reader.string(),
      failures: reader.uint(),
      lastFailure: reader.string(),
      nextTryAt: reader.uint(),
      ...(isMode && { mode: word }),
      ...(deadline !== undefined && { deadline }),
    },
  ];
}

function readWaiter(reader: BinaryReader): Waiter {
  return { id: reader.string(), completionId: reader.uint(), kind: readBinaryEnum(reader, WAITER_KINDS) };
}
