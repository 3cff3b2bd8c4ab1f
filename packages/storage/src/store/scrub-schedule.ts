/** Runs `scrub` in its own thread, shortly after a store is opened and then periodically. */

import { clearTimeout, setTimeout } from "node:timers";

import { SearchThread } from "./search-thread.ts";

/** All values are in ms. The pauses limit a scrub to a tenth of one core. */
const FIRST_MS = 30_000;
const INTERVAL_MS = 6 * 60 * 60_000;
const SLICE_MS = 10;
const PAUSE_MS = 90;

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
  #timer: NodeJS.Timeout | undefined;
  #slice: Promise<void> | undefined;

  constructor(options: ScrubScheduleOptions) {
    this.#options = options;
    this.#schedule(options.firstMs ?? FIRST_MS);
  }

  async close(): Promise<void> {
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
      if (!(await thread.scrub(file(), SLICE_MS))) return this.#schedule(PAUSE_MS);
    } catch (error) {
      onError(error);
    }
    this.#thread = undefined;
    await thread.close().catch(onError);
    this.#schedule(INTERVAL_MS);
  }
}
