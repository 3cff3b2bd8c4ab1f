/** Forwards streams as their data arrives. The edge proxy only tracks frame and event boundaries, so that it can stop at one. */

import type { Readable, Writable } from "node:stream";

/** Tracks the boundaries of a stream's units, such as frames or events. */
export interface RelayFraming {
  /** True if the data read so far ends at a unit boundary. */
  readonly isBetween: boolean;
  /** Reads from `start` to the end of the next unit or of the data, and returns that offset. */
  read(data: Uint8Array, start: number): number;
}

/** Closes a stream gracefully within `withinMs`. Resolves when the stream no longer needs its instance. */
export type RelayCloser = (withinMs: number) => Promise<void>;

/**
 * Forwards all data without ending `to`. The returned function stops the relay after the current unit, discards the rest,
 * and resolves once stopped. The relay stops mid-unit if the timeout expires or either side closes.
 */
export function relayStream(from: Readable, to: Writable, units: RelayFraming): RelayCloser {
  const stopped = Promise.withResolvers<void>();
  let isStopping = false;
  const pass = (data: Uint8Array): void => {
    let end = 0;
    while (end < data.length && !(isStopping && units.isBetween)) end = units.read(data, end);
    if (!to.write(end === data.length ? data : data.subarray(0, end))) from.pause();
    if (isStopping && units.isBetween) stop();
  };
  const stop = (): void => {
    from.off("data", pass).resume();
    stopped.resolve();
  };
  from.on("data", pass).once("close", stop);
  to.on("drain", () => from.resume()).once("close", stop);
  return (withinMs) => {
    isStopping = true;
    if (units.isBetween) stop();
    const timer = setTimeout(stop, withinMs);
    return stopped.promise.finally(() => clearTimeout(timer));
  };
}

/** The framing for opaque streams, which can stop at any byte. */
export const RAW_FRAMING: RelayFraming = { isBetween: true, read: (data) => data.length };

const [LF, CR, COLON] = [0x0a, 0x0d, 0x3a];

/** The framing for server-sent events. An empty line ends an event. A comment line (leading colon) does not start one. */
export class SseFraming implements RelayFraming {
  #last = LF;
  #hasFields = false;

  get isBetween(): boolean {
    return !this.#hasFields && (this.#last === LF || this.#last === CR);
  }

  read(data: Uint8Array, start: number): number {
    for (let at = start; at < data.length; at++) {
      const last = this.#last;
      const byte = data[at] ?? 0;
      this.#last = byte;
      const isLineEnd = byte === LF || byte === CR;
      const isFirst = last === LF || (last === CR && byte !== LF);
      if (isFirst && byte !== COLON) this.#hasFields = !isLineEnd;
      if (isLineEnd && !this.#hasFields && !(byte === CR && data[at + 1] === LF)) return at + 1;
    }
    return data.length;
  }
}
