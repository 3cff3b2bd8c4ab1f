/**
 * Stores data that is larger than one message as pieces, each with its own subject. A duplicate piece has the same bytes and
 * is harmless.
 */

import { setTimeout as sleep } from "node:timers/promises";

import { type NatsClient, REQUEST_MS } from "./connection.ts";
import type { NatsStreamNames } from "./streams.ts";

const PIECE_BYTES = 1_000_000;
const WRITE_TRIES = 3;
/** The number of read attempts. Every request goes to a random replica, which may be damaged or lag by a few milliseconds. */
const READ_TRIES = 8;

export class NatsChunkStore {
  readonly #connection: NatsClient;
  readonly #names: NatsStreamNames;

  constructor(connection: NatsClient, names: NatsStreamNames) {
    this.#connection = connection;
    this.#names = names;
  }

  get bytesMax(): number {
    return Math.min(PIECE_BYTES, this.#connection.messageBytesMax);
  }

  async write(subject: string, bytes: Uint8Array, timeoutMs: number = REQUEST_MS): Promise<void> {
    await this.#connection.publish(`${this.#names.filePrefix}.${subject}`, bytes, {
      retries: WRITE_TRIES,
      timeout: timeoutMs,
    });
  }

  /** Returns a piece, or undefined if it was removed. */
  async read(subject: string): Promise<Uint8Array | undefined> {
    for (let tries = 0; tries < READ_TRIES; tries++) {
      if (tries > 0) await sleep(2 ** tries);
      const found = await this.#connection.newest(this.#names.files, `${this.#names.filePrefix}.${subject}`);
      if (found !== undefined) return found.data;
    }
    return undefined;
  }

  /** Lists the subjects under this prefix. */
  async list(below: string): Promise<readonly string[]> {
    const { filePrefix, files } = this.#names;
    const { state } = await this.#connection.info(files, `${filePrefix}.${below}.>`);
    return Object.keys(state.subjects ?? {}).map((subject) => subject.slice(filePrefix.length + 1));
  }

  /** Removes all messages under this subject prefix. */
  async remove(below: string): Promise<void> {
    const { filePrefix, files } = this.#names;
    await this.#connection.purge(files, { filter: `${filePrefix}.${below}.>` });
  }
}
