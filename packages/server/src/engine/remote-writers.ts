/** Tells the reader of a stream about a writer in another partition. The items themselves arrive as messages. */
import { streamOutcome, writtenStream, type WrittenStream } from "@holdfast/engine";
import { HoldfastError, type StreamOutcome } from "@holdfast/protocol";

import type { EngineAccess } from "./engine-access.ts";
import type { Procedure } from "./partition-calls.ts";

/** How long one call waits for the outcome of an invocation that has not written, in ms. */
const WAIT_MS = 8_000;
/** The pause before each such call, in ms. Most invocations write within this time, and then need no call. */
const PAUSE_MS = 250;
/** A first write is confirmed by a message. These values set how often and how long a call checks for it. */
const [CONFIRM_POLL_MS, CONFIRM_POLLS_MAX] = [5, 1_000];

export type WriterEngine = Pick<EngineAccess, "tables" | "partitions" | "delay">;
type Writer = { readonly id: string; readonly key: string };
type WriterState = {
  readonly written: WrittenStream | undefined;
  readonly outcome: StreamOutcome | undefined;
};

export type RemoteWriter = WriterState & {
  /** The end of the stream before the writer's partition was asked. All entries that `written` and `outcome` omit follow it. */
  readonly now: number;
};

export const DESCRIBE_WRITER: Procedure<Writer & { readonly waits: boolean }, WriterState> = {
  name: "describe-stream-writer",
};

export async function describeWriter(
  engine: EngineAccess,
  { id, key, waits }: Writer & { readonly waits: boolean },
): Promise<WriterState> {
  const read = (): WriterState => {
    const row = engine.tables.invocations.get(id);
    if (row === undefined) throw new HoldfastError("invocation-not-found", { invocationId: id });
    return { written: writtenStream(row, key), outcome: row.result && streamOutcome(row, row.result) };
  };
  let state = read();
  if (waits && state.written === undefined && state.outcome === undefined) {
    const { promise, resolve } = Promise.withResolvers<unknown>();
    const stop = engine.onCompleted(id, resolve);
    await Promise.race([promise, engine.delay(WAIT_MS)]).finally(stop);
    state = read();
  }
  for (let polls = 0; state.written?.request !== undefined; polls++) {
    if (polls === CONFIRM_POLLS_MAX)
      throw new HoldfastError("not-ready", {
        reason: "the stream's partition has not received the items yet",
      });
    await engine.delay(CONFIRM_POLL_MS);
    state = read();
  }
  await new Promise<void>((resolve, reject) => engine.whenDurable(resolve, reject));
  return state;
}

export async function findRemoteWriter(engine: WriterEngine, writer: Writer): Promise<RemoteWriter> {
  const { streams } = engine.tables.sequences;
  const { createdAt, next = 0 } = streams.get(writer.key) ?? {};
  const state = await ask(engine, writer, false);
  return { ...state, now: streams.get(writer.key)?.createdAt === createdAt ? next : 0 };
}

/**
 * Reports the outcome of an invocation that completes without writing, or the error if it was removed. An invocation that
 * writes needs no report, because its outcome is an entry of the stream. The returned function ends the watch.
 */
export function watchSilentWriter(
  engine: WriterEngine,
  writer: Writer,
  report: (outcome: StreamOutcome | HoldfastError) => void,
): () => void {
  let isStopped = false;
  const check = async (): Promise<void> => {
    await engine.delay(PAUSE_MS);
    if (isStopped || engine.tables.sequences.streams.get(writer.key)?.writers.has(writer.id) === true) return;
    const { written, outcome } = await ask(engine, writer, true);
    if (written !== undefined) return;
    if (outcome === undefined) start();
    else report(outcome);
  };
  const start = (): void =>
    void check().catch((error: unknown) => {
      if (error instanceof HoldfastError && error.code === "invocation-not-found") report(error);
      else start(); // The writer's partition is unavailable.
    });
  start();
  return () => (isStopped = true);
}

function ask({ tables, partitions }: WriterEngine, writer: Writer, waits: boolean): Promise<WriterState> {
  const partition = tables.partitions.remoteOwnerOf(writer.id);
  if (partitions === undefined || partition === undefined)
    throw new HoldfastError("partition-unavailable", { partition });
  return partitions.call(partition, DESCRIBE_WRITER, { ...writer, waits });
}
