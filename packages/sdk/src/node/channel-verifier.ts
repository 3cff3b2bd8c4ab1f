/**
 * Verifies and strips the authentication tags of the records that an engine sends over a signed connection. Throws on a
 * record that the engine did not send.
 */
import { createHmac, timingSafeEqual } from "node:crypto";

import { AUTH_RECORD_HEADER_BYTES, SIGNED_WRITE_BYTES_MAX, AUTH_TAG_BYTES } from "@holdfast/protocol";

const COUNTER_BYTES = 8;
const LENGTH_BYTES = 4;

export class SignedChannelVerifier {
  readonly #key: Uint8Array;
  #count = 0n;
  readonly #header = new Uint8Array(AUTH_RECORD_HEADER_BYTES);
  #headerFilled = 0;
  /** The length of the payload that is being received. */
  #payloadBytes = 0;
  /**
   * The buffer for a payload that arrives in pieces. It is allocated at the announced length, which has been checked against
   * the maximum.
   */
  #payload: Uint8Array | undefined;
  #payloadFilled = 0;

  constructor(key: Uint8Array) {
    this.#key = key;
  }

  /**
   * Returns the payloads that `chunk` completes, in order. Throws at the first record with an invalid tag, after which the
   * connection is unusable.
   */
  push(chunk: Uint8Array): readonly Uint8Array[] {
    const payloads: Uint8Array[] = [];
    let at = 0;
    while (at < chunk.length) {
      if (this.#headerFilled < AUTH_RECORD_HEADER_BYTES) {
        const part = chunk.subarray(at, at + AUTH_RECORD_HEADER_BYTES - this.#headerFilled);
        this.#header.set(part, this.#headerFilled);
        this.#headerFilled += part.length;
        at += part.length;
        if (this.#headerFilled === AUTH_RECORD_HEADER_BYTES) this.#begin();
        continue;
      }
      const part = chunk.subarray(at, at + this.#payloadBytes - this.#payloadFilled);
      at += part.length;
      const payload = this.#withPart(part);
      if (payload !== undefined) payloads.push(this.#checked(payload));
    }
    return payloads;
  }

  #begin(): void {
    const length = new DataView(this.#header.buffer).getUint32(0);
    if (length === 0 || length > SIGNED_WRITE_BYTES_MAX) throw new Error("a record has an invalid length");
    this.#payloadBytes = length;
    this.#payload = undefined;
    this.#payloadFilled = 0;
  }

  /** Returns the payload once `part` completes it. A record that arrives in one piece, the usual case, is not copied. */
  #withPart(part: Uint8Array): Uint8Array | undefined {
    if (part.length === this.#payloadBytes) return part;
    const payload = (this.#payload ??= new Uint8Array(this.#payloadBytes));
    payload.set(part, this.#payloadFilled);
    this.#payloadFilled += part.length;
    return this.#payloadFilled === payload.length ? payload : undefined;
  }

  #checked(payload: Uint8Array): Uint8Array {
    const head = Buffer.allocUnsafe(COUNTER_BYTES + LENGTH_BYTES);
    head.writeBigUInt64BE(this.#count, 0);
    head.set(this.#header.subarray(0, LENGTH_BYTES), COUNTER_BYTES);
    const tag = createHmac("sha256", this.#key).update(head).update(payload).digest();
    const expected = this.#header.subarray(LENGTH_BYTES, LENGTH_BYTES + AUTH_TAG_BYTES);
    if (!timingSafeEqual(tag.subarray(0, AUTH_TAG_BYTES), expected))
      throw new Error("data on the connection did not come from the engine that opened it");
    this.#count += 1n;
    this.#headerFilled = 0;
    return payload;
  }
}
