/**
 * Appends to streams, and decides which output of a step counts.
 *
 * Invariant: an execution is open only while the attempt that wrote its items is running. Every open execution gets exactly
 * one closing entry, in the record that stores the step's result, reports its failure or ends its attempt.
 */
import {
  flowProblem,
  STREAM_BYTES_MAX,
  STREAM_ITEM_BYTES_MAX,
  STREAM_RETENTION_MS_MIN,
  streamNameProblem,
  type Result,
  type StreamOutcome,
  type StreamWrite,
} from "@holdfast/protocol";

import { must } from "../assert.ts";
import { defaultFoldSettings, STREAM_WRITERS_MAX, STREAMS_PER_INVOCATION_MAX } from "../limits.ts";
import type { Invocation } from "../rows.ts";
import type { ExecutionEnd, SequenceEntry, StreamRow, WrittenStream } from "../sequence-rows.ts";
import { firstOffset, isStreamKey, streamKey } from "../tables/sequence-tables.ts";
import { timerDue } from "../tables/tables.ts";
import { endedByRequest } from "./ended-by-request.ts";
import { setExtras, type Fold, type Refusal } from "./fold.ts";
import { discardPages } from "./lists.ts";
import { refuseFullOutbox, sendMessage } from "./partition-outbox.ts";
import { forwardClose, forwardWrite, remoteOwnerOfStream, writtenStream } from "./remote-streams.ts";
import { spend } from "./slices.ts";
import { clearTimer, setTimer } from "./timers.ts";

const NO_BYTES = new Uint8Array(0);
/** A page covers at most this fraction of the retention period, which bounds how much longer an entry is kept. */
const PAGE_SPAN = 1 / 4;

/** Returns the reason why an invocation cannot make a write, if any. */
export function refuseWrite({ tables }: Fold, row: Invocation, write: StreamWrite): Refusal | undefined {
  if (write.items.some(({ length }) => length > STREAM_ITEM_BYTES_MAX))
    return { code: "message-too-large", message: `A stream item exceeds ${STREAM_ITEM_BYTES_MAX} bytes` };
  const key = keyOf(row, write);
  const owner = remoteOwnerOfStream(tables, key);
  if (owner !== undefined) {
    const refusal = refuseFullOutbox(tables, owner);
    if (refusal !== undefined || writtenStream(row, key) !== undefined) return refusal;
  }
  const writers = owner === undefined ? tables.sequences.streams.get(key)?.writers : undefined;
  if (writers?.has(row.id) === true) return undefined;
  const { key: name, scope } = write;
  const problem = streamNameProblem(name) ?? (scope === "" ? undefined : flowProblem({ scope }));
  if (problem !== undefined) return { code: "protocol-violation", message: problem };
  if ((row.extras?.streams?.length ?? 0) >= STREAMS_PER_INVOCATION_MAX) {
    const message = `An invocation can write to at most ${STREAMS_PER_INVOCATION_MAX} streams. Write to the others from separate invocations`;
    return { code: "limit-exceeded", message };
  }
  if ((writers?.size ?? 0) < STREAM_WRITERS_MAX) return undefined;
  const message = `The stream "${name}" has reached its limit of ${STREAM_WRITERS_MAX} in-flight writers`;
  return { code: "overloaded", message };
}

/** Appends the items of a write that `refuseWrite` has accepted. `step` is the completion id of the writing step, or 0. */
export function writeItems(fold: Fold, row: Invocation, write: StreamWrite, step: number): void {
  if (write.items.length === 0) return;
  const key = keyOf(row, write);
  if (forwardWrite(fold, row, key, write, step)) return;
  const written = appendItems(fold, key, row.id, write, step);
  if (written !== undefined) setExtras(row, { streams: [...(row.extras?.streams ?? []), written] });
}

/** Appends to a stream of this partition. Returns the position of the items if they are the writer's first. */
export function appendItems(
  fold: Fold,
  key: string,
  writer: string,
  write: Omit<StreamWrite, "key" | "scope">,
  step: number,
): WrittenStream | undefined {
  const stream = editStream(fold, key);
  let executions = stream.writers.get(writer);
  let written: WrittenStream | undefined;
  if (executions === undefined) {
    stream.writers.set(writer, (executions = new Map<number, number>()));
    written = { key, createdAt: stream.createdAt, offset: stream.next };
  }
  if (step !== 0 && !executions.has(step)) executions.set(step, stream.next + 1);
  setLimits(fold, stream, write);
  if (write.keepFailed === false) delete stream.keepFailed;
  else if (write.keepFailed === true && fold.tables.hasBehavior("streamsKeepFailedItems"))
    stream.keepFailed = true;
  const tag = executions.get(step) ?? 0;
  for (const value of write.items) append(fold, stream, { kind: "item", writer, tag, value });
  finishAppending(fold, key, stream);
  return written;
}

