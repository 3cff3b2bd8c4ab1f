/**
 * Reads a stream for one reader. The feed holds only an offset, and reads a page when its reader asks for more. A slow reader
 * therefore uses no memory and never delays a writer.
 *
 * Invariant: the feed returns only durable entries, so a reader never sees an item that a crash could undo.
 */
import {
  invocationSerial,
  oldestOffset,
  writtenStreamsOf,
  type StreamPageEntry,
  streamKey,
  streamOutcome,
  type StreamRow,
  type WrittenStreamRef,
} from "@holdfast/engine";
import {
  HoldfastError,
  type Result,
  STREAM_END_EVENT_ID,
  type StreamEvent,
  type StreamRef,
  type StreamOutcome,
} from "@holdfast/protocol";

import { invalidRequest } from "../../base/index.ts";
import type { EngineAccess } from "./engine-access.ts";
import {
  durable,
  findRemoteStreamWriter,
  type RemoteWriterState,
  watchWriterWithoutOutput,
  type StreamWriterEngine,
  type Writer,
} from "./remote-stream-writers.ts";

export type StreamReadRequest = StreamRef & {
  /** The `id` of the last event that the reader has. It takes precedence over `from`. */
  readonly after?: string | undefined;
  /** Where a reader without `after` starts. Defaults to the oldest retained item. */
  readonly from?: "start" | "now" | undefined;
  /** Selects the events of one invocation. The feed ends with that invocation's `end` event. */
  readonly invocationId?: string | undefined;
};

/** The value of an item is in its stored form. */
export type RawStreamEvent = StreamEvent<Uint8Array>;

type FeedEngine = Pick<EngineAccess, "tables" | "watchStream" | "addWaiter" | "pause"> & StreamWriterEngine;

/** The position before the first entry of a stream that does not exist yet. */
const NO_STREAM = "0-0";
const POSITION = /^([0-9a-z]{1,11})-(\d{1,15})$/;
const NONE: readonly RawStreamEvent[] = [];

/** Returns the value of `after` with which a feed starts at an offset. */
export function streamFeedCursor(createdAt: number, offset: number): string {
  return positionPrefix(createdAt) + String(offset);
}

function positionPrefix(createdAt: number): string {
  return `${createdAt.toString(36)}-`;
}

export class StreamFeed {
  readonly #engine: FeedEngine;
  readonly #request: StreamReadRequest;
  readonly #key: string;
  readonly #stops: Array<() => void> = [];
  /** Identifies the stream that the offsets belong to. Undefined until the stream exists. */
  #createdAt: number | undefined;
  /** The start of each position in that stream. It is computed on first use, because base 36 conversion is slow. */
  #prefix: string | undefined;
  #offset = 0;
  #durableOffset = 0;
  /** Set if the stream was removed and created again before the reader had read all of it. */
  #hasGap = false;
  #reportsTrimmed = false;
  /** The withdrawn executions of which the reader has received nothing. */
  readonly #skipped = new Set<number>();
  /** An error means that the invocation was removed before its partition reported an outcome. */
  #outcome: StreamOutcome | HoldfastError | undefined;
  #isOver = false;

  private constructor(engine: FeedEngine, request: StreamReadRequest) {
    this.#engine = engine;
    this.#request = request;
    this.#key = streamKey(request);
  }

  /**
   * Opens a feed. `wake` is called whenever `take` may have more to return. It is called while the engine performs its
   * effects, so it should only schedule the read. Rejects with `stream-trimmed`, `request-invalid` or `invocation-not-found`.
   */
  static async open(engine: FeedEngine, request: StreamReadRequest, wake: () => void): Promise<StreamFeed> {
    const feed = new StreamFeed(engine, request);
    let isStarted = false;
    try {
      const { invocationId: id } = request;
      const isKnown = id === undefined || engine.tables.invocations.get(id) !== undefined;
      feed.#start(wake, isKnown ? undefined : await findWriter(engine, { id, key: feed.#key }));
      isStarted = true;
      await durable(engine);
    } catch (error) {
      feed.close();
      // A rejection is final for the reader. A replaced leader lacks the newest entries, so it must not decide one.
      if (!isStarted) await durable(engine);
      throw error;
    }
    return feed;
  }

