/**
 * The native transport: one connection between the engine and an SDK that carries all sessions.
 *
 * The protocol version is part of the upgrade handshake. After the upgrade, both directions carry frames. A frame is a
 * 16-byte big-endian header followed by a body.
 * | bytes | content                                                                                    |
 * |-------|--------------------------------------------------------------------------------------------|
 * | 0-3   | length of the body                                                                         |
 * | 4-5   | type: a message type from `message.ts`, or a `FrameType` for the connection itself         |
 * | 6-7   | flags: none are defined, so they are 0 and receivers ignore them                           |
 * | 8-11  | session: assigned by the engine, starting at 1, never reused on a connection; 0 means the  |
 * |       | connection itself                                                                          |
 * | 12-15 | check word over the preceding twelve bytes, see `transportHeaderChecksum`                                |
 *
 * Credit bounds the bytes of a session that are in flight in one direction. It counts the bodies of message frames,
 * including Start, but not their headers. A frame may be sent while any credit is left, and may overdraw it, so no message
 * has to be split. The receiver returns credit for exactly the body bytes that it has processed.
 *
 * A session starts with a Start frame from the engine, and ends with End, Suspension, Error or CloseSession. The receiver
 * drops later frames of that session, because they were already in flight when it ended.
 */

import { formatInvocationId, parseInvocationId, RAW_INVOCATION_ID_BYTES } from "../ids.ts";
import { ProtobufReader } from "../protobuf-reader.ts";
import { ProtobufWriter } from "../protobuf-writer.ts";
import { ProtocolError } from "../protocol-error.ts";
import { concatBytes } from "../values/bytes.ts";
import { writeProtocolMessage } from "./message-codec.ts";
import type { ProtocolMessage } from "./message.ts";

export const FRAME_HEADER_BYTES = 16;
/** The default size limit of one body. Larger bodies are rejected before anything is buffered. */
export const FRAME_BODY_BYTES_MAX: number = 32 * 1024 * 1024;
/** The number of body bytes that a sender may send in a new session before the receiver returns credit. */
export const INITIAL_SESSION_CREDIT_BYTES: number = 1024 * 1024;

/** The types of frames that apply to the connection or to a whole session. No message type uses these codes. */
export const FrameType = {
  /** Session 0, with any body. The receiver responds with a Pong that has the same body. */
  Ping: 0xfc00,
  Pong: 0xfc01,
  /** The session ends without a result: the engine aborts the attempt, or the SDK has lost it. Body `{1: reason}`. */
  CloseSession: 0xfc02,
  /** Grants the sender additional body bytes in this session, or on the connection if the session is 0. Body `{1: bytes}`. */
  Credit: 0xfc03,
  /** Session 0. Announces that no new sessions may start on this connection. Running sessions continue. Body `{1: reason}`. */
  GoAway: 0xfc04,
  /**
   * Session 0, from the SDK. Lists the invocations whose step functions the SDK's process is executing, because a step
   * function can outlive its attempt. Body `{1: raw invocation id, repeated; 2: true if the list continues in the next
   * frame; 3: the maximum number of concurrent sessions}`. Sent only if the engine requested the instance id
   * (`INSTANCE_ID_HEADER`). The first list, which may be empty, precedes all other frames and announces the session limit. Later
   * lists are sent when necessary.
   */
  AtWork: 0xfc05,
} as const;

export type TransportFrame = {
  readonly type: number;
  readonly flags: number;
  readonly session: number;
  /** May be a view into the received chunk. Copy any part that must outlive the chunk. */
  readonly body: Uint8Array;
  /** Length of a body that was skipped because it is too large; `body` is then empty. Only with the option `tooLarge: "skip"`. */
  readonly skippedBytes?: number;
};

const CHECK_SEED = 0x484f4c44;
/** The initial allocation for a body that arrives in pieces, so that a header alone cannot cause a 32 MiB allocation. */
const FIRST_BODY_BYTES = 256 * 1024;
const EMPTY = new Uint8Array(0);
/** Byte fields above this size are sent without copying. For smaller ones, a copy is cheaper than sending another buffer. */
const COPIED_BYTES_MAX = 16 * 1024;
/**
 * The maximum number of ids in one AtWork frame. This keeps the frame below 1 KiB, which is smaller than any practical
 * message size limit.
 */
const AT_WORK_IDS_MAX = 32;

/**
 * Computes the header's check word, which lets the decoder detect that it has lost frame alignment. Without it, any four
 * bytes would be accepted as a length. It is not a checksum of the body, because the underlying transport already provides
 * one.
 */