/** Closes the current execution of a step in all streams that it has written to. Without `step`, closes those of all steps. */
export function closeExecutions(
  fold: Fold,
  row: Readonly<Invocation>,
  kind: ExecutionEnd,
  step?: number,
): void {
  if (row.extras?.streams === undefined) return;
  for (const written of row.extras.streams)
    if (!forwardClose(fold, row.id, written, kind, step)) closeIn(fold, written.key, row.id, kind, step);
}

/** Like `closeExecutions`, for one stream of this partition. */
export function closeIn(fold: Fold, key: string, writer: string, kind: ExecutionEnd, step?: number): void {
  const { streams } = fold.tables.sequences;
  const open = must(streams.get(key)?.writers.get(writer), `writer of ${key}`);
  if (step === undefined ? open.size === 0 : !open.has(step)) return;
  const stream = streams.edit(key);
  const executions = must(stream.writers.get(writer), `writer of ${key}`);
  const closing = kind === "withdrawn" && stream.keepFailed === true ? "execution-failed" : kind;
  for (const each of step === undefined ? [...executions.keys()] : [step]) {
    const tag = must(executions.get(each), "execution");
    executions.delete(each);
    if (closing === "withdrawn") stream.withdrawn.set(tag, stream.next);
    append(fold, stream, { kind: closing, writer, tag, value: NO_BYTES });
  }
  finishAppending(fold, key, stream);
}

/** Appends the outcome of an invocation to the streams that it has written to. */
export function endStreams(fold: Fold, row: Readonly<Invocation>, result: Result): void {
  if (row.extras?.streams === undefined) return;
  closeExecutions(fold, row, "withdrawn");
  const outcome = streamOutcome(row, result);
  for (const { key } of row.extras.streams) {
    const to = remoteOwnerOfStream(fold.tables, key);
    if (to === undefined) endIn(fold, key, row.id, outcome);
    else sendMessage(fold, to, { kind: "stream-end", key, writer: row.id, outcome });
  }
}

/** Like `endStreams`, for one stream of this partition. */
export function endIn(fold: Fold, key: string, writer: string, kind: StreamOutcome): void {
  const stream = fold.tables.sequences.streams.edit(key);
  stream.writers.delete(writer);
  append(fold, stream, { kind, writer, tag: 0, value: NO_BYTES });
  finishAppending(fold, key, stream);
}

export function streamOutcome(
  row: Readonly<Invocation>,
  result: Result,
): "succeeded" | "failed" | "cancelled" {
  if (result.kind !== "failure") return "succeeded";
  return endedByRequest({ ...row, result }) ? "cancelled" : "failed";
}

/** Runs the timer of a stream. */
export function expireStream(fold: Fold, key: string): void {
  const { streams } = fold.tables.sequences;
  const stream = streams.edit(key);
  stream.timer = "";
  trim(fold, key, stream);
  if (stream.pages.length === 0 && stream.writers.size === 0) streams.delete(key);
}

/** Returns true if the disk budget may delete the stream. */
export function isEvictable({ retentionMs, writers }: Readonly<StreamRow>): boolean {
  return retentionMs === 0 && writers.size === 0;
}

/** Returns true if the oldest page exceeds the current limits, but the stream's timer was set under higher ones. */
export function isOverdue(now: Pick<Fold, "tables" | "at">, stream: Readonly<StreamRow>): boolean {
  return trimDue(now, stream) <= now.at && timerDue(stream.timer) > now.at;
}

/** Makes all entries unreadable. In-flight writers continue at the next offset. The caller has cleared the timer. */
export function deleteEntries(fold: Fold, key: string): void {
  const { tables } = fold;
  const { streams } = tables.sequences;
  const stream = streams.edit(key);
  discardPages(fold, stream);
  Object.assign(stream, { id: tables.takeNumber(), bytes: 0, pages: [], timer: "" });
  stream.withdrawn.clear();
  if (stream.writers.size > 0) return;
  if (stream.createdAt < fold.at) streams.delete(key);
  // A successor that was created in this millisecond would reuse the positions of the deleted entries.
  else stream.timer = setTimer(fold, fold.at + 1, { kind: "stream", id: key, completionId: 0 });
}

