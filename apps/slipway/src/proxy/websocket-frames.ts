import { randomBytes } from "node:crypto";

import type { Units } from "./relay.ts";

const FINAL = 0x80;
const OPCODE = 0x0f;
const CLOSE = 0x08;
const MASKED = 0x80;
const LENGTH = 0x7f;
const MASK_BYTES = 4;
/** Lengths in a frame's second byte that say how many bytes the real one has. */
const LENGTH_BYTES: Readonly<Record<number, number>> = { 126: 2, 127: 8 };
const BYTE_VALUES = 256;

/** "Service restart": the client may connect again. */
export const RESTART = 1012;
/** "Going away", which is what a server hears from a browser that leaves the page. */
export const GOING_AWAY = 1001;

/** The frames of one direction of a WebSocket. Only their heads are read. */
export class Frames implements Units {
  /** Whether a closing frame has begun. No frame may follow that. */
  hasClosed = false;
  #next: "opcode" | "length" | "rest" = "opcode";
  #lengthBytes = 0;
  #maskBytes = 0;
  /** Bytes of mask and payload that are still to come, once the length is whole. */
  #left = 0;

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
    return at + taken;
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

/** A frame that closes a WebSocket. Servers take only masked frames, and clients only others. */
export function closingFrame(code: number, reader: "client" | "server"): Uint8Array {
  const payload = [Math.floor(code / BYTE_VALUES), code % BYTE_VALUES];
  if (reader === "client") return Uint8Array.of(FINAL | CLOSE, payload.length, ...payload);
  const mask = randomBytes(MASK_BYTES);
  const masked = payload.map((byte, index) => byte ^ (mask[index] ?? 0));
  return Uint8Array.of(FINAL | CLOSE, MASKED | payload.length, ...mask, ...masked);
}