  /** The value of `after` with which a new feed would continue from here. */
  get position(): string {
    if (this.#isOver) return STREAM_END_EVENT_ID;
    if (this.#createdAt === undefined) return NO_STREAM;
    return (this.#prefix ??= positionPrefix(this.#createdAt)) + String(this.#offset);
  }

  /** True once a feed for one invocation has returned its `end` event. */
  get isOver(): boolean {
    return this.#isOver;
  }

  /** True if `take` can make progress. It may still return no events, if it skips all entries of a page. */
  get hasMore(): boolean {
    if (this.#isOver) return false;
    return this.#offset < this.#durableOffset || this.#hasGap || this.#outcome !== undefined;
  }

  /** Returns the events of at most one page. Throws `stream-trimmed` if retention has overtaken the reader. */
  take(): readonly RawStreamEvent[] {
    if (!this.hasMore) return NONE;
    if (this.#offset >= this.#durableOffset && !this.#hasGap) {
      if (this.#outcome instanceof HoldfastError) throw this.#outcome;
      return [this.#end(this.#outcome ?? "failed")];
    }
    const { sequences } = this.#engine.tables;
    const stream = sequences.streams.get(this.#key);
    if (this.#hasGap || stream === undefined || stream.createdAt !== this.#createdAt) throw this.#trimmed();
    if (this.#offset < oldestOffset(stream)) {
      if (!this.#reportsTrimmed) throw this.#trimmed();
      this.#offset = Math.min(oldestOffset(stream), this.#durableOffset);
      return [{ type: "trimmed", id: this.position }];
    }
    this.#reportsTrimmed = false;
    const events: RawStreamEvent[] = [];
    for (const entry of sequences.read(stream, this.#offset, this.#durableOffset)) {
      this.#offset += 1;
      if (this.#isSkipped(stream, entry)) continue;
      events.push(this.#eventOf(entry));
      if (this.#isOver) break;
    }
    return events;
  }

  close(): void {
    for (const stop of this.#stops.splice(0)) stop();
  }

  /** The tables may be ahead of the log, but the feed is not used until everything in them is durable. */
  #start(wake: () => void, remote: RemoteWriterState | undefined): void {
    const engine = this.#engine;
    const { after, from, invocationId } = this.#request;
    const stream = engine.tables.sequences.streams.get(this.#key);
    this.#createdAt = stream?.createdAt;
    this.#durableOffset = stream?.next ?? 0;
    if (from === "now" && after === undefined) this.#offset = remote?.now ?? this.#durableOffset;
    if (invocationId !== undefined && remote !== undefined)
      this.#followRemote(invocationId, remote, stream, wake);
    else if (invocationId !== undefined) this.#follow(invocationId, stream, wake);
    if (after === STREAM_END_EVENT_ID && invocationId !== undefined) this.#isOver = true;
    else if (after === undefined || after === NO_STREAM) this.#reportsTrimmed = true;
    else this.#resume(after, stream);
    this.#stops.push(
      engine.watchStream(this.#key, ({ createdAt, next }) => {
        // A write that was applied before the feed opened can be announced after it.
        if (createdAt < (this.#createdAt ?? 0)) return;
        if (createdAt !== this.#createdAt) {
          this.#hasGap ||= this.#offset < this.#durableOffset;
          [this.#createdAt, this.#offset, this.#durableOffset] = [createdAt, 0, 0];
          this.#prefix = undefined;
        }
        this.#durableOffset = Math.max(this.#durableOffset, next);
        wake();
      }),
    );
  }

  #follow(id: string, stream: Readonly<StreamRow> | undefined, wake: () => void): void {
    const { invocations } = this.#engine.tables;
    const row = invocations.get(id);
    if (row === undefined) throw new HoldfastError("invocation-not-found", { invocationId: id });
    const written = writtenStreamsOf(row)?.find(({ key }) => key === this.#key);
    this.#skipTo(written, stream, this.#durableOffset);
    if (row.result !== undefined) {
      this.#outcome = streamOutcome(row, row.result);
      return;
    }
    // An invocation that never writes to the stream leaves no entry in it.
    const end = (result: Result): void => {
      this.#outcome = streamOutcome(invocations.get(id) ?? row, result);
      wake();
    };
    this.#stops.push(this.#engine.addWaiter({ id, serial: invocationSerial(row), onCompleted: end }));
  }

  #followRemote(
    id: string,
    { written, outcome, now }: RemoteWriterState,
    stream: Readonly<StreamRow> | undefined,
    wake: () => void,
  ): void {
    this.#skipTo(written, stream, now);
    // While the stream lists the writer, some of its entries have yet to arrive. The last of them ends the feed.
    if (stream?.writers.has(id) === true) return;
    this.#outcome = outcome;
    if (outcome !== undefined || written !== undefined) return;
    const stop = watchWriterWithoutOutput(this.#engine, { id, key: this.#key }, (reported) => {
      this.#outcome = reported;
      wake();
    });
    this.#stops.push(stop);
  }

  /** Skips to the first entry of the invocation, or to `end` if it has not written. */
  #skipTo(written: WrittenStreamRef | undefined, stream: Readonly<StreamRow> | undefined, end: number): void {
    if (
      written !== undefined &&
      written.createdAt !== stream?.createdAt &&
      this.#request.after !== STREAM_END_EVENT_ID
    )
      throw this.#trimmed();
    this.#offset = Math.max(this.#offset, written?.offset ?? end);
  }

  #resume(after: string, stream: Readonly<StreamRow> | undefined): void {
    const [, createdAt, offset] = POSITION.exec(after) ?? [];
    if (createdAt === undefined || offset === undefined)
      throw invalidRequest("the position to resume from is not the ID of a stream event");
    if (stream?.createdAt !== Number.parseInt(createdAt, 36)) throw this.#trimmed();
    this.#offset = Math.max(this.#offset, Number(offset));
    if (this.#offset < oldestOffset(stream) || this.#offset > stream.next) throw this.#trimmed();
  }

  #isSkipped(stream: Readonly<StreamRow>, { kind, writer, tag }: StreamPageEntry): boolean {
    const { invocationId } = this.#request;
    if (invocationId !== undefined && writer !== invocationId) return true;
    if (kind === "withdrawn") return this.#skipped.delete(tag);
    if (kind !== "item" || (stream.withdrawn.get(tag) ?? Number.POSITIVE_INFINITY) >= this.#durableOffset)
      return false;
    // The tag of an execution is the offset after its first item.
    if (tag === this.#offset) this.#skipped.add(tag);
    return true;
  }

  #eventOf({ kind, writer: invocationId, tag: execution, value }: StreamPageEntry): RawStreamEvent {
    const id = this.position;
    switch (kind) {
      case "item":
        return execution === 0
          ? { type: "item", id, invocationId, value }
          : { type: "item", id, invocationId, execution, value };
      case "recorded":
      case "stopped":
      case "withdrawn":
        return { type: kind, id, invocationId, execution };
      case "execution-failed":
        return { type: "failed", id, invocationId, execution };
      default:
        return this.#request.invocationId === undefined
          ? { type: "end", id, invocationId, outcome: kind }
          : this.#end(kind);
    }
  }

  #end(outcome: StreamOutcome): RawStreamEvent {
    this.#isOver = true;
    return { type: "end", id: STREAM_END_EVENT_ID, invocationId: this.#request.invocationId ?? "", outcome };
  }

  #trimmed(): HoldfastError {
    return new HoldfastError("stream-trimmed", { name: this.#request.name });
  }
}

// Finds the entries of an invocation that this partition has no row for. A stream can outlive the invocations that wrote it.

/** Rejects with `invocation-not-found` if neither the invocation nor any of its entries is retained. */
async function findWriter(engine: FeedEngine, writer: Writer): Promise<RemoteWriterState> {
  if (engine.tables.partitions.remoteOwnerOf(writer.id) !== undefined) {
    try {
      return await findRemoteStreamWriter(engine, writer);
    } catch (error) {
      if (!(error instanceof HoldfastError && error.code === "invocation-not-found")) throw error;
    }
  }
  const found = await searchEntries(engine, writer);
  if (found === undefined) throw new HoldfastError("invocation-not-found", { invocationId: writer.id });
  return found;
}

/** Searches from the newest page to the oldest, because an earlier invocation may have had the same ID. */
async function searchEntries(
  engine: FeedEngine,
  { id, key }: Writer,
): Promise<RemoteWriterState | undefined> {
  const { sequences } = engine.tables;
  const { createdAt, next: now = 0, pages = [] } = sequences.streams.get(key) ?? {};
  let newest: StreamPageEntry | undefined;
  // Unless the end of such an earlier invocation is found, the first entries may have been trimmed.
  let offset = 0;
  for (const { first } of pages.toReversed()) {
    const stream = sequences.streams.get(key);
    if (offset > 0 || stream === undefined || stream.createdAt !== createdAt || first < oldestOffset(stream))
      break;
    for (const [index, entry] of [...sequences.read(stream, first, now).entries()].toReversed()) {
      if (entry.writer !== id) continue;
      if (newest === undefined) newest = entry;
      else if (outcomeOf(entry) !== undefined) offset ||= first + index + 1;
    }
    await engine.pause();
  }
  if (newest === undefined || createdAt === undefined) return undefined;
  return { written: { key, createdAt, offset }, outcome: outcomeOf(newest), now };
}

function outcomeOf({ kind }: StreamPageEntry): StreamOutcome | undefined {
  return kind === "succeeded" || kind === "failed" || kind === "cancelled" ? kind : undefined;
}
