/**
 * Simulates non-fatal problems that make a server unsuitable as leader, and checks that the server then gives up leadership
 * (LOG-12).
 */

import type { Lifetime } from "../lifetime.ts";
import type { Scheduler } from "../scheduler.ts";

/** How long a slow process runs between two stalls. */
const RUNNING_MS = 30;
/** With stalls of at least this length, a process must detect that it is slow within `NOTICED_MS`. */
const STALL_MS_MIN = 450;
const NOTICED_MS = 45_000;
/** The interval between checks. It is not a multiple of any other period, so the checks do not always hit the same phase. */
const POLL_MS = 97;
/** The time within which an unhealthy leader must hand over. */
const HAND_OVER_MS = 3_000;
/** For this long after a handover, the server is not required to hand over again. */
const AGAIN_MS = 61_000;

export type DegradationOptions = {
  readonly scheduler: Scheduler;
  /** Returns the lifetime of the process on this machine. */
  readonly lifetime: () => Lifetime | undefined;
  /** Returns true if this server is the leader and another server could take over. */
  readonly couldHandOver: () => boolean;
  readonly fail: (what: string) => void;
};

export class Degradations {
  readonly #options: DegradationOptions;
  #disk: "full" | "failing" = "full";
  #fullUntil = 0;
  #slowUntil = 0;
  /** The process whose stalls are long enough to count as slow, and the time at which the stalls started. */
  #slowed: { readonly process: Lifetime; readonly since: number } | undefined;
  #steppedDownAt = Number.NEGATIVE_INFINITY;
  /** The most recent time at which the server either had no reason to hand over leadership or could not do so. */
  #excusedAt = 0;
  #isStalling = false;
  #isPolling = false;

  constructor(options: DegradationOptions) {
    this.#options = options;
  }

  /** The state of the disk. "failing" means that writes fail although the operating system reports free space. */
  get disk(): "roomy" | "full" | "failing" {
    return this.#options.scheduler.now < this.#fullUntil ? this.#disk : "roomy";
  }

  fillDisk({ isShown, ms }: { readonly isShown: boolean; readonly ms: number }): true {
    this.#disk = isShown ? "full" : "failing";
    this.#fullUntil = this.#options.scheduler.now + ms;
    this.#watch();
    return true;
  }

  /** Slows down the process. Returns false if it is already slow. */
  slowDown({ stallMs, ms }: { readonly stallMs: number; readonly ms: number }): boolean {
    const { scheduler, lifetime } = this.#options;
    if (scheduler.now < this.#slowUntil) return false;
    const until = scheduler.now + ms;
    this.#slowUntil = until;
    this.#slowed = undefined;
    const stall = (): void => {
      if (this.#slowUntil !== until || scheduler.now >= until) return;
      const process = lifetime();
      // Another fault may have frozen the process for longer.
      const isOurs = process !== undefined && !process.isFrozen;
      if (!isOurs || stallMs < STALL_MS_MIN) this.#slowed = undefined;
      else if (this.#slowed?.process !== process) this.#slowed = { process, since: scheduler.now };
      this.#isStalling = isOurs;
      if (isOurs) process.freeze();
      scheduler.after(stallMs, () => {
        this.#isStalling = false;
        if (isOurs && process === lifetime()) process.thaw();
        scheduler.after(RUNNING_MS, stall);
      });
    };
    stall();
    this.#watch();
    return true;
  }

  gaveWay(): void {
    this.#steppedDownAt = this.#options.scheduler.now;
  }

  heal(): void {
    this.#fullUntil = 0;
    this.#slowUntil = 0;
  }

  #watch(): void {
    if (this.#isPolling) return;
    this.#excusedAt = this.#options.scheduler.now;
    this.#poll();
  }

  #poll(): void {
    const { scheduler, lifetime, couldHandOver, fail } = this.#options;
    const { now } = scheduler;
    this.#isPolling = now < Math.max(this.#fullUntil, this.#slowUntil);
    if (!this.#isPolling) return;
    const process = lifetime();
    const slowed = now < this.#slowUntil && this.#slowed?.process === process ? this.#slowed : undefined;
    const isSlow = slowed !== undefined && now - slowed.since >= NOTICED_MS;
    const isAble = process !== undefined && (!process.isFrozen || this.#isStalling);
    const isDue = (isSlow || this.disk === "full") && now - this.#steppedDownAt >= AGAIN_MS;
    if (!isDue || !isAble || !couldHandOver()) this.#excusedAt = now;
    else if (now - this.#excusedAt > HAND_OVER_MS)
      fail(
        `is still the leader, although ${isSlow ? "it is slow" : "its disk is full"} and another server could take over`,
      );
    scheduler.after(POLL_MS, () => this.#poll());
  }
}
