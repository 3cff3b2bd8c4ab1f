/**
 * Simulates the readers of streams and the senders of events. They use the engine directly, as its HTTP routes do, because
 * the simulated HTTP client cannot read a response incrementally.
 */

import { decodeValue, encodeValue, HoldfastError, type StreamEvent } from "@holdfast/protocol";
import { buildEmitEventRecord, StreamFeed, type Engine } from "@holdfast/server/internals";

import type { WorldEvent } from "../invariants/world-event.ts";
import type { Lifetime } from "./lifetime.ts";

export type ReadOperation = {
  readonly kind: "read";
  readonly stream: string;
  /** If set, the reader follows only the invocation of this submission. */
  readonly of?: number;
  readonly from: "start" | "now";
  /** The time that the reader needs for one page. */
  readonly delayMs: number;
  /** The reader drops its connection after this many events, even within a page. */
  readonly eventsMax: number;
};

/** An event with an ID is sent until the engine accepts it. Any other event is sent once. */
export type EmitOperation = {
  readonly kind: "emit";
  readonly name: string;
  readonly key: string;
  readonly eventId?: string;
};

export type StreamClientsOptions = {
  /** The lifetime of the clients. */
  readonly lifetime: Lifetime;
  /** Returns the process that runs the active engine. */
  readonly server: () => { readonly engine: Engine | undefined; readonly lifetime: Lifetime } | undefined;
  readonly emit: (event: WorldEvent) => void;
};

const AGAIN_MS = 700;

export class StreamClients {
  readonly #options: StreamClientsOptions;
  /** The functions that repeat the work that is in flight on an engine. */
  readonly #inFlight = new Set<() => void>();

  constructor(options: StreamClientsOptions) {
    this.#options = options;
  }

  /** Call when an engine has started. All clients move to that engine. */
  reconnect(): void {
    for (const again of this.#inFlight) again();
  }

  /** Registers work that is repeated by `again` or by a new engine, whichever comes first, unless `end` was called. */
  #begin(repeat: () => void): { again(): void; end(): void; isOver(): boolean } {
    const again = (): void => {
      if (this.#inFlight.delete(again)) this.#options.lifetime.after(AGAIN_MS, repeat);
    };
    this.#inFlight.add(again);
    return { again, end: () => void this.#inFlight.delete(again), isOver: () => !this.#inFlight.has(again) };
  }

  send(id: number, operation: EmitOperation): void {
    const { name, key, eventId } = operation;
    const work = this.#begin(() => this.send(id, operation));
    if (eventId === undefined) work.end();
    const server = this.#options.server();
    const engine = server?.engine;
    if (server === undefined || engine === undefined) return work.again();
    server.lifetime.after(0, () => {
      const event = { name, key, id: eventId, value: encodeValue(`operation ${id}`) };
      engine
        .propose(buildEmitEventRecord(engine, event))
        .then(({ ok }) => (ok ? work.end() : work.again()), work.again);
    });
  }

  /** `after` is the reader's position, if it has one. */
  read(reader: number, operation: ReadOperation, invocationId: string | undefined, after?: string): void {
    const { stream, from, delayMs, eventsMax } = operation;
    const { emit } = this.#options;
    let position = after;
    let feed: StreamFeed | undefined;
    let isScheduled = false;
    let count = 0;
    const work = this.#begin(() => {
      feed?.close();
      this.read(reader, operation, invocationId, position);
    });
    const server = this.#options.server();
    const engine = server?.engine;
    if (server === undefined || engine === undefined) return work.again();
    const fail = (error: unknown): void => {
      if (work.isOver() || !server.lifetime.isAlive) return;
      const code = error instanceof HoldfastError ? error.code : undefined;
      if (code !== "stream-trimmed" && code !== "invocation-not-found") return work.again();
      emit({ kind: "reader-rejected", reader, stream, code });
      position = undefined;
      if (invocationId === undefined) work.again();
      else work.end();
    };
    const take = (): void => {
      isScheduled = false;
      if (feed === undefined || work.isOver()) return;
      for (const stored of takeFrom(feed, fail)) {
        const event: StreamEvent =
          stored.type === "item" ? { ...stored, value: decodeValue(stored.value) } : stored;
        position = event.id;
        emit({ kind: "reader-received", reader, event });
        if (++count === eventsMax && !feed.isOver) return work.again();
      }
      if (feed.isOver) work.end();
      else if (feed.hasMore) wake();
    };
    const wake = (): void => {
      if (!isScheduled) server.lifetime.after(delayMs, take);
      isScheduled = true;
    };
    const opened = (given: StreamFeed): void => {
      if (work.isOver() || !server.lifetime.isAlive) return given.close();
      feed = given;
      emit({ kind: "reader-opened", reader, stream, invocationId, after, position: feed.position });
      // A reader from "now" must not skip what is written before it reconnects.
      if (from === "now") position ??= feed.position;
      wake();
    };
    server.lifetime.after(0, () => {
      StreamFeed.open(engine, { name: stream, from, after, invocationId }, wake).then(opened, fail);
    });
  }
}

/** Any error other than `stream-trimmed` is a bug, and ends the run. */
function takeFrom(feed: StreamFeed, fail: (error: unknown) => void): ReturnType<StreamFeed["take"]> {
  try {
    return feed.take();
  } catch (error) {
    if (!(error instanceof HoldfastError && error.code === "stream-trimmed")) throw error;
    fail(error);
    return [];
  }
}
