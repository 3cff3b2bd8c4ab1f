/**
 * Models streams (docs/guides/streams.md). Rules:
 *
 * - The items of a step belong to its current execution. One entry closes the execution as recorded, stopped or withdrawn.
 * - No execution stays open after its attempt has ended.
 * - The outcome of an invocation follows its last item in every stream that it has written to.
 * - A timer removes the oldest page when its last entry is older than the retention period, or when the stream is too
 *   large. A stream without pages and writers does not exist.
 *
 * The limits on the number of streams and writers are not modeled.
 */

import { defaultApplySettings, streamKey, type RecordBody, type StreamPageEntry } from "@holdfast/engine";
import {
  scopeLimitKeyProblem,
  STREAM_ITEM_BYTES_MAX,
  STREAM_RETENTION_MS_MIN,
  streamNameProblem,
  type StreamWrite,
} from "@holdfast/protocol";

import { summarizeEnding } from "./endings.ts";
import {
  clampDueTime,
  Unacceptable,
  violation,
  type ModelInvocation,
  type ModelState,
} from "./model-state.ts";
import { storedBytes, type ModelStream, type ModelStreamEntry } from "./stream-state.ts";

const PAGE_ENTRIES = 256;
const PAGE_BYTES = 16 * 1024;
const EMPTY = new Uint8Array(0);

/** Appends items. `step` is the completion id of the writing step, or 0. `record` is called if the write is valid. */
export function write(
  state: ModelState,
  invocation: ModelInvocation,
  { key: name, scope, items, retentionMs, bytesMax, keepFailed }: StreamWrite,
  step: number,
  record: () => void = () => {},
): void {
  if (items.some(({ length }) => length > STREAM_ITEM_BYTES_MAX))
    throw new Unacceptable("message-too-large", true);
  if ((streamNameProblem(name) ?? scopeLimitKeyProblem(scope === "" ? {} : { scope })) !== undefined)
    throw violation();
  record();
  if (items.length === 0) return;
  const key = streamKey({ name, scope });
  const stream = state.streams.get(key) ?? create(state, key);
  if (!invocation.streams.includes(key)) invocation.streams.push(key);
  const executions = stream.writers.get(invocation.id) ?? new Map<number, number>();
  stream.writers.set(invocation.id, executions);
  const tag = step === 0 ? 0 : (executions.get(step) ?? stream.entries.length + 1);
  if (step !== 0) executions.set(step, tag);
  stream.bytesMax = bytesMax || stream.bytesMax;
  if (state.settings.edition >= 8) stream.keepFailed = keepFailed ?? stream.keepFailed;
  if (retentionMs !== 0 && retentionMs !== stream.retentionMs) {
    stream.retentionMs = retentionMs;
    state.clearTimers(({ id }) => id === key);
  }
  const entries = items.map((value) => ({ kind: "item", writer: invocation.id, tag, value }) as const);
  append(state, key, stream, entries);
}

function create(state: ModelState, key: string): ModelStream {
  state.takeNumber();
  const stream = {
    createdAt: state.now,
    entries: [],
    pages: [],
    retentionMs: 0,
    bytesMax: 0,
    keepFailed: false,
    writers: new Map(),
  };
  state.streams.set(key, stream);
  return stream;
}

/** Closes the execution of one step, or those of all steps. */
export function closeExecutions(
  state: ModelState,
  { id: writer, streams }: ModelInvocation,
  kind: "recorded" | "stopped" | "withdrawn",
  step?: number,
): void {
  for (const key of streams) {
    const stream = state.streams.get(key);
    const executions = stream?.writers.get(writer) ?? new Map<number, number>();
    const closed = [...executions].filter(([each]) => each === (step ?? each));
    if (stream === undefined || closed.length === 0) continue;
    for (const [each] of closed) executions.delete(each);
    const closing: StreamPageEntry["kind"] =
      kind === "withdrawn" && stream.keepFailed ? "execution-failed" : kind;
    const entries = closed.map(([, tag]) => ({ kind: closing, writer, tag, value: EMPTY }));
    append(state, key, stream, entries);
  }
}

