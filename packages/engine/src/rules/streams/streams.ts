/**
 * Appends to streams, and decides which output of a step counts.
 *
 * Invariant: an execution is open only while the attempt that wrote its items is running. Every open execution gets exactly
 * one closing entry, in the record that stores the step's result, reports its failure or ends its attempt.
 */
import {
  scopeLimitKeyProblem,
  STREAM_BYTES_MAX,
  STREAM_ITEM_BYTES_MAX,
  STREAM_RETENTION_MS_MIN,
  streamNameProblem,
  type Result,
  type StreamOutcome,
  type StreamWrite,
} from "@holdfast/protocol";

import { must } from "../../assert.ts";
import type { Invocation } from "../../rows.ts";
import { defaultApplySettings, STREAM_WRITERS_MAX, STREAMS_PER_INVOCATION_MAX } from "../../settings.ts";
import type { StepOutputEnd, StreamPageEntry, StreamRow, WrittenStreamRef } from "../../stream-list-rows.ts";
import { oldestOffset, isStreamKey, streamKey } from "../../tables/stream-list-tables.ts";
import { timerDueAt } from "../../tables/tables.ts";
import type { ApplyContext, Rejection } from "../core/apply-context.ts";
import { wasTerminated } from "../core/endings.ts";
import { clearRowTimer, clearTimer, setTimer } from "../core/timers.ts";
import { spendWorkBudget } from "../core/work-budget.ts";
import { rejectFullOutbox, sendToPartition } from "../partitions/partition-outbox.ts";
import {
  forwardStreamClose,
  forwardStreamWrite,
  remoteOwnerOfStream,
  findStreamRef,
  addStreamRef,
} from "./cross-partition-streams.ts";
import { discardStreamPages } from "./state-lists.ts";

const NO_BYTES = new Uint8Array(0);
/** A page covers at most this fraction of the retention period, which bounds how much longer an entry is kept. */
const PAGE_SPAN = 1 / 4;

/** Returns the reason why an invocation cannot make a write, if any. */
export function checkStreamWrite(
  { tables }: ApplyContext,
  row: Invocation,
  write: StreamWrite,
): Rejection | undefined {
  if (write.items.some(({ length }) => length > STREAM_ITEM_BYTES_MAX))
    return { code: "message-too-large", message: `A stream item exceeds ${STREAM_ITEM_BYTES_MAX} bytes` };
  const key = cachedStreamKey(row, write);
  const owner = remoteOwnerOfStream(tables, key);
  if (owner !== undefined) {
    const rejection = rejectFullOutbox(tables, owner);
    if (rejection !== undefined || findStreamRef(row, key) !== undefined) return rejection;
  }
  const writers = owner === undefined ? tables.sequences.streams.get(key)?.writers : undefined;
  if (writers?.has(row.id) === true) return undefined;
  const { key: name, scope } = write;
  const problem = streamNameProblem(name) ?? (scope === "" ? undefined : scopeLimitKeyProblem({ scope }));
  if (problem !== undefined) return { code: "protocol-violation", message: problem };
  if ((row.extras?.streams?.length ?? 0) >= STREAMS_PER_INVOCATION_MAX) {
    const message = `An invocation can write to at most ${STREAMS_PER_INVOCATION_MAX} streams. Write to the others from separate invocations`;
    return { code: "limit-exceeded", message };
  }
  if ((writers?.size ?? 0) < STREAM_WRITERS_MAX) return undefined;
  const message = `The stream "${name}" has reached its limit of ${STREAM_WRITERS_MAX} in-flight writers`;
  return { code: "overloaded", message };
}

/** Appends the items of a write that `checkStreamWrite` has accepted. `step` is the completion id of the writing step, or 0. */
export function writeStreamItems(
  context: ApplyContext,
  row: Invocation,
  write: StreamWrite,
  step: number,
): void {
  if (write.items.length === 0) return;
  const key = cachedStreamKey(row, write);
  if (forwardStreamWrite(context, row, key, write, step)) return;
  const written = appendStreamItems(context, key, row.id, write, step);
  if (written !== undefined) addStreamRef(row, written);
}

