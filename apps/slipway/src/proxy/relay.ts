/** Streams are passed on as they come. The edge only follows where their frames or events end, so that it can stop there. */

import type { Readable, Writable } from "node:stream";

/** Follows what a stream consists of. */
export interface Units {
  /** Whether what has been read ends with a whole unit. */
  readonly isBetween: boolean;
  /** Reads from `start` to the end of the next unit or of the data, and returns where that is. */
  read(data: Uint8Array, start: number): number;
}

/** Ends a stream in order, for which it has that many ms. Resolves when it needs its instance no longer. */
export type CloseStream = (withinMs: number) => Promise<void>;

/**
 * Passes on all data, but not its end. The function that it returns makes it stop after the present unit and drop the rest; that
 * resolves when it has stopped, which is inside of a unit if the time is over or one side has closed.
 */
export function relay(from: Readable, to: Writable, units: Units): CloseStream {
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
    const patience = setTimeout(stop, withinMs);
    return stopped.promise.finally(() => clearTimeout(patience));
  };
}

/** For what the edge cannot read. It stops anywhere. */
export const BYTES: Units = { isBetween: true, read: (data) => data.length };

const [LF, CR, COLON] = [0x0a, 0x0d, 0x3a];

/** Server-sent events. An empty line ends one, and a line that begins with a colon begins none. */
export class Events implements Units {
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
