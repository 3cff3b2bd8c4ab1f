/** One end of a simulated connection. It implements the subset of Node's `Socket` that the product uses. */

import type { ByteSocket } from "@holdfast/server/internals";

import type { Lifetime } from "./lifetime.ts";

/** The number of in-flight bytes above which `write` signals backpressure. */
const HIGH_WATER_BYTES = 64 * 1024;

type SocketEvent = "data" | "drain" | "end" | "close" | "error";
type Listener = (value?: never) => void;

/** Transports bytes from one end to the other. */
export interface Carrier {
  /** Delivers bytes in call order. `undefined` marks the end of the stream. */
  carry(from: SimSocket, bytes: Buffer | undefined): void;
  /** Notifies the other end that `from` has closed. */
  left(from: SimSocket): void;
}

export class SimSocket implements ByteSocket {
  readonly lifetime: Lifetime;
  readonly #carrier: Carrier;
  readonly #listeners = new Map<SocketEvent, Listener[]>();
  /** The chunks received while the socket is paused. */
  #buffered: Array<Buffer | undefined> = [];
  #underway = 0;
  #wantsDrain = false;
  #isPaused = false;
  #hasEnded = false;
  #peerEnded = false;
  #isDestroyed = false;

  constructor(lifetime: Lifetime, carrier: Carrier) {
    this.lifetime = lifetime;
    this.#carrier = carrier;
  }

  get destroyed(): boolean {
    return this.#isDestroyed;
  }

  on(event: SocketEvent, listener: Listener | ((value: never) => void)): this {
    const listeners = this.#listeners.get(event);
    if (listeners === undefined) this.#listeners.set(event, [listener as Listener]);
    else listeners.push(listener as Listener);
    return this;
  }

  off(event: SocketEvent, listener: Listener | ((value: never) => void)): this {
    const listeners = this.#listeners.get(event) ?? [];
    const at = listeners.indexOf(listener as Listener);
    if (at >= 0) listeners.splice(at, 1);
    return this;
  }

  #emit(event: SocketEvent, value?: unknown): void {
    // Iterate over a copy: a listener may add or remove listeners.
    for (const listener of this.#listeners.get(event)?.slice() ?? []) listener(value as never);
  }

  setNoDelay(): this {
    return this;
  }

  write(bytes: Uint8Array | string): boolean {
    if (this.#hasEnded || this.#isDestroyed) return false;
    // Copy the bytes, because the writer reuses its buffer.
    const copy = Buffer.from(bytes as Uint8Array);
    this.#underway += copy.length;
    this.#carrier.carry(this, copy);
    this.#wantsDrain = this.#underway > HIGH_WATER_BYTES;
    return !this.#wantsDrain;
  }

  end(last?: string, sent?: () => void): this {
    if (last !== undefined) this.write(last);
    if (this.#hasEnded || this.#isDestroyed) return this;
    this.#hasEnded = true;
    this.#carrier.carry(this, undefined);
    if (sent !== undefined) this.lifetime.after(0, sent);
    this.#closeWhenBothEnded();
    return this;
  }

  destroySoon(): void {
    this.end();
    this.destroy();
  }

  destroy(): this {
    if (this.#isDestroyed) return this;
    this.#isDestroyed = true;
    this.#carrier.left(this);
    this.lifetime.after(0, () => this.#emit("close"));
    return this;
  }

  pause(): this {
    this.#isPaused = true;
    return this;
  }

  resume(): this {
    if (!this.#isPaused) return this;
    this.#isPaused = false;
    this.lifetime.after(0, () => this.#drain());
    return this;
  }

  #drain(): void {
    while (!this.#isPaused && this.#buffered.length > 0) this.#take(this.#buffered.shift());
  }

  isPaused(): boolean {
    return this.#isPaused;
  }

  // -- the carrier's side --------------------------------------------------------------------------------------------

  /** Called when bytes arrive, or with `undefined` when the peer has ended its stream. */
  received(chunk: Buffer | undefined): void {
    if (this.#isPaused || this.#buffered.length > 0) this.#buffered.push(chunk);
    else this.#take(chunk);
  }

  #take(chunk: Buffer | undefined): void {
    if (this.#isDestroyed) return;
    if (chunk === undefined) {
      this.#peerEnded = true;
      this.#emit("end");
      this.#closeWhenBothEnded();
    } else {
      this.#emit("data", chunk);
    }
  }

  /** Called when this many written bytes have reached the peer. */
  delivered(bytes: number): void {
    this.#underway -= bytes;
    if (!this.#wantsDrain || this.#underway > 0) return;
    this.#wantsDrain = false;
    this.lifetime.after(0, () => {
      if (!this.#isDestroyed) this.#emit("drain");
    });
  }

  /** Called when the connection is closed or reset. */
  broken(error: Error | undefined): void {
    if (this.#isDestroyed) return;
    this.#isDestroyed = true;
    if (error !== undefined) this.#emit("error", error);
    this.#emit("close");
  }

  #closeWhenBothEnded(): void {
    if (!this.#hasEnded || !this.#peerEnded || this.#isDestroyed) return;
    this.#isDestroyed = true;
    this.lifetime.after(0, () => this.#emit("close"));
  }
}
