/**
 * A connection that uses Holdfast's own parser for as long as all of its requests are plain (see fast-path-request.ts). At the
 * first request that is not plain, the connection is permanently handed over to Node's server, along with all unprocessed
 * bytes.
 *
 * Requests are handled one at a time. Pipelined requests wait in a buffer. The connection stops reading while that buffer is
 * full.
 */

import type { ByteSocket } from "../byte-socket.ts";
import {
  FastPathParser,
  type FastPathHead,
  type FastPathRequest,
  type FastPathLimits,
} from "./fast-path-request.ts";
import { FastPathResponse, type ResponseSink } from "./fast-path-response.ts";
import { chunkMemoryBytes, type ReceiveBudget } from "./receive-budget.ts";

export type FastPathOptions = {
  readonly socket: ByteSocket;
  readonly limits: FastPathLimits;
  readonly keepAliveS: number;
  /** Returns the time for the `date` header, in epoch milliseconds. */
  readonly now: () => number;
  readonly budget: ReceiveBudget;
  /** Creates the response for a body that exceeds the receive budget. */
  readonly overBudget: () => string;
  /** Creates the response for a body that the client stops sending before it is complete. */
  readonly cutShort: () => string;
  readonly handle: (req: FastPathRequest, res: FastPathResponse) => void;
  /** Called when a response is complete and about to be sent. */
  readonly onResponse?: (res: FastPathResponse) => void;
  /** Hands the connection over to Node's server, along with the unprocessed bytes. */
  readonly handOver: (bytes: Uint8Array) => void;
  /** Called when the connection has been closed or handed over. */
  readonly onEnd: () => void;
};

const AHEAD_BYTES_MAX = 64 * 1024;

/**
 * The event that the connection is waiting for: a request ("idle"), the rest of a body ("body"), the server's response
 * ("answer"), or the client reading the response ("drain").
 */
type Phase = "idle" | "body" | "answer" | "drain" | "over";

export class FastPathConnection implements ResponseSink {
  readonly #options: FastPathOptions;
  readonly #reader: FastPathParser;
  #phase: Phase = "idle";
  /** The bytes that have been received but not processed yet. */
  #received: Buffer | undefined;
  /** The chunks of an incomplete body. */
  #chunks: Buffer[] = [];
  #head: FastPathHead | undefined;
  #missing = 0;
  /** The amount of the budget that the chunks use. */
  #reservedBytes = 0;
  #response: FastPathResponse | undefined;
  #isReading = false;
  /** Number of sweeps since `#phase` last changed. */
  #age = 0;
  #hasServed = false;
  /** True if the client has closed its sending side. It may still be waiting for responses. */
  #hasEnded = false;

