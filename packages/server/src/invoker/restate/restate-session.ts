/**
 * One attempt of a handler with Restate's SDK: an HTTP request whose body has the engine's messages, and whose response has those
 * of the SDK.
 *
 * Ending the request's body asks the SDK to suspend, and the engine can send nothing after that. In request/response mode the
 * body ends right after the journal. When the suspension arrives, the fold looks for entries that were added meanwhile.
 */

import type { IncomingHttpHeaders } from "node:http";

import { isCancel, type JournalEntry } from "@holdfast/engine";
import {
  encodeMessage,
  encodeRestateStart,
  MessageType,
  ProtocolError,
  type StartMessage,
  endsAttempt,
} from "@holdfast/protocol";

import type { Clock } from "../../base/clock.ts";
import type { Session, SessionListener } from "../wire.ts";
import type { Exchange, ExchangeListener, ExchangeRequest, Transport } from "./exchange.ts";
import { isAdvisory, readAwaitingOn, readIncoming, WANTS_ACK } from "./incoming-message.ts";
import { sentBody } from "./outgoing-journal.ts";
import { refusalOf } from "./refused-attempt.ts";
import {
  RESTATE_HEADER_BYTES,
  RestateFrameReader,
  writeRestateFrame,
  type RestateFrame,
} from "./restate-frame.ts";
import { ToldNotifications } from "./told-notifications.ts";

/** Small frames are combined up to this size. */
const CHUNK_BYTES = 64 * 1024;
/** Most bytes of messages that wait to be recorded. Beyond this, the response is not read further. */
const UNCONSUMED_BYTES_MAX: number = 1024 * 1024;
/** Bytes that each message counts as besides its body, which may be empty. */
const MESSAGE_BYTES = 512;
/** Time limit for the end of a response, ms. An SDK ends it when it has read the end of the request. */
const DRAIN_TIMEOUT_MS = 5_000;

export type RestateSessionOptions = {
  readonly clock: Clock;
  readonly transport: Transport;
  readonly request: ExchangeRequest;
  /** Media type of request and response. */
  readonly contentType: string;
  readonly protocolVersion: number;
  /** Request/response mode: the request ends after the journal. */
  readonly isRequestResponse: boolean;
  readonly messageBytesMax: number;
};

export class RestateSession implements Session, ExchangeListener {
  missesCancel = false;
  readonly #options: RestateSessionOptions;
  readonly #listener: SessionListener;
  readonly #reader: RestateFrameReader;
  readonly #exchange: Exchange;
  /** Frames to write, in order. The first `#sent` are already written. */
  #queue: Array<{ readonly type: number; readonly body: Uint8Array }> = [];
  #sent = 0;
  #isWritable = false;
  #isPumpScheduled = false;
  /** The request ends after the queue. */
  #isHalfClosed: boolean;
  #hasEnded = false;
  readonly #told: ToldNotifications;
  /** Completion ids of proposals that need a separate acknowledgement. */
  readonly #wantAck = new Set<number>();
  /** Last report of what the handler waits for, not decoded yet. */
  #awaitingOn: Uint8Array | undefined;
  #unconsumed = 0;
  #isPaused = false;
  #hasHead = false;
  /** The session has ended for the listener. The exchange may still be draining. */
  #isOver = false;
  #stopDraining: (() => void) | undefined;

  constructor(
    options: RestateSessionOptions,
    start: StartMessage,
    journal: readonly JournalEntry[],
    listener: SessionListener,
  ) {
    this.#options = options;
    this.#listener = listener;
    this.#reader = new RestateFrameReader(options.messageBytesMax);
    this.#told = new ToldNotifications(options.protocolVersion);
    this.#queue.push({ type: MessageType.Start, body: encodeRestateStart(start, options.protocolVersion) });
    for (const entry of journal) this.#enqueue(entry);
    this.#isHalfClosed = options.isRequestResponse;
    this.#exchange = options.transport.open(options.request, this);
  }

  // -- what the engine says --

