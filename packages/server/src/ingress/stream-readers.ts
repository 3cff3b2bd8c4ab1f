/**
 * Sends streams to their readers as server-sent events. A reader gets one page per turn, in one write, and gets no turn while
 * its socket is full. It therefore holds at most one page beyond the socket's buffer, and never delays a writer.
 */

import type { ServerResponse } from "node:http";

import { HoldfastError, STREAM_HEARTBEAT_MS } from "@holdfast/protocol";

import { type Clock, isCertainlyJson, type MetricSample, toSample, sendEmpty } from "../base/index.ts";
import {
  type EngineAccess,
  type RawStreamEvent,
  StreamFeed,
  type StreamReadRequest,
} from "../runtime/index.ts";

export const STREAM_READERS_MAX = 5_000;
/** The work that each of the two queues may do in one tick, in bytes. */
export const STREAM_TICK_BYTES_MAX = 512 * 1024;
/** The cost of a turn apart from its output, in bytes. A turn that leaves a backlog has read a page, and may have skipped it. */
const [TURN_COST_BYTES, PAGE_BYTES] = [256, 16 * 1024];
const DEPTH_MAX = 2_000;
const HEADERS = [
  ["content-type", "text/event-stream"],
  ["cache-control", "no-store, no-transform"],
  ["x-accel-buffering", "no"],
  ["x-content-type-options", "nosniff"],
  // An idle connection would delay a shutdown after its response has ended.
  ["connection", "close"],
].flat();

type Reader = {
  readonly res: ServerResponse;
  /** In engine time. */
  readonly expiresAt: number;
  /** Undefined before the response starts and after it ends. */
  feed: StreamFeed | undefined;
  /** The position from which the client would resume. */
  position: string;
  stopTimer: () => void;
};

export class StreamReaders {
  readonly #engine: EngineAccess;
  readonly #clock: Pick<Clock, "after" | "soon">;
  readonly #max: number;
  readonly #onInternalError: (error: unknown) => void;
  readonly #open = new Set<Reader>();
  /** The readers that wait for a turn. Those that are catching up have their own queue, so they do not delay the others. */
  readonly #live = new Set<Reader>();
  readonly #behind = new Set<Reader>();
  #isScheduled = false;
  #isClosed = false;

  constructor(
    engine: EngineAccess,
    clock: Pick<Clock, "after" | "soon">,
    max: number,
    onInternalError: (error: unknown) => void,
  ) {
    this.#engine = engine;
    this.#clock = clock;
    this.#max = max;
    this.#onInternalError = onInternalError;
  }

