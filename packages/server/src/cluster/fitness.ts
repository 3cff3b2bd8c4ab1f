/**
 * Whether a server could lead well. One that could not hands over to one that could, and lets the others go first when nobody leads. It still
 * leads if no other one does, so a wrong verdict costs at most a hand-over.
 */

import { shownBytes } from "@holdfast/protocol";

import type { Clock } from "../base/clock.ts";
import type { Engine } from "../engine/engine.ts";

/** A disk with less is full. */
const FREE_BYTES_MIN = 1024 * 1024;
/** Time between two looks at how late timers are, ms. */
const TICK_MS = 100;
/** Time in which the process runs makes up for this many times as much in which it stood still. */
const RUNNING_WEIGHT = 2;
/** A server is slow when it has stood still for this many times `takeOverMs` more than it has made up for. */
const TAKE_OVERS_LOST = 8;
/**
 * How long a server counts as slow afterwards, ms. Without work it seems quick, so on machines that are all overloaded the lead would otherwise
 * go round and round.
 */
const SLOW_MS = 5 * 60_000;

export type FitnessOptions = {
  readonly clock: Clock;
  readonly takeOverMs: number;
  /** Processor time that this process has used, ms. */
  readonly usedMs: () => number;
  /** On the disk with the data. Undefined if the system does not tell. */
  readonly freeBytes: () => number | undefined;
  /** Undefined before the data was read. */
  readonly engine: () => Pick<Engine, "checkpoints"> | undefined;
};

export class Fitness {
  readonly #options: FitnessOptions;
  #stoodMs = 0;
  #slowUntil = Number.NEGATIVE_INFINITY;
  /** Outlives the engine: the one that follows a hand-over has not tried a checkpoint yet. */
  #failed: { readonly reason: string; readonly position: number } | undefined;
  #stop: () => void = () => {};

  constructor(options: FitnessOptions) {
    this.#options = options;
    this.#watch();
  }

  /** Why this server should not lead, as part of a sentence. Undefined if nothing speaks against it. */
  whyUnfit(): string | undefined {
    const { clock, freeBytes, engine } = this.#options;
    const { failure, position = 0 } = engine()?.checkpoints ?? {};
    if (failure !== undefined) this.#failed = { reason: failure, position };
    else if (position > (this.#failed?.position ?? 0)) this.#failed = undefined;
    if ((freeBytes() ?? FREE_BYTES_MIN) < FREE_BYTES_MIN)
      return `its disk is full (less than ${shownBytes(FREE_BYTES_MIN)} free)`;
    if (this.#failed !== undefined) return `it cannot write its checkpoint (${this.#failed.reason})`;
    if (clock.elapsed() < this.#slowUntil) return "its process has lately stood still most of the time";
    return undefined;
  }

  /** Time in which the process computes does not count: the same work would keep another server as busy. */
  #watch(): void {
    const { clock, takeOverMs, usedMs } = this.#options;
    const begun = clock.elapsed();
    const usedBefore = usedMs();
    this.#stop = clock.after(TICK_MS, () => {
      const tookMs = clock.elapsed() - begun;
      const stoodMs = Math.max(0, tookMs - TICK_MS - (usedMs() - usedBefore));
      const limitMs = TAKE_OVERS_LOST * takeOverMs;
      // One long freeze says nothing about the time after it.
      const added = Math.min(stoodMs, takeOverMs) - RUNNING_WEIGHT * (tookMs - stoodMs);
      this.#stoodMs = Math.min(limitMs, Math.max(0, this.#stoodMs + added));
      if (this.#stoodMs === limitMs) this.#slowUntil = clock.elapsed() + SLOW_MS;
      this.#watch();
    });
  }

  close(): void {
    this.#stop();
  }
}