/** Appends to a stream of this partition. Returns the position of the items if they are the writer's first. */
export function appendStreamItems(
  context: ApplyContext,
  key: string,
  writer: string,
  write: Omit<StreamWrite, "key" | "scope">,
  step: number,
): WrittenStreamRef | undefined {
  const stream = editStream(context, key);
  let executions = stream.writers.get(writer);
  let written: WrittenStreamRef | undefined;
  if (executions === undefined) {
    stream.writers.set(writer, (executions = new Map<number, number>()));
    written = { key, createdAt: stream.createdAt, offset: stream.next };
  }
  if (step !== 0 && !executions.has(step)) executions.set(step, stream.next + 1);
  setLimits(context, stream, write);
  if (write.keepFailed === false) delete stream.keepFailed;
  else if (write.keepFailed === true && context.tables.hasBehavior("streamsKeepFailedItems"))
    stream.keepFailed = true;
  const tag = executions.get(step) ?? 0;
  for (const value of write.items) append(context, stream, { kind: "item", writer, tag, value });
  finishAppending(context, key, stream);
  return written;
}

/** Closes the current execution of a step in all streams that it has written to. Without `step`, closes those of all steps. */
export function closeStepOutput(
  context: ApplyContext,
  row: Readonly<Invocation>,
  kind: StepOutputEnd,
  step?: number,
): void {
  if (row.extras?.streams === undefined) return;
  for (const written of row.extras.streams)
    if (!forwardStreamClose(context, row.id, written, kind, step))
      closePartitionStepStream(context, written.key, row.id, kind, step);
}

/** Like `closeStepOutput`, for one stream of this partition. */
export function closePartitionStepStream(
  context: ApplyContext,
  key: string,
  writer: string,
  kind: StepOutputEnd,
  step?: number,
): void {
  const { streams } = context.tables.sequences;
  const open = must(streams.get(key)?.writers.get(writer), `writer of ${key}`);
  if (step === undefined ? open.size === 0 : !open.has(step)) return;
  const stream = streams.edit(key);
  const executions = must(stream.writers.get(writer), `writer of ${key}`);
  const closing = kind === "withdrawn" && stream.keepFailed === true ? "execution-failed" : kind;
  for (const each of step === undefined ? [...executions.keys()] : [step]) {
    const tag = must(executions.get(each), "execution");
    executions.delete(each);
    if (closing === "withdrawn") stream.withdrawn.set(tag, stream.next);
    append(context, stream, { kind: closing, writer, tag, value: NO_BYTES });
  }
  finishAppending(context, key, stream);
}

/** Appends the outcome of an invocation to the streams that it has written to. */
export function endStreams(context: ApplyContext, row: Readonly<Invocation>, result: Result): void {
  if (row.extras?.streams === undefined) return;
  closeStepOutput(context, row, "withdrawn");
  const outcome = streamOutcome(row, result);
  for (const { key } of row.extras.streams) {
    const to = remoteOwnerOfStream(context.tables, key);
    if (to === undefined) endLocalStream(context, key, row.id, outcome);
    else sendToPartition(context, to, { kind: "stream-end", key, writer: row.id, outcome });
  }
}

/** Like `endStreams`, for one stream of this partition. */
export function endLocalStream(
  context: ApplyContext,
  key: string,
  writer: string,
  kind: StreamOutcome,
): void {
  const stream = context.tables.sequences.streams.edit(key);
  stream.writers.delete(writer);
  append(context, stream, { kind, writer, tag: 0, value: NO_BYTES });
  finishAppending(context, key, stream);
}

export function streamOutcome(row: Readonly<Invocation>, result: Result): StreamOutcome {
  if (result.kind !== "failure") return "succeeded";
  return wasTerminated({ ...row, result }) ? "cancelled" : "failed";
}

/** Runs the timer of a stream. */
export function expireStream(context: ApplyContext, key: string): void {
  const { streams } = context.tables.sequences;
  const stream = streams.edit(key);
  stream.timer = "";
  trim(context, key, stream);
  if (stream.pages.length === 0 && stream.writers.size === 0) streams.delete(key);
}

/** Returns true if the disk budget may delete the stream. */
export function isStreamEvictable({ retentionMs, writers }: Readonly<StreamRow>): boolean {
  return retentionMs === 0 && writers.size === 0;
}

/** Returns true if the oldest page exceeds the current limits, but the stream's timer was set under higher ones. */
export function isStreamTrimOverdue(
  now: Pick<ApplyContext, "tables" | "at">,
  stream: Readonly<StreamRow>,
): boolean {
  return trimDue(now, stream) <= now.at && timerDueAt(stream.timer) > now.at;
}

