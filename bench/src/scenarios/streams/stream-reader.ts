/** Reads one stream over server-sent events. It extracts two numbers from each item, so that it uses little CPU time. */
import { get, type ClientRequest } from "node:http";

import type { Address } from "../../http/connection.ts";
import type { Histogram } from "../../load/histogram.ts";
import { monotonicMicros } from "../../machine/monotonic-clock.ts";

const ITEM = /"index":(\d+),"writtenAt":(\d+)/g;
const NANOS_PER_MICRO = 1_000;

export class StreamReader implements Disposable {
  /** The number of items that were duplicates or arrived after a later item. */
  misordered = 0;
  /** Resolves when the server has accepted the request. */
  readonly opened: Promise<void>;
  readonly #request: ClientRequest;
  readonly #latencies: Histogram;
  #lastIndex = -1;
  #incomplete = "";

  constructor({ host, port }: Address, name: string, latencies: Histogram) {
    this.#latencies = latencies;
    const headers = { accept: "text/event-stream" };
    this.#request = get({ host, port, path: `/restate/streams/${name}`, headers, agent: false });
    // The reader does not reconnect. If the connection fails later, the remaining items count as lost.
    this.opened = new Promise((resolve, reject) => {
      this.#request.on("error", reject).on("response", (response) => {
        response.setEncoding("latin1").on("error", reject);
        response.on("data", (text: string) => this.#take(text));
        if (response.statusCode === 200) resolve();
        else reject(new Error(`reading the stream ${name} returned ${response.statusCode}`));
      });
    });
  }

  [Symbol.dispose](): void {
    this.#request.destroy();
  }

  #take(chunk: string): void {
    const now = monotonicMicros();
    const text = this.#incomplete + chunk;
    const end = text.lastIndexOf("\n") + 1;
    this.#incomplete = text.slice(end);
    for (const [, index, writtenAt] of text.slice(0, end).matchAll(ITEM)) {
      if (Number(index) <= this.#lastIndex) {
        this.misordered += 1;
        continue;
      }
      this.#lastIndex = Number(index);
      this.#latencies.record((now - Number(writtenAt)) * NANOS_PER_MICRO);
    }
  }
}
