/**
 * Reads one stream over server-sent events. The readers share their cores with the server, so they only extract two numbers
 * from each item.
 */
import { connect, type Socket } from "node:net";

import type { Address } from "../../http/connection.ts";
import type { Histogram } from "../../load/histogram.ts";
import { monotonicMicros } from "../../machine/monotonic-clock.ts";

const ITEM = /"index":(\d+),"writtenAt":(\d+)/g;
const NANOS_PER_MICRO = 1_000;
const SHARED_BUFFER = Buffer.alloc(64 * 1024);

export class StreamReader implements Disposable {
  /** The number of items that were duplicates or arrived after a later item. */
  misordered = 0;
  /** Resolves when the server has accepted the request. */
  readonly opened: Promise<void>;
  readonly #socket: Socket;
  readonly #latencies: Histogram;
  #lastIndex = -1;
  #incomplete = "";

  constructor({ host, port }: Address, name: string, latencies: Histogram) {
    this.#latencies = latencies;
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    this.opened = promise;
    let hasStatus = false;
    const callback = (bytes: number): boolean => {
      const text = SHARED_BUFFER.toString("latin1", 0, bytes);
      if (hasStatus) this.#take(text);
      else if (text.startsWith("HTTP/1.1 200")) resolve();
      else reject(new Error(`reading the stream ${name} returned ${text}`));
      hasStatus = true;
      return true;
    };
    // The reader does not reconnect. If the connection fails later, the remaining items count as lost.
    this.#socket = connect({ host, port, onread: { buffer: SHARED_BUFFER, callback } }).on("error", reject);
    this.#socket.write(
      `GET /restate/streams/${name} HTTP/1.1\r\nhost: ${host}:${port}\r\naccept: text/event-stream\r\n\r\n`,
    );
  }

  [Symbol.dispose](): void {
    this.#socket.destroy();
  }

  #take(chunk: string): void {
    const now = monotonicMicros();
    const text = this.#incomplete + chunk;
    const end = text.lastIndexOf("\n") + 1;
    this.#incomplete = text.slice(end);
    const lines = text.slice(0, end);
    for (let match = ITEM.exec(lines); match !== null; match = ITEM.exec(lines)) {
      const [, index, writtenAt] = match;
      if (Number(index) <= this.#lastIndex) {
        this.misordered += 1;
        continue;
      }
      this.#lastIndex = Number(index);
      this.#latencies.record((now - Number(writtenAt)) * NANOS_PER_MICRO);
    }
  }
}