/** Makes all entries unreadable. In-flight writers continue at the next offset. The caller has cleared the timer. */
export function deleteStreamEntries(context: ApplyContext, key: string): void {
  const { tables } = context;
  const { streams } = tables.sequences;
  const stream = streams.edit(key);
  discardStreamPages(context, stream);
  Object.assign(stream, { id: tables.takeNumber(), bytes: 0, pages: [], timer: "" });
  stream.withdrawn.clear();
  if (stream.writers.size > 0) return;
  if (stream.createdAt < context.at) streams.delete(key);
  // A successor that was created in this millisecond would reuse the positions of the deleted entries.
  else stream.timer = setTimer(context, context.at + 1, "stream", key);
}

/** Reuses the key of the invocation's newest stream if it matches, because hashing a new key costs more than an append. */
function cachedStreamKey(row: Readonly<Invocation>, { key: name, scope }: StreamWrite): string {
  const newest = row.extras?.streams?.at(-1)?.key;
  return newest !== undefined && isStreamKey(newest, name, scope) ? newest : streamKey({ name, scope });
}

function editStream({ tables, at }: ApplyContext, key: string): StreamRow {
  const { streams } = tables.sequences;
  if (streams.get(key) === undefined) {
    const sequence = { id: tables.takeNumber(), next: 0, bytes: 0, pages: [] };
    const limits = { retentionMs: 0, bytesMax: 0, timer: "" };
    streams.insert(key, { ...sequence, createdAt: at, ...limits, writers: new Map(), withdrawn: new Map() });
  }
  return streams.edit(key);
}

function setLimits(
  context: ApplyContext,
  stream: StreamRow,
  { retentionMs, bytesMax }: Pick<StreamWrite, "retentionMs" | "bytesMax">,
): void {
  if (bytesMax !== 0) stream.bytesMax = bytesMax;
  if (retentionMs === 0 || retentionMs === stream.retentionMs) return;
  stream.retentionMs = retentionMs;
  clearRowTimer(context, stream);
}

function streamRetention({ tables }: Pick<ApplyContext, "tables">, stream: StreamRow): number {
  const ms =
    stream.retentionMs || (tables.settings.streamRetentionMs ?? defaultApplySettings.streamRetentionMs);
  return Math.max(ms, STREAM_RETENTION_MS_MIN);
}

/** The newest page is exempt from the size limit, so that readers can receive the newest write. */
function isTooLarge({ tables }: Pick<ApplyContext, "tables">, stream: StreamRow): boolean {
  const bytesMax = stream.bytesMax || (tables.settings.streamBytesMax ?? defaultApplySettings.streamBytesMax);
  return stream.bytes > Math.min(bytesMax, STREAM_BYTES_MAX) && stream.pages.length > 1;
}

function append(context: ApplyContext, stream: StreamRow, entry: StreamPageEntry): void {
  context.tables.sequences.append(stream, entry, context.at, streamRetention(context, stream) * PAGE_SPAN);
}

function finishAppending(context: ApplyContext, key: string, stream: StreamRow): void {
  context.effects.push({ kind: "stream-written", key, createdAt: stream.createdAt, next: stream.next });
  const hasRoom = !isTooLarge(context, stream);
  if (hasRoom && stream.timer !== "") return;
  // Pages are removed by a timer, which fires after this record is durable. Readers that keep up have the entries by then.
  const isDueNow = stream.timer !== "" && timerDueAt(stream.timer) <= context.at;
  if (isDueNow) return;
  if (stream.timer !== "") clearTimer(context, stream.timer);
  setTrimTimer(context, key, stream);
}

/** Removes the pages that exceed the stream's limits, within the record's budget. */
function trim(context: ApplyContext, key: string, stream: StreamRow): void {
  while (trimDue(context, stream) <= context.at && spendWorkBudget(context))
    context.tables.sequences.removeOldestPage(stream);
  const first = oldestOffset(stream);
  for (const [execution, offset] of stream.withdrawn) {
    if (offset >= first) break;
    stream.withdrawn.delete(execution);
  }
  if (stream.pages.length > 0) setTrimTimer(context, key, stream);
}

/** Returns the time at which the oldest page must be removed. */
function trimDue(context: Pick<ApplyContext, "tables" | "at">, stream: StreamRow): number {
  const oldest = stream.pages[0];
  if (oldest === undefined) return Number.POSITIVE_INFINITY;
  return isTooLarge(context, stream) ? context.at : oldest.lastAt + streamRetention(context, stream);
}

function setTrimTimer(context: ApplyContext, key: string, stream: StreamRow): void {
  stream.timer = setTimer(context, trimDue(context, stream), "stream", key);
}
