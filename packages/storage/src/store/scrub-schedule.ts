/** Runs `scrub` in its own thread, shortly after a store is opened and then periodically, or on demand. */

import { clearTimeout, setTimeout } from "node:timers";
import { setTimeout as sleep } from "node:timers/promises";

import { SearchThread } from "./search-thread.ts";

/** All values are in ms. The pauses limit a scrub to a tenth of one core. */
const FIRST_MS = 30_000;
const INTERVAL_MS = 6 * 60 * 60_000;
const SLICE_MS = 10;
const PAUSE_MS = 90;
const SLICE_WAIT_MS = 100;

export type ScrubScheduleOptions = {
  readonly path: string;
  /** Returns a descriptor of the store's file, which stays open until `close` has resolved. */
  readonly file: () => number;
  readonly firstMs?: number | undefined;
  /** Called if the store is damaged, or could not be checked. */
  readonly onError: (error: unknown) => void;
};

export class ScrubSchedule {
  readonly #options: ScrubScheduleOptions;
  /** Exists only during a scrub. */
  #thread: SearchThread | undefined;
  readonly #verifications = new Set<Promise<void>>();
  #verificationSlice: Promise<boolean> | undefined;
  #interruption: Promise<void> | undefined;
  #isClosed = false;
  #timer: NodeJS.Timeout | undefined;
  #slice: Promise<void> | undefined;

  constructor(options: ScrubScheduleOptions) {
    this.#options = options;
    this.#schedule(options.firstMs ?? FIRST_MS);
  }

  /** Runs an additional scrub without pauses. Rejects if it finds damage or does not finish. */
  verify(signal: AbortSignal): Promise<void> {
    const running: Promise<void> = this.#verify(signal).finally(() => this.#verifications.delete(running));
    this.#verifications.add(running);
    return running;
  }

  async #verify(signal: AbortSignal): Promise<void> {
    const { path, file } = this.#options;
    const thread = new SearchThread({ path });
    try {
      do {
        await this.#interruption;
        signal.throwIfAborted();
        if (this.#isClosed) throw new Error(`Cannot check the store ${path}: it is closed`);
        this.#verificationSlice = thread.run("scrub", { file: file(), sliceMs: SLICE_MS });
      } while (!(await this.#verificationSlice));
    } finally {
      await thread.close();
    }
  }

  /**
   * Runs `action` between two slices of `verify`, whose snapshots would otherwise keep the write-ahead log from being emptied.
   * The wait is limited, so that a slow slice does not block commits. `action` must not reject.
   */
  betweenSlices(action: () => Promise<void>): Promise<void> {
    if (this.#verifications.size === 0) return action();
    this.#interruption = Promise.race([this.#verificationSlice, sleep(SLICE_WAIT_MS)]).then(action, action);
    return this.#interruption;
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await Promise.allSettled(this.#verifications);
    // A running slice schedules the next one.
    await this.#slice;
    clearTimeout(this.#timer);
    await this.#thread?.close();
  }

  #schedule(ms: number): void {
    this.#timer = setTimeout(() => void (this.#slice = this.#runSlice()), ms).unref();
  }

  async #runSlice(): Promise<void> {
    const { path, file, onError } = this.#options;
    const thread = (this.#thread ??= new SearchThread({ path }));
    try {
      if (!(await thread.run("scrub", { file: file(), sliceMs: SLICE_MS }))) return this.#schedule(PAUSE_MS);
    } catch (error) {
      onError(error);
    }
    this.#thread = undefined;
    await thread.close().catch(onError);
    this.#schedule(INTERVAL_MS);
  }
}
