import { randomBytes } from "node:crypto";

import type { RelayFraming } from "./frame-aware-relay.ts";

const FINAL = 0x80;
const OPCODE = 0x0f;
const CLOSE = 0x08;
const MASKED = 0x80;
const LENGTH = 0x7f;
const MASK_BYTES = 4;
/** Maps the special lengths in a frame's second byte to the size of the extended length field, in bytes. */
const LENGTH_BYTES: Readonly<Record<number, number>> = { 126: 2, 127: 8 };
const BYTE_VALUES = 256;

/** Close code "Normal Closure". */
export const WS_CLOSE_NORMAL = 1000;
/** Close code "Service Restart": the client may reconnect. */
export const WS_CLOSE_RESTART = 1012;
/** Close code "Going Away", which a browser sends when it leaves the page. */
export const WS_CLOSE_GOING_AWAY = 1001;

/** Tracks frame boundaries in one direction of a WebSocket. Parses only the frame headers and the close code. */
export class WebSocketFrameTracker implements RelayFraming {
  /** Whether a close frame has started. No frame may follow it. */
  hasClosed = false;
  #next: "opcode" | "length" | "rest" = "opcode";
  #lengthBytes = 0;
  #maskBytes = 0;
  /** The remaining bytes of mask and payload. Valid once the length has been fully read. */
  #left = 0;
  /** The first bytes after the header of a close frame. */
  readonly #codeBytes: number[] = [];
  readonly #onClose: ((code: number | undefined) => void) | undefined;

  /** `onClose` is called at the end of a close frame. The code is valid only for an unmasked frame, as a server sends it. */
  constructor(onClose?: (code: number | undefined) => void) {
    this.#onClose = onClose;
  }

  get isBetween(): boolean {
    return this.#next === "opcode";
  }

  read(data: Uint8Array, start: number): number {
    let at = start;
    while (this.#next !== "rest") {
      const byte = data[at++];
      if (byte === undefined) return data.length;
      this.#readHead(byte);
    }
    const taken = Math.min(this.#left, data.length - at);
    this.#left -= taken;
    if (this.#left === 0) this.#next = "opcode";
    if (this.hasClosed) this.#readClose(data.subarray(at, at + taken));
    return at + taken;
  }

  #readClose(payload: Uint8Array): void {
    this.#codeBytes.push(...payload.subarray(0, 2 - this.#codeBytes.length));
    const [high = 0, low] = this.#codeBytes;
    if (this.#left === 0) this.#onClose?.(low === undefined ? undefined : high * BYTE_VALUES + low);
  }

  #readHead(byte: number): void {
    if (this.#next === "opcode") {
      this.hasClosed ||= (byte & OPCODE) === CLOSE;
      this.#next = "length";
      return;
    }
    if (this.#lengthBytes > 0) {
      this.#left = this.#left * BYTE_VALUES + byte;
      this.#lengthBytes--;
    } else {
      this.#maskBytes = (byte & MASKED) === 0 ? 0 : MASK_BYTES;
      this.#lengthBytes = LENGTH_BYTES[byte & LENGTH] ?? 0;
      this.#left = this.#lengthBytes === 0 ? byte & LENGTH : 0;
    }
    if (this.#lengthBytes > 0) return;
    this.#left += this.#maskBytes;
    this.#next = "rest";
  }
}

/** Builds a WebSocket close frame. Servers accept only masked frames, and clients accept only unmasked ones. */
export function webSocketCloseFrame(code: number, reader: "client" | "server"): Uint8Array {
  const payload = [Math.floor(code / BYTE_VALUES), code % BYTE_VALUES];
  if (reader === "client") return Uint8Array.of(FINAL | CLOSE, payload.length, ...payload);
  const mask = randomBytes(MASK_BYTES);
  const masked = payload.map((byte, index) => byte ^ (mask[index] ?? 0));
  return Uint8Array.of(FINAL | CLOSE, MASKED | payload.length, ...mask, ...masked);
}
