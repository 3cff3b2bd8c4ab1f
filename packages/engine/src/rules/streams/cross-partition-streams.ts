/**
 * Sends a writer's items and outcomes to the partition that owns the stream. They all pass through one outbox, so the owner
 * applies them in the writer's order. The writer's row lists its open executions, so that it closes only those.
 */
import { concatBytes, type StreamWrite } from "@holdfast/protocol";

import type { Invocation } from "../../rows.ts";
import type { StepOutputEnd, StreamWriterJoinedMessage, WrittenStreamRef } from "../../stream-list-rows.ts";
import { splitStreamKey } from "../../tables/stream-list-tables.ts";
import type { Tables } from "../../tables/tables.ts";
import { setExtras, type ApplyContext } from "../core/apply-context.ts";
import { sendToPartition } from "../partitions/partition-outbox.ts";

/** Returns the text whose hash selects the partition of a stream. A scoped stream is next to the invocations of its scope. */
export function streamRoutingKey(key: string): string {
  const { name, scope } = splitStreamKey(key);
  return scope ?? name;
}

/** Returns undefined if the stream belongs to this partition. */
export function remoteOwnerOfStream({ partitions }: Tables, key: string): number | undefined {
  return partitions.placement === undefined ? undefined : partitions.remoteOwnerAt(streamRoutingKey(key));
}

export function findStreamRef(
  row: Readonly<Invocation> | undefined,
  key: string,
): WrittenStreamRef | undefined {
  return row?.extras?.streams?.find((each) => each.key === key);
}

/** Returns false if the stream belongs to this partition. */
export function forwardStreamWrite(
  context: ApplyContext,
  row: Invocation,
  key: string,
  { items, retentionMs, bytesMax, keepFailed }: StreamWrite,
  step: number,
): boolean {
  const to = remoteOwnerOfStream(context.tables, key);
  if (to === undefined) return false;
  const known = findStreamRef(row, key);
  const written = known ?? { key, createdAt: 0, offset: 0, request: context.tables.takeNumber() };
  const { steps = [], request } = written;
  if (step !== 0 && !steps.includes(step)) putWritten(row, { ...written, steps: [...steps, step] });
  else if (known === undefined) putWritten(row, written);
  const lengths = items.map(({ length }) => length);
  const bytes = concatBytes(items);
  const write = { key, writer: row.id, step, request, retentionMs, bytesMax, lengths, bytes };
  sendToPartition(context, to, {
    kind: "stream-write",
    ...write,
    ...(keepFailed === undefined ? {} : { keepFailed }),
  });
  return true;
}

/** Returns false if the stream belongs to this partition. */
export function forwardStreamClose(
  context: ApplyContext,
  writer: string,
  written: WrittenStreamRef,
  outcome: StepOutputEnd,
  step: number | undefined,
): boolean {
  const { key, steps = [] } = written;
  const to = remoteOwnerOfStream(context.tables, key);
  if (to === undefined) return false;
  const open = step === undefined ? [] : steps.filter((each) => each !== step);
  if (open.length === steps.length) return true;
  putWritten(context.tables.invocations.edit(writer), { ...written, steps: open });
  sendToPartition(context, to, { kind: "stream-close", key, writer, outcome, step });
  return true;
}

/** Stores the position of a writer's first entry. The writer may have completed, or its ID may have been reused. */
export function saveWriterOffset(
  { tables }: ApplyContext,
  { writer, request, written }: StreamWriterJoinedMessage,
): void {
  const known = findStreamRef(tables.invocations.get(writer), written.key);
  if (known?.request === request)
    putWritten(tables.invocations.edit(writer), { ...written, steps: known.steps ?? [] });
}

function putWritten(row: Invocation, written: WrittenStreamRef): void {
  const streams = row.extras?.streams ?? [];
  const index = streams.findIndex(({ key }) => key === written.key);
  setExtras(row, { streams: index < 0 ? [...streams, written] : streams.with(index, written) });
}

export function addStreamRef(row: Invocation, written: WrittenStreamRef): void {
  setExtras(row, { streams: [...(row.extras?.streams ?? []), written] });
}