  constructor(options: FastPathOptions) {
    this.#options = options;
    this.#reader = new FastPathParser(options.limits);
    const { socket } = options;
    socket.on("data", this.#onData);
    socket.on("drain", this.#onDrain);
    socket.on("end", this.#onEnd);
    socket.on("error", this.#onError);
    socket.on("close", this.#onClose);
  }

  get isOpen(): boolean {
    return this.#phase !== "over" && !this.#options.socket.destroyed;
  }

  /**
   * How long the connection has been waiting for the client to send a request or the rest of one, measured in calls to
   * `sweep`. Undefined if the connection is waiting for something else.
   */
  get owed(): { readonly sweeps: number; readonly what: "request" | "rest" | "next request" } | undefined {
    if (this.#phase === "body") return { sweeps: this.#age, what: "rest" };
    if (this.#phase !== "idle") return undefined;
    return { sweeps: this.#age, what: this.#hasServed ? "next request" : "request" };
  }

  sweep(): void {
    this.#age += 1;
  }

  /** Closes the connection immediately if it is idle, and otherwise after the current response. */
  endSoon(): void {
    if (this.#response === undefined) this.destroy();
    else this.#response.shouldKeepAlive = false;
  }

  destroy(): void {
    this.#options.socket.destroy();
    this.#onClose();
  }

  /** Sends a complete error response for input that could not be handled as a request, and closes the connection. */
  refuse(response: string): void {
    this.#release();
    const { socket } = this.#options;
    socket.end(response, () => void socket.destroy());
  }

  readonly #onData = (chunk: Buffer): void => {
    if (this.#phase === "body") {
      this.#addToBody(chunk);
      return;
    }
    this.#received = this.#received === undefined ? chunk : Buffer.concat([this.#received, chunk]);
    if (this.#phase === "idle") this.#readRequests();
    // Pause the socket only when the read-ahead buffer is full, because a paused socket does not report that its client has
    // disconnected.
    else if (this.#received.length > AHEAD_BYTES_MAX) this.#options.socket.pause();
    if (this.#phase === "answer") this.#options.socket.read?.(0);
  };

  /** Handles buffered requests in a loop, so that synchronous responses do not cause recursion. */
  #readRequests(): void {
    if (this.#isReading) return;
    this.#isReading = true;
    while (this.#phase === "idle" && this.#received !== undefined) this.#readRequest(this.#received);
    this.#isReading = false;
  }

  #readRequest(received: Buffer): void {
    const head = this.#reader.read(received);
    if (head === "unusual") {
      this.#handOver(received);
      return;
    }
    const end = head.headBytes + head.bodyBytes;
    const body = received.subarray(head.headBytes, end);
    this.#received = received.length > end ? received.subarray(end) : undefined;
    if (body.length === head.bodyBytes) {
      this.#handle(head, body);
      return;
    }
    this.#setPhase("body");
    this.#head = head;
    this.#missing = head.bodyBytes;
    if (this.#hasEnded) this.refuse(this.#options.cutShort());
    else this.#bufferChunk(body);
  }

  /** Buffers part of a body. If that exceeds the budget, closes the connection and returns false. */
  #bufferChunk(part: Buffer): boolean {
    if (part.length === 0) return true;
    const { budget, overBudget } = this.#options;
    const bytes = chunkMemoryBytes(part);
    if (!budget.take(bytes)) {
      this.refuse(overBudget());
      return false;
    }
    this.#reservedBytes += bytes;
    this.#chunks.push(part);
    this.#missing -= part.length;
    return true;
  }

  #dropChunks(): void {
    this.#options.budget.release(this.#reservedBytes);
    this.#reservedBytes = 0;
    this.#chunks = [];
  }

  #addToBody(chunk: Buffer): void {
    const head = this.#head;
    if (head === undefined) return;
    const part = chunk.subarray(0, this.#missing);
    if (!this.#bufferChunk(part) || this.#missing > 0) return;
    if (chunk.length > part.length) this.#received = chunk.subarray(part.length);
    const body = Buffer.concat(this.#chunks, head.bodyBytes);
    this.#dropChunks();
    this.#head = undefined;
    this.#handle(head, body);
    this.#readRequests();
  }

  #handle({ method, url, httpVersion, headers, headerCount }: FastPathHead, body: Uint8Array): void {
    const { socket, keepAliveS, handle, now } = this.#options;
    const response = new FastPathResponse(this, keepAliveS, now);
    this.#response = response;
    this.#setPhase("answer");
    if (this.#hasEnded) this.#endWithLast(response);
    handle({ method, url, httpVersion, headers, headerCount, socket, body }, response);
  }

  send(bytes: Uint8Array, keepAlive: boolean, rest?: Uint8Array): void {
    const { socket, onResponse } = this.#options;
    if (this.#response !== undefined) onResponse?.(this.#response);
    this.#response = undefined;
    this.#hasServed = true;
    if (!this.isOpen) return;
    const isTaken = rest === undefined ? socket.write(bytes) : writeBoth(socket, bytes, rest);
    if (!keepAlive) {
      this.#setPhase("over");
      this.#received = undefined;
      // Close both directions. A finished connection must not count toward the limit, even if the client keeps its side
      // open.
      socket.destroySoon();
      return;
    }
    this.#setPhase(isTaken ? "idle" : "drain");
    if (isTaken) this.#resumeReading();
  }

  #resumeReading(): void {
    if (this.#options.socket.isPaused()) this.#options.socket.resume();
    if (this.#received !== undefined) this.#readRequests();
  }

  readonly #onDrain = (): void => {
    if (this.#phase !== "drain") return;
    this.#setPhase("idle");
    this.#resumeReading();
  };

  #setPhase(phase: Phase): void {
    this.#phase = phase;
    this.#age = 0;
  }

  #handOver(bytes: Uint8Array): void {
    const { socket, handOver } = this.#options;
    this.#release();
    socket.off("error", this.#onError);
    if (!socket.destroyed) handOver(bytes);
  }

  /** Removes the socket listeners, except the one for errors, because an unhandled error would crash the process. */
  #release(): void {
    const { socket, onEnd } = this.#options;
    this.#phase = "over";
    this.#received = undefined;
    this.#dropChunks();
    socket.off("data", this.#onData);
    socket.off("drain", this.#onDrain);
    socket.off("end", this.#onEnd);
    socket.off("close", this.#onClose);
    onEnd();
  }

  readonly #onEnd = (): void => {
    this.#hasEnded = true;
    if (this.#phase === "body") this.refuse(this.#options.cutShort());
    else if (this.#response !== undefined) this.#endWithLast(this.#response);
    else if (this.#received === undefined) this.#options.socket.end();
  };

  #endWithLast(response: FastPathResponse): void {
    if (this.#received === undefined) response.shouldKeepAlive = false;
  }

  readonly #onError = (): void => {}; // "close" follows.

  readonly #onClose = (): void => {
    const response = this.#response;
    this.#response = undefined;
    this.#release();
    response?.closed();
  };
}

function writeBoth(socket: ByteSocket, first: Uint8Array, second: Uint8Array): boolean {
  socket.cork?.();
  socket.write(first);
  const isTaken = socket.write(second);
  socket.uncork?.();
  return isTaken;
}