/** Reuses the key of the invocation's newest stream if it matches, because hashing a new key costs more than an append. */
function keyOf(row: Readonly<Invocation>, { key: name, scope }: StreamWrite): string {
  const newest = row.extras?.streams?.at(-1)?.key;
  return newest !== undefined && isStreamKey(newest, name, scope) ? newest : streamKey({ name, scope });
}

function editStream({ tables, at }: Fold, key: string): StreamRow {
  const { streams } = tables.sequences;
  if (streams.get(key) === undefined) {
    const sequence = { id: tables.takeNumber(), next: 0, bytes: 0, pages: [] };
    const limits = { retentionMs: 0, bytesMax: 0, timer: "" };
    streams.insert(key, { ...sequence, createdAt: at, ...limits, writers: new Map(), withdrawn: new Map() });
  }
  return streams.edit(key);
}

function setLimits(
  fold: Fold,
  stream: StreamRow,
  { retentionMs, bytesMax }: Pick<StreamWrite, "retentionMs" | "bytesMax">,
): void {
  if (bytesMax !== 0) stream.bytesMax = bytesMax;
  if (retentionMs === 0 || retentionMs === stream.retentionMs) return;
  stream.retentionMs = retentionMs;
  if (stream.timer !== "") clearTimer(fold, stream.timer);
  stream.timer = "";
}

function retentionOf({ tables }: Pick<Fold, "tables">, stream: StreamRow): number {
  const ms =
    stream.retentionMs || (tables.settings.streamRetentionMs ?? defaultFoldSettings.streamRetentionMs);
  return Math.max(ms, STREAM_RETENTION_MS_MIN);
}

/** The newest page is exempt from the size limit, so that readers can receive the newest write. */
function isTooLarge({ tables }: Pick<Fold, "tables">, stream: StreamRow): boolean {
  const bytesMax = stream.bytesMax || (tables.settings.streamBytesMax ?? defaultFoldSettings.streamBytesMax);
  return stream.bytes > Math.min(bytesMax, STREAM_BYTES_MAX) && stream.pages.length > 1;
}

function append(fold: Fold, stream: StreamRow, entry: SequenceEntry): void {
  fold.tables.sequences.append(stream, entry, fold.at, retentionOf(fold, stream) * PAGE_SPAN);
}

function finishAppending(fold: Fold, key: string, stream: StreamRow): void {
  fold.effects.push({ kind: "stream-written", key, createdAt: stream.createdAt, next: stream.next });
  const hasRoom = !isTooLarge(fold, stream);
  if (hasRoom && stream.timer !== "") return;
  // Pages are removed by a timer, which fires after this record is durable. Readers that keep up have the entries by then.
  const isDueNow = stream.timer !== "" && timerDue(stream.timer) <= fold.at;
  if (isDueNow) return;
  if (stream.timer !== "") clearTimer(fold, stream.timer);
  setTrimTimer(fold, key, stream);
}

/** Removes the pages that exceed the stream's limits, within the record's budget. */
function trim(fold: Fold, key: string, stream: StreamRow): void {
  while (trimDue(fold, stream) <= fold.at && spend(fold)) fold.tables.sequences.removeOldestPage(stream);
  const first = firstOffset(stream);
  for (const [execution, offset] of stream.withdrawn) {
    if (offset >= first) break;
    stream.withdrawn.delete(execution);
  }
  if (stream.pages.length > 0) setTrimTimer(fold, key, stream);
}

/** Returns the time at which the oldest page must be removed. */
function trimDue(fold: Pick<Fold, "tables" | "at">, stream: StreamRow): number {
  const oldest = stream.pages[0];
  if (oldest === undefined) return Number.POSITIVE_INFINITY;
  return isTooLarge(fold, stream) ? fold.at : oldest.lastAt + retentionOf(fold, stream);
}

function setTrimTimer(fold: Fold, key: string, stream: StreamRow): void {
  stream.timer = setTimer(fold, trimDue(fold, stream), { kind: "stream", id: key, completionId: 0 });
}