export function transportHeaderChecksum(length: number, typeAndFlags: number, session: number): number {
  return (
    (CHECK_SEED ^
      length ^
      ((typeAndFlags << 11) | (typeAndFlags >>> 21)) ^
      ((session << 7) | (session >>> 25))) >>>
    0
  );
}

/**
 * Splits a byte stream into frames. Once the decoder has thrown, the connection is unusable, because the start of the next
 * frame is unknown.
 */
export class FrameDecoder {
  readonly #bodyBytesMax: number;
  readonly #skipsTooLarge: boolean;
  readonly #header = new Uint8Array(FRAME_HEADER_BYTES);
  readonly #headerView = new DataView(this.#header.buffer);
  #headerFilled = 0;
  #type = 0;
  #flags = 0;
  #session = 0;
  #length = 0;
  #body: Uint8Array = EMPTY;
  #bodyFilled = 0;

  /**
   * @param options.tooLarge How to handle a session's frame that exceeds `maxBodyBytes`: "throw" (default) or "skip". "skip"
   * discards the body as it arrives, so that one session's error does not close the connection for the others.
   */
  constructor(options?: { readonly maxBodyBytes?: number; readonly tooLarge?: "throw" | "skip" }) {
    this.#bodyBytesMax = options?.maxBodyBytes ?? FRAME_BODY_BYTES_MAX;
    this.#skipsTooLarge = options?.tooLarge === "skip";
  }

  /**
   * Returns the frames that `chunk` completes, in order. Throws `ProtocolError` on invalid input. In that case, earlier
   * frames in the same chunk are discarded too.
   */
  push(chunk: Uint8Array): readonly TransportFrame[] {
    const frames: TransportFrame[] = [];
    let position = 0;
    while (position < chunk.length) {
      if (this.#headerFilled < FRAME_HEADER_BYTES) {
        position = this.#takeHeader(chunk, position);
        if (this.#headerFilled < FRAME_HEADER_BYTES) break;
      }
      position = this.#takeBody(chunk, position, frames);
    }
    return frames;
  }

  /** True if no partial frame is buffered, so that the stream can end cleanly here. */
  get isBetweenFrames(): boolean {
    return this.#headerFilled === 0;
  }

  #takeHeader(chunk: Uint8Array, position: number): number {
    const header = this.#header;
    let filled = this.#headerFilled;
    let at = position;
    while (filled < FRAME_HEADER_BYTES && at < chunk.length) header[filled++] = chunk[at++] ?? 0;
    this.#headerFilled = filled;
    if (filled === FRAME_HEADER_BYTES) this.#readHeader();
    return at;
  }

