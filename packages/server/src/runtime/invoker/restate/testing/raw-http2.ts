/** A frame-level HTTP/2 server, for testing behavior that real HTTP/2 servers do not exhibit. */

import { createServer, type Socket } from "node:net";

import { listen, type Listener } from "../../../../base/http/testing/loopback.ts";

export const FrameType = { Data: 0, Headers: 1, Reset: 3, Settings: 4, GoAway: 7 } as const;
const END_STREAM = 1;
const END_HEADERS = 4;
const ACK = 1;
const PREFACE_BYTES = 24;
const FRAME_HEADER_BYTES = 9;
const INITIAL_WINDOW_SIZE = 4;
/** ":status: 200" in HPACK's static table. */
const STATUS_200 = Uint8Array.of(0x88);

type Http2Frame = { readonly type: number; readonly flags: number; readonly stream: number };

/** One connection. It ignores PINGs and never closes the socket, even after the client has closed its side. */
export class RawHttp2Connection {
  readonly received: Http2Frame[] = [];
  isEnded = false;
  isClosed = false;
  readonly #socket: Socket;
  #unread: Uint8Array = new Uint8Array(0);
  #hasPreface = false;

  constructor(socket: Socket, onFrame: (frame: Http2Frame) => void) {
    this.#socket = socket;

    socket.on("end", () => {
      this.isEnded = true;
    });
    socket.on("close", () => {
      this.isClosed = true;
    });
    socket.on("data", (chunk) => {
      this.#unread = Buffer.concat([this.#unread, chunk]);
      for (let frame = this.#next(); frame !== undefined; frame = this.#next()) {
        this.received.push(frame);
        if (frame.type === FrameType.Settings && frame.flags !== ACK) this.#send(FrameType.Settings, ACK, 0);
        onFrame(frame);
      }
    });
  }

  /** Returns the number of received frames of a type. */
  count(type: number): number {
    return this.received.filter((frame) => frame.type === type).length;
  }

  #next(): Http2Frame | undefined {
    if (!this.#hasPreface) {
      if (this.#unread.length < PREFACE_BYTES) return undefined;
      this.#unread = this.#unread.subarray(PREFACE_BYTES);
      this.#hasPreface = true;
    }
    if (this.#unread.length < FRAME_HEADER_BYTES) return undefined;
    const bytes = Buffer.from(this.#unread.buffer, this.#unread.byteOffset, this.#unread.length);
    const end = FRAME_HEADER_BYTES + bytes.readUIntBE(0, 3);
    if (bytes.length < end) return undefined;
    this.#unread = bytes.subarray(end);
    return { type: bytes.readUInt8(3), flags: bytes.readUInt8(4), stream: bytes.readUInt32BE(5) };
  }

  #send(type: number, flags: number, stream: number, payload: Uint8Array = new Uint8Array(0)): void {
    const frame = Buffer.alloc(FRAME_HEADER_BYTES + payload.length);
    frame.writeUIntBE(payload.length, 0, 3);
    frame.writeUInt8(type, 3);
    frame.writeUInt8(flags, 4);
    frame.writeUInt32BE(stream, 5);
    frame.set(payload, FRAME_HEADER_BYTES);
    this.#socket.write(frame);
  }

  /** Sends settings with this flow-control window. */
  welcome(windowBytes: number): void {
    const setting = Buffer.alloc(6);
    setting.writeUInt16BE(INITIAL_WINDOW_SIZE, 0);
    setting.writeUInt32BE(windowBytes, 2);
    this.#send(FrameType.Settings, 0, 0, setting);
  }

  /** Sends a complete response. */
  answer(stream: number): void {
    this.#send(FrameType.Headers, END_HEADERS, stream, STATUS_200);
    this.#send(FrameType.Data, END_STREAM, stream, Buffer.from("bye"));
  }

  /** Resets a stream with an HTTP/2 error code. */
  reset(stream: number, code: number): void {
    const payload = Buffer.alloc(4);
    payload.writeUInt32BE(code);
    this.#send(FrameType.Reset, 0, stream, payload);
  }

  /** Sends GOAWAY: streams after `lastStream` are not processed. */
  goAway(lastStream: number): void {
    const payload = Buffer.alloc(8);
    payload.writeUInt32BE(lastStream, 0);
    this.#send(FrameType.GoAway, 0, 0, payload);
  }
}

export type RawHttp2 = Listener & { readonly connections: readonly RawHttp2Connection[] };

export async function listenRawHttp2(
  windowBytes: number,
  onRequest: (from: RawHttp2Connection, stream: number) => void,
): Promise<RawHttp2> {
  const connections: RawHttp2Connection[] = [];
  const server = createServer({ allowHalfOpen: true }, (socket) => {
    const connection: RawHttp2Connection = new RawHttp2Connection(socket, ({ type, stream }) => {
      if (type === FrameType.Headers) onRequest(connection, stream);
    });
    connections.push(connection);
    connection.welcome(windowBytes);
  });
  return { ...(await listen(server)), connections };
}