  deliver(entry: JournalEntry): void {
    if (this.#isHalfClosed && isCancel(entry)) this.missesCancel = true;
    if (this.#isHalfClosed || this.#isOver) return;
    this.#enqueue(entry);
    this.#schedulePump();
  }

  /** Acknowledges a step with its completion, or with a short message if the SDK asked for that, because it knows the result. */
  ackRun(completionId: number, entry: JournalEntry): void {
    if (!this.#wantAck.delete(completionId)) {
      this.deliver(entry);
      return;
    }
    if (this.#isHalfClosed || this.#isOver) return;
    this.#told.noteCompletion(completionId);
    const ack = { type: MessageType.RunAck, completionId } as const;
    this.#queue.push({ type: ack.type, body: encodeMessage(ack) });
    this.#schedulePump();
  }

  requestSuspend(): void {
    if (this.#isHalfClosed || this.#isOver) return;
    this.#isHalfClosed = true;
    this.#schedulePump();
  }

  /** From version 7 of the protocol on, SDKs report this by themselves whenever it changes. */
  askAwaited(): boolean {
    const body = this.#awaitingOn;
    const awaiting = body === undefined || this.#isOver ? undefined : readAwaitingOn(body);
    if (body === undefined || awaiting === undefined) return false;
    queueMicrotask(() => {
      if (!this.#isOver) this.#listener.onMessage(awaiting, body, 0);
    });
    return true;
  }

  abort(_reason: string): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#exchange.cancel();
  }

  consumed(bytes: number): void {
    this.#unconsumed -= bytes;
    if (!this.#isPaused || this.#unconsumed > UNCONSUMED_BYTES_MAX / 2) return;
    this.#isPaused = false;
    this.#exchange.resume();
  }

  #enqueue(entry: JournalEntry): void {
    this.#told.note(entry);
    this.#queue.push({ type: entry.type, body: sentBody(entry, this.#options.protocolVersion) });
  }

  /** Writes all messages of a turn together. */
  #schedulePump(): void {
    if (this.#isPumpScheduled) return;
    this.#isPumpScheduled = true;
    queueMicrotask(() => {
      this.#isPumpScheduled = false;
      this.#pump();
    });
  }

  #pump(): void {
    while (this.#isWritable && this.#sent < this.#queue.length) {
      this.#isWritable = this.#exchange.write(this.#nextChunk());
    }
    if (this.#sent < this.#queue.length) return;
    this.#queue = [];
    this.#sent = 0;
    if (!this.#isHalfClosed || this.#hasEnded || !this.#isWritable) return;
    this.#hasEnded = true;
    this.#exchange.end();
  }

  /** Returns the next frames that fit into a chunk, at least one. */
  #nextChunk(): Uint8Array {
    let bytes = 0;
    let end = this.#sent;
    for (; end < this.#queue.length; end++) {
      const more = RESTATE_HEADER_BYTES + (this.#queue[end]?.body.length ?? 0);
      if (bytes > 0 && bytes + more > CHUNK_BYTES) break;
      bytes += more;
    }
    const chunk = new Uint8Array(bytes);
    let at = 0;
    for (const { type, body } of this.#queue.slice(this.#sent, end)) {
      at = writeRestateFrame(chunk, at, type, body);
    }
    this.#sent = end;
    return chunk;
  }

  // -- what the SDK says --

  onWritable(): void {
    this.#isWritable = true;
    this.#pump();
  }

  onHead(status: number, headers: IncomingHttpHeaders): void {
    this.#hasHead = true;
    if (this.#isOver) return;
    const { contentType, clock } = this.#options;
    const refusal = refusalOf(status, headers, contentType, clock.now());
    if (refusal === undefined) return;
    this.#isOver = true;
    this.#exchange.cancel();
    this.#listener.onLost(refusal.code, refusal.reason, true, refusal.next);
  }

  onData(chunk: Uint8Array): void {
    // Nothing is expected after the last message. Read on, so that the response can end.
    if (this.#isOver) return;
    try {
      this.#reader.push(chunk, (frame) => this.#take(frame));
    } catch (error) {
      this.#violated(error);
    }
    if (this.#isOver || this.#isPaused || this.#unconsumed <= UNCONSUMED_BYTES_MAX) return;
    this.#isPaused = true;
    this.#exchange.pause();
  }

  #take(frame: RestateFrame): void {
    if (this.#isOver) return;
    const { protocolVersion } = this.#options;
    if (isAdvisory(frame, protocolVersion)) {
      // Decoded only on request, because it may come very often.
      this.#awaitingOn = frame.body.slice();
      return;
    }
    let { message, body } = readIncoming(frame, protocolVersion);
    if (message.type === MessageType.Suspension) {
      message = this.#told.withoutTold(message, this.#hasEnded);
      body = encodeMessage(message);
    } else if (message.type === MessageType.ProposeRunCompletion && frame.flags === WANTS_ACK) {
      this.#wantAck.add(message.completionId);
    }
    const bytes = MESSAGE_BYTES + body.length;
    this.#unconsumed += bytes;
    if (endsAttempt(message)) this.#drain();
    this.#listener.onMessage(message, body, bytes);
  }

  /** Ends the request, because the SDK reads it to its end before it ends its response. */
  #drain(): void {
    this.#isOver = true;
    this.#isHalfClosed = true;
    this.#queue = [];
    this.#sent = 0;
    if (!this.#hasEnded) {
      this.#hasEnded = true;
      this.#exchange.end();
    }
    if (this.#isPaused) this.#exchange.resume();
    this.#stopDraining = this.#options.clock.after(DRAIN_TIMEOUT_MS, () => this.#exchange.cancel());
  }

  #violated(error: unknown): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#exchange.cancel();
    const reason = error instanceof Error ? error.message : String(error);
    if (error instanceof ProtocolError && error.reason === "frame-too-large") {
      // A retry would fail in the same way, because the same code would send the same message.
      this.#listener.onLost("message-too-large", reason, true);
    } else {
      this.#listener.onLost("protocol-violation", reason, true, { isCounted: true });
    }
  }

  onEnd(): void {
    this.#stopDraining?.();
    if (this.#isOver) return;
    this.#isOver = true;
    this.#exchange.cancel();
    const where = this.#reader.isBetweenFrames ? "without saying how the attempt ended" : "within a message";
    this.#listener.onLost("connection-lost", `The endpoint ended its response ${where}`, true);
  }

  onBroken(reason: string, isReached: boolean): void {
    this.#stopDraining?.();
    if (this.#isOver) return;
    this.#isOver = true;
    const what = this.#hasHead ? "The session was cut off" : "The endpoint cannot be reached";
    this.#listener.onLost("connection-lost", `${what}: ${reason}`, isReached);
  }
}