  #readHeader(): void {
    const view = this.#headerView;
    const length = view.getUint32(0);
    const typeAndFlags = view.getUint32(4);
    const session = view.getUint32(8);
    if (view.getUint32(12) !== transportHeaderChecksum(length, typeAndFlags, session)) {
      throw new ProtocolError(
        "frame-header-invalid",
        "Expected a frame header, but the stream contains other data",
      );
    }
    if (length > this.#bodyBytesMax && !(this.#skipsTooLarge && session !== 0)) {
      throw new ProtocolError(
        "frame-too-large",
        `A frame of ${length} bytes exceeds maxBodyBytes (${this.#bodyBytesMax})`,
      );
    }
    this.#length = length;
    this.#type = typeAndFlags >>> 16;
    this.#flags = typeAndFlags & 0xffff;
    this.#session = session;
    this.#bodyFilled = 0;
  }

  #takeBody(chunk: Uint8Array, position: number, frames: TransportFrame[]): number {
    const missing = this.#length - this.#bodyFilled;
    const available = chunk.length - position;
    if (this.#length > this.#bodyBytesMax) return this.#skipBody(chunk, position, frames);
    if (available < missing) {
      this.#keep(chunk.subarray(position));
      return chunk.length;
    }
    let body: Uint8Array;
    if (this.#bodyFilled === 0) {
      body = this.#length === 0 ? EMPTY : chunk.subarray(position, position + missing);
    } else {
      this.#keep(chunk.subarray(position, position + missing));
      body = this.#body.subarray(0, this.#length);
      this.#body = EMPTY;
    }
    frames.push({ type: this.#type, flags: this.#flags, session: this.#session, body });
    this.#headerFilled = 0;
    return position + missing;
  }

  #skipBody(chunk: Uint8Array, position: number, frames: TransportFrame[]): number {
    const count = Math.min(this.#length - this.#bodyFilled, chunk.length - position);
    this.#bodyFilled += count;
    if (this.#bodyFilled === this.#length) {
      const skippedBytes = this.#length;
      frames.push({
        type: this.#type,
        flags: this.#flags,
        session: this.#session,
        body: EMPTY,
        skippedBytes,
      });
      this.#headerFilled = 0;
    }
    return position + count;
  }

  #keep(part: Uint8Array): void {
    const filled = this.#bodyFilled + part.length;
    if (filled > this.#body.length) {
      const larger = new Uint8Array(Math.min(this.#length, Math.max(FIRST_BODY_BYTES, filled * 2)));
      larger.set(this.#body.subarray(0, this.#bodyFilled), 0);
      this.#body = larger;
    }
    this.#body.set(part, this.#bodyFilled);
    this.#bodyFilled = filled;
  }
}

/** The part of a socket that sends frames. */
export interface FrameSink {
  /** Returns false if the caller should wait before it writes more. */
  write(bytes: Uint8Array): boolean;
  /** Buffers writes until `uncork`, and then sends them together. */
  cork?(): void;
  uncork?(): void;
}

/** Collects frames for one socket write. Large byte fields are not copied: they must not change after they were appended. */
export class FrameWriter {
  readonly #writer: ProtobufWriter;
  /**
   * The output that precedes the current content of `#writer`. It consists of bytes taken from `#writer` earlier, and byte
   * fields that were not copied.
   */
  #chunks: Uint8Array[] = [];
  #chunkBytes = 0;
  readonly #bodyBytesMax: number;

  /** @param options.copiedBytesMax Tests lower this so that more byte fields are sent without copying. */
  constructor(options?: {
    readonly maxBodyBytes?: number;
    readonly bufferSize?: number;
    readonly copiedBytesMax?: number;
  }) {
    this.#writer = new ProtobufWriter(
      options?.bufferSize ?? 64 * 1024,
      options?.copiedBytesMax ?? COPIED_BYTES_MAX,
    );
    this.#bodyBytesMax = options?.maxBodyBytes ?? FRAME_BODY_BYTES_MAX;
  }

  /** The number of bytes that are waiting for `take` or `writeTo`. */
  get length(): number {
    return this.#chunkBytes + this.#writer.length;
  }

  /** Appends a frame with an encoded body. Returns the body length, which counts against the session's credit. */
  append(type: number, session: number, body: Uint8Array = EMPTY): number {
    const start = this.#writer.gap(FRAME_HEADER_BYTES);
    this.#writer.raw(body);
    return this.#end(start, type, session);
  }

  /** Appends a message, encoded in place. Returns the body length, which counts against the session's credit. */
  appendMessage(session: number, message: ProtocolMessage): number {
    const start = this.#writer.gap(FRAME_HEADER_BYTES);
    try {
      writeProtocolMessage(this.#writer, message);
    } catch (error) {
      this.#writer.truncate(start);
      throw error;
    }
    return this.#end(start, message.type, session);
  }

  appendPing(payload: Uint8Array = EMPTY): void {
    this.append(FrameType.Ping, 0, payload);
  }

  appendPong(payload: Uint8Array): void {
    this.append(FrameType.Pong, 0, payload);
  }

  appendCloseSession(session: number, reason: string): void {
    const start = this.#writer.gap(FRAME_HEADER_BYTES);
    this.#writer.string(1, reason);
    this.#end(start, FrameType.CloseSession, session);
  }

  appendCredit(session: number, bytes: number): void {
    const start = this.#writer.gap(FRAME_HEADER_BYTES);
    this.#writer.uint32(1, bytes);
    this.#end(start, FrameType.Credit, session);
  }

  appendGoAway(reason: string): void {
    const start = this.#writer.gap(FRAME_HEADER_BYTES);
    this.#writer.string(1, reason);
    this.#end(start, FrameType.GoAway, 0);
  }

  /** Appends the list in as many frames as it needs, at least one. */
  appendAtWork(
    invocationIds: readonly string[],
    { sessionsMax = 0, fetchesState, keepsResults }: ProcessTraits = {},
  ): void {
    let at = 0;
    do {
      const start = this.#writer.gap(FRAME_HEADER_BYTES);
      for (const id of invocationIds.slice(at, at + AT_WORK_IDS_MAX)) {
        const raw = parseInvocationId(id);
        if (raw !== undefined) this.#writer.bytes(1, raw);
      }
      at += AT_WORK_IDS_MAX;
      this.#writer.bool(2, at < invocationIds.length);
      this.#writer.uint32(3, Math.min(sessionsMax, 2 ** 32 - 1));
      this.#writer.bool(4, fetchesState === true);
      this.#writer.bool(5, keepsResults === true);
      this.#end(start, FrameType.AtWork, 0);
    } while (at < invocationIds.length);
  }

  /** Returns everything appended since the last `take`. The caller owns the bytes. */
  take(): Uint8Array {
    return this.#chunks.length === 0 ? this.#writer.take() : concatBytes(this.#takeChunks());
  }

  /** Writes everything appended since the last `take`. Returns what the last `write` returned. */
  writeTo(sink: FrameSink): boolean {
    if (this.#chunks.length === 0) return sink.write(this.#writer.take());
    sink.cork?.();
    let isTaken = true;
    for (const chunk of this.#takeChunks()) isTaken = sink.write(chunk);
    sink.uncork?.();
    return isTaken;
  }

  #takeChunks(): readonly Uint8Array[] {
    const chunks = this.#chunks;
    this.#chunks = [];
    this.#chunkBytes = 0;
    if (this.#writer.length > 0) chunks.push(this.#writer.take());
    return chunks;
  }

  #end(start: number, type: number, session: number): number {
    const { reference } = this.#writer;
    const length = this.#writer.length - start - FRAME_HEADER_BYTES + (reference?.bytes.length ?? 0);
    if (length > this.#bodyBytesMax) {
      this.#writer.truncate(start);
      throw new ProtocolError(
        "frame-too-large",
        `A message of ${length} bytes exceeds maxBodyBytes (${this.#bodyBytesMax})`,
      );
    }
    const typeAndFlags = (type << 16) >>> 0;
    const checksum = transportHeaderChecksum(length, typeAndFlags, session);
    this.#writer.fillGap(start, length, typeAndFlags, session, checksum);
    if (reference !== undefined) {
      this.#chunks.push(this.#writer.takeReference(reference), reference.bytes);
      this.#chunkBytes += reference.at + reference.bytes.length;
    }
    return length;
  }
}

/** The reason in a CloseSession or GoAway frame. */
export function decodeSessionEndReason(body: Uint8Array): string {
  const reader = new ProtobufReader();
  reader.open(body);
  let reason = "";
  for (let field = reader.next(); field !== 0; field = reader.next()) {
    if (field === 1) reason = reader.string();
    else reader.skip();
  }
  return reason;
}

/** The bytes a Credit frame grants. */
export function decodeCreditFrame(body: Uint8Array): number {
  const reader = new ProtobufReader();
  reader.open(body);
  let bytes = 0;
  for (let field = reader.next(); field !== 0; field = reader.next()) {
    if (field === 1) bytes = reader.uint32();
    else reader.skip();
  }
  return bytes;
}

/** What a handler process announces in its first AtWork list. */
type ProcessTraits = {
  readonly sessionsMax?: number | undefined;
  /** The SDK supports `StartMessage.servesState`. */
  readonly fetchesState?: boolean;
  /** The process keeps its unacknowledged step results when the server stops. Release 0.6.0 drops them. */
  readonly keepsResults?: boolean;
};

/** Decodes the body of an AtWork frame. Throws ProtocolError. */
export function decodeRunningStepsFrame(body: Uint8Array): ProcessTraits & {
  readonly invocationIds: readonly string[];
  readonly goesOn: boolean;
} {
  const reader = new ProtobufReader();
  reader.open(body);
  const invocationIds: string[] = [];
  let goesOn = false;
  let sessionsMax = 0;
  let fetchesState = false;
  let keepsResults = false;
  for (let field = reader.next(); field !== 0; field = reader.next()) {
    if (field === 1) invocationIds.push(invocationIdOf(reader.bytes()));
    else if (field === 2) goesOn = reader.bool();
    else if (field === 3) sessionsMax = reader.uint32();
    else if (field === 4) fetchesState = reader.bool();
    else if (field === 5) keepsResults = reader.bool();
    else reader.skip();
  }
  return {
    invocationIds,
    goesOn,
    ...(sessionsMax > 0 ? { sessionsMax } : {}),
    ...(fetchesState && { fetchesState }),
    ...(keepsResults && { keepsResults }),
  };
}

function invocationIdOf(raw: Uint8Array): string {
  if (raw.length === RAW_INVOCATION_ID_BYTES) return formatInvocationId(raw);
  throw new ProtocolError("value-invalid", `An invocation id has an invalid length of ${raw.length} bytes`);
}
