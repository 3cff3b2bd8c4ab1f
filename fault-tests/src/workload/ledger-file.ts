/**
 * A file of the events that the handlers observed. Each event is one line, appended with a single write, so the file
 * survives a crash of the handler process. It represents external side effects: a payment is not undone when the process
 * that made it dies.
 */
import { closeSync, existsSync, openSync, readSync, statSync, writeSync } from "node:fs";

export type LedgerEvent =
  /** A step's closure ran. */
  | { readonly kind: "executed"; readonly step: string }
  /** A handler received a step's result from `await`. The result must be durable from then on. */
  | { readonly kind: "observed"; readonly step: string; readonly result: string }
  /** A sleep ended `early` milliseconds before it was due, by the handlers' clock. Zero or less means that it was not early. */
  | { readonly kind: "woke"; readonly invocation: string; readonly early: number }
  /** An exclusive handler set its object's counter to this value. */
  | {
      readonly kind: "counted";
      readonly invocation: string;
      /** The object name and key, such as "counter/c1". */
      readonly counter: string;
      readonly value: number;
    };

const READ_BYTES = 1024 * 1024;

export class LedgerWriter {
  readonly #fd: number;

  constructor(path: string) {
    this.#fd = openSync(path, "a");
  }

  add(event: LedgerEvent): void {
    writeSync(this.#fd, `${JSON.stringify(event)}\n`);
  }
}

/** Reads the events appended since the previous read, or since the reader was created. */
export class LedgerReader {
  readonly #path: string;
  #offset: number;

  constructor(path: string) {
    this.#path = path;
    this.#offset = existsSync(path) ? statSync(path).size : 0;
  }

  readNew(): LedgerEvent[] {
    const fd = openSync(this.#path, "r");
    try {
      const chunks: Uint8Array[] = [];
      const buffer = Buffer.alloc(READ_BYTES);
      for (let at = this.#offset; ;) {
        const length = readSync(fd, buffer, 0, buffer.length, at);
        if (length === 0) break;
        chunks.push(Uint8Array.prototype.slice.call(buffer, 0, length));
        at += length;
      }
      const bytes = Buffer.concat(chunks);
      // Skip an unterminated last line, which is still being written.
      const end = bytes.lastIndexOf("\n") + 1;
      this.#offset += end;
      const lines = bytes.subarray(0, end).toString().split("\n").slice(0, -1);
      return lines.map((line) => JSON.parse(line) as LedgerEvent);
    } finally {
      closeSync(fd);
    }
  }
}