export function endStreams(state: ModelState, invocation: ModelInvocation): void {
  closeExecutions(state, invocation, "withdrawn");
  const end = { kind: summarizeEnding(invocation), writer: invocation.id, tag: 0, value: EMPTY };
  for (const key of invocation.streams) {
    const stream = state.streams.get(key);
    if (stream?.writers.delete(invocation.id) === true) append(state, key, stream, [end]);
  }
}

function append(
  state: ModelState,
  key: string,
  stream: ModelStream,
  entries: readonly StreamPageEntry[],
): void {
  for (const each of entries) {
    const entry = { ...each, at: state.now };
    const page = stream.pages.at(-1) ?? [];
    const isRecent = state.now - (page[0]?.at ?? -Infinity) <= retentionOf(state, stream) / 4;
    if (isRecent && page.length < PAGE_ENTRIES && sizeOf(page) < PAGE_BYTES) page.push(entry);
    else stream.pages.push([entry]);
    stream.entries.push(entry);
  }
  state.addEffect(key, `written ${stream.createdAt} ${stream.entries.length}`);
  const timer = [...state.timers.values()].find(({ id }) => id === key);
  if (timer !== undefined && (timer.due[0] <= state.now || !isTooLarge(state, stream))) return;
  state.clearTimers(({ id }) => id === key);
  setTimer(state, key, stream);
}

/** Runs the timer of a stream. */
export function trim(state: ModelState, key: string): void {
  const stream = state.streams.get(key);
  if (stream === undefined) return;
  while (stream.pages.length > 0 && removalTime(state, stream) <= state.now) stream.pages.shift();
  if (stream.pages.length > 0) setTimer(state, key, stream);
  else if (stream.writers.size === 0) state.streams.delete(key);
}

/** Deletes the entries of streams, or runs their timers early. */
export function trimStreams(
  state: ModelState,
  { keys, cause }: Extract<RecordBody, { kind: "trim-streams" }>,
) {
  let removed = 0;
  for (const key of keys) {
    const stream = state.streams.get(key);
    if (stream === undefined || stream.pages.length === 0) continue;
    if (cause === "budget" && (stream.retentionMs > 0 || stream.writers.size > 0)) continue;
    removed += 1;
    state.clearTimers(({ id }) => id === key);
    if (cause !== "retention") {
      state.takeNumber();
      stream.pages.length = 0;
    }
    const isKept = cause !== "retention" && stream.writers.size === 0 && stream.createdAt === state.now;
    if (isKept)
      state.setTimer({ kind: "stream", id: key, completionId: 0, due: [state.now + 1, state.now + 1] });
    else trim(state, key);
  }
  return removed === 0 ? { unchanged: true } : { removed };
}

function setTimer(state: ModelState, key: string, stream: ModelStream): void {
  const due = clampDueTime(removalTime(state, stream));
  state.setTimer({ kind: "stream", id: key, completionId: 0, due: [due, due] });
}

function removalTime(state: ModelState, stream: ModelStream): number {
  if (isTooLarge(state, stream)) return state.now;
  return (stream.pages[0]?.at(-1)?.at ?? 0) + retentionOf(state, stream);
}

function retentionOf({ settings }: ModelState, { retentionMs }: ModelStream): number {
  const { streamRetentionMs } = { ...defaultApplySettings, ...settings };
  return Math.max(retentionMs || streamRetentionMs, STREAM_RETENTION_MS_MIN);
}

function isTooLarge({ settings }: ModelState, { pages, bytesMax }: ModelStream): boolean {
  const { streamBytesMax } = { ...defaultApplySettings, ...settings };
  return pages.length > 1 && sizeOf(pages.flat()) > (bytesMax || streamBytesMax);
}

function sizeOf(entries: readonly ModelStreamEntry[]): number {
  return storedBytes(entries.map(({ value }) => value));
}
