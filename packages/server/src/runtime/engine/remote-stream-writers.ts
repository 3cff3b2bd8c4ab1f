/** Tells the reader of a stream about a writer in another partition. The items themselves arrive as messages. */
import {
  invocationSerial,
  remoteOwnerOfStream,
  streamOutcome,
  findStreamRef,
  type WrittenStreamRef,
} from "@holdfast/engine";
import { HoldfastError, type Result, type StreamOutcome } from "@holdfast/protocol";

import type { EngineAccess, Rpc } from "./engine-access.ts";

/** How long one call waits for the outcome of an invocation that has not written, in ms. */
const WAIT_MS = 8_000;
/** The pause before the first such call and after a failed one, in ms. Most invocations write within this time, and then need no call. */
const PAUSE_MS = 250;
/** How often a wait for a message checks for it, in ms, and how many times it checks for the confirmation of a first write. */
const [POLL_MS, CONFIRM_POLLS_MAX] = [5, 1_000];

export type StreamWriterEngine = Pick<EngineAccess, "tables" | "partitions" | "delay" | "whenDurable">;
export type Writer = { readonly id: string; readonly key: string };
type WriterState = {
  readonly written: WrittenStreamRef | undefined;
  readonly outcome: StreamOutcome | undefined;
};

export type RemoteWriterState = WriterState & {
  /** The end of the stream before the writer's partition was asked. All entries that `written` and `outcome` omit follow it. */
  readonly now: number;
};

type WriterEnd = {
  readonly hasWritten: boolean;
  readonly outcome: StreamOutcome | "removed" | undefined;
  /** The number of the newest message from the writer's partition to the stream's partition. */
  readonly sent: number;
};

export const DESCRIBE_STREAM_WRITER_RPC: Rpc<Writer, WriterState> = {
  name: "describe-stream-writer",
  run: describeWriter,
};
export const AWAIT_WRITER_RPC: Rpc<Writer, WriterEnd> = { name: "await-stream-writer", run: awaitWriter };

async function describeWriter(engine: EngineAccess, { id, key }: Writer): Promise<WriterState> {
  const read = (): WriterState | undefined => {
    const row = engine.tables.invocations.get(id);
    return row && { written: findStreamRef(row, key), outcome: row.result && streamOutcome(row, row.result) };
  };
  let state = read();
  for (let polls = 0; state?.written?.request !== undefined; polls++) {
    if (polls === CONFIRM_POLLS_MAX)
      throw new HoldfastError("not-ready", {
        reason: "the stream's partition has not received the items yet",
      });
    await engine.delay(POLL_MS);
    state = read();
  }
  await durable(engine);
  if (state === undefined) throw new HoldfastError("invocation-not-found", { invocationId: id });
  return state;
}

/** Waits for the outcome of an invocation that has not written. Without retention, its completion also removes its row. */
async function awaitWriter(engine: EngineAccess, { id, key }: Writer): Promise<WriterEnd> {
  const { tables } = engine;
  const known = tables.invocations.get(id);
  let result = known?.result;
  if (known !== undefined && result === undefined && findStreamRef(known, key) === undefined) {
    const { promise, resolve } = Promise.withResolvers<Result>();
    const stop = engine.addWaiter({ id, serial: invocationSerial(known), onCompleted: resolve });
    result = await Promise.race([promise, engine.delay(WAIT_MS).then(() => undefined)]).finally(stop);
  }
  const row = tables.invocations.get(id) ?? known;
  const outcome = row === undefined ? "removed" : result && streamOutcome(row, result);
  const sent = tables.partitions.link(remoteOwnerOfStream(tables, key) ?? 0).tail - 1;
  const hasWritten = findStreamRef(row, key) !== undefined;
  await durable(engine);
  return { hasWritten, outcome, sent };
}

export async function findRemoteStreamWriter(
  engine: StreamWriterEngine,
  writer: Writer,
): Promise<RemoteWriterState> {
  const { streams } = engine.tables.sequences;
  const { createdAt, next = 0 } = streams.get(writer.key) ?? {};
  const state = await callWriterOwner(engine, DESCRIBE_STREAM_WRITER_RPC, writer);
  return { ...state, now: streams.get(writer.key)?.createdAt === createdAt ? next : 0 };
}

/**
 * Reports the outcome of an invocation that completes without writing, or the error if it was removed. An invocation that
 * writes needs no report, because its outcome is an entry of the stream. The returned function ends the watch.
 */
export function watchWriterWithoutOutput(
  engine: StreamWriterEngine,
  writer: Writer,
  report: (outcome: StreamOutcome | HoldfastError) => void,
): () => void {
  const { partitions, sequences } = engine.tables;
  let isStopped = false;
  const isNeeded = (): boolean =>
    !isStopped && sequences.streams.get(writer.key)?.writers.has(writer.id) !== true;
  const check = async (): Promise<void> => {
    await engine.delay(PAUSE_MS);
    while (isNeeded()) {
      const { hasWritten, outcome, sent } = await callWriterOwner(engine, AWAIT_WRITER_RPC, writer);
      if (hasWritten) return;
      if (outcome === undefined) continue;
      // A removed invocation may have written, so the report must not overtake its messages.
      const from = partitions.remoteOwnerOf(writer.id) ?? 0;
      while (isNeeded() && partitions.link(from).received < sent) await engine.delay(POLL_MS);
      await durable(engine);
      if (!isNeeded()) return;
      const details = { invocationId: writer.id };
      return report(outcome === "removed" ? new HoldfastError("invocation-not-found", details) : outcome);
    }
  };
  // A check fails while the writer's partition is unavailable.
  const start = (): void => void check().catch(start);
  start();
  return () => (isStopped = true);
}

function callWriterOwner<Output>(
  { tables, partitions }: StreamWriterEngine,
  procedure: Rpc<Writer, Output>,
  writer: Writer,
): Promise<Output> {
  const partition = tables.partitions.remoteOwnerOf(writer.id);
  if (partitions === undefined || partition === undefined)
    throw new HoldfastError("partition-unavailable", { partition });
  return partitions.call(partition, procedure, writer);
}

export function durable(engine: StreamWriterEngine): Promise<void> {
  return new Promise((resolve, reject) => engine.whenDurable(resolve, reject));
}