  /** Starts the response, which ends at `expiresAt` at the latest. If this rejects, nothing has been sent. */
  async serve(res: ServerResponse, request: StreamReadRequest, expiresAt: number): Promise<void> {
    if (res.destroyed || res.req.socket.readableEnded) return void res.destroy();
    this.#requireCapacity();
    const reader: Reader = { res, expiresAt, feed: undefined, position: "", stopTimer: () => {} };
    this.#open.add(reader);
    res.once("close", () => {
      this.#release(reader);
      this.#open.delete(reader);
    });
    const feed = await StreamFeed.open(this.#engine, request, () => this.#schedule(reader, this.#live));
    if (feed.isOver || this.#isClosed || !this.#open.has(reader)) {
      feed.close();
      if (this.#isClosed) throw new HoldfastError("shutting-down");
      // Status 204 tells an EventSource to stop reconnecting.
      return sendEmpty(res, 204, ["cache-control", "no-store"]);
    }
    reader.feed = feed;
    reader.position = feed.position;
    // The server tolerates half-closed connections, so it would otherwise notice a disconnect only at a later write.
    res.req.socket.once("end", () => res.destroy());
    res.on("drain", () => this.#schedule(reader, this.#behind));
    // The response ends with its connection. Chunked encoding would turn each write into four.
    res.removeHeader("transfer-encoding");
    res.writeHead(200, HEADERS).flushHeaders();
    // Without this ID, a reader that reconnects before its first event would miss the items in between.
    const isNow = request.from === "now" && request.after === undefined;
    res.write(`retry: 1000\n${isNow ? `id: ${feed.position}\n` : ""}\n`);
    this.#setTimer(reader);
    this.#schedule(reader, this.#behind);
  }

  measure(): MetricSample[] {
    return [toSample("holdfast_stream_readers", this.#open.size)];
  }

  /** Ends all responses. Their clients reconnect and resume. */
  close(): void {
    this.#isClosed = true;
    for (const reader of this.#open) if (reader.res.headersSent) this.#interrupt(reader);
  }

  #requireCapacity(): void {
    if (this.#isClosed) throw new HoldfastError("shutting-down");
    if (this.#open.size < this.#max) return;
    const name = "ingress.streamReadersMax";
    const reason = `the limit ${name} of ${this.#max} open stream readers has been reached`;
    throw new HoldfastError("overloaded", { reason, name, limit: this.#max });
  }

  #schedule(reader: Reader, queue: Set<Reader>): void {
    if (reader.feed === undefined || reader.res.writableNeedDrain) return;
    if (!this.#live.has(reader) && !this.#behind.has(reader)) queue.add(reader);
    this.#scheduleTick();
  }

  #scheduleTick(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.#clock.soon(this.#tick);
  }

  readonly #tick = (): void => {
    this.#isScheduled = false;
    for (const queue of [this.#live, this.#behind]) {
      let bytes = 0;
      for (const reader of queue) {
        queue.delete(reader);
        bytes += TURN_COST_BYTES + this.#sendPage(reader);
        if (bytes >= STREAM_TICK_BYTES_MAX) break;
      }
    }
    if (this.#live.size + this.#behind.size > 0) this.#scheduleTick();
  };

  /** Sends at most one page, and returns the cost in bytes. */
  #sendPage(reader: Reader): number {
    const { feed, res } = reader;
    if (feed === undefined) return 0;
    let text = "";
    try {
      for (const event of feed.take()) {
        text += eventText(event);
        reader.position = event.id;
      }
    } catch (error) {
      // After `stream-trimmed`, the client reconnects and gets the error as a response.
      if (!(error instanceof HoldfastError)) this.#onInternalError(error);
      this.#interrupt(reader);
      return 0;
    }
    if (text !== "") res.write(text, "latin1");
    if (feed.isOver) {
      this.#release(reader);
      res.end();
    } else if (feed.hasMore) {
      this.#schedule(reader, this.#behind);
      return Math.max(text.length, PAGE_BYTES);
    }
    return text.length;
  }

  #setTimer(reader: Reader): void {
    const ms = Math.min(STREAM_HEARTBEAT_MS, reader.expiresAt - this.#engine.now());
    reader.stopTimer = this.#clock.after(ms, () => {
      const { feed, res } = reader;
      if (feed === undefined || reader.expiresAt <= this.#engine.now()) return this.#interrupt(reader);
      this.#setTimer(reader);
      if (res.writableNeedDrain) return;
      // Report the entries that the feed has skipped, so that their removal does not invalidate the client's position.
      const hasSkipped = !feed.hasMore && feed.position !== reader.position;
      if (hasSkipped) reader.position = feed.position;
      res.write(hasSkipped ? `id: ${reader.position}\n\n` : ":\n\n");
    });
  }

  /** Ends a response without waiting for a client that is not reading. Clients discard an incomplete event. */
  #interrupt(reader: Reader): void {
    this.#release(reader);
    if (reader.res.writableLength > 0) reader.res.destroy();
    else reader.res.end();
  }

  #release(reader: Reader): void {
    reader.feed?.close();
    reader.feed = undefined;
    reader.stopTimer();
    this.#live.delete(reader);
    this.#behind.delete(reader);
  }
}

/** Returns the bytes of an event as Latin-1 text, which avoids decoding the value. Clients rely on `value` being last. */
function eventText(event: RawStreamEvent): string {
  const { id } = event;
  if (event.type !== "item") return `id: ${id}\ndata: ${JSON.stringify(event)}\n\n`;
  const execution = event.execution === undefined ? "" : `,"execution":${event.execution}`;
  const fields = `"type":"item","id":"${id}","invocationId":"${event.invocationId}"${execution}`;
  return `id: ${id}\ndata: {${fields}${valueField(event.value)}}\n\n`;
}

/** Embeds only single-line JSON. A line break would start a new field, and other text could escape from the object. */
function valueField(value: Uint8Array): string {
  if (value.length === 0) return "";
  const bytes = Buffer.from(value.buffer, value.byteOffset, value.length);
  const text = isCertainlyJson(value, DEPTH_MAX) ? bytes.toString("latin1") : "\n";
  return /[\r\n]/.test(text) ? `,"base64":"${bytes.toString("base64")}"` : `,"value":${text}`;
}
