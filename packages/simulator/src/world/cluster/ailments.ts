/** What keeps the machine of a server from leading well without ending it, and the check that it then does not lead: LOG-12. */

import type { Lifetime } from "../lifetime.ts";
import type { Scheduler } from "../scheduler.ts";

/** How long a slow process runs between two stalls, ms. */
const RUNNING_MS = 30;
/** With stalls of this length, a process has to know that it is slow after `NOTICED_MS`. */
const STALL_MS_MIN = 450;
const NOTICED_MS = 45_000;
/** Time between two looks, ms. It is no multiple of another period, so that no look always finds the same phase. */
const LOOK_MS = 97;
/** A leader hands over within this time, ms, */
const HAND_OVER_MS = 3_000;
/** unless it has done so within this one. */
const AGAIN_MS = 61_000;

export type AilmentsOptions = {
  readonly scheduler: Scheduler;
  /** Of the process on the machine. */
  readonly lifetime: () => Lifetime | undefined;
  /** It leads, and another server could. */
  readonly couldHandOver: () => boolean;
  readonly fail: (what: string) => void;
};

export class Ailments {
  readonly #options: AilmentsOptions;
  #disk: "full" | "failing" = "full";
  #fullUntil = 0;
  #slowUntil = 0;
  /** From when `process` was slowed down enough. */
  #slowed: { readonly process: Lifetime; readonly since: number } | undefined;
  #gaveWayAt = Number.NEGATIVE_INFINITY;
  /** The last time at which it had no reason or no way to hand over. */
  #excusedAt = 0;
  #isStalling = false;
  #isLooking = false;

  constructor(options: AilmentsOptions) {
    this.#options = options;
  }

  /** "failing": writes fail, although the system says that there is space. */
  get disk(): "roomy" | "full" | "failing" {
    return this.#options.scheduler.now < this.#fullUntil ? this.#disk : "roomy";
  }

  fillDisk({ isShown, ms }: { readonly isShown: boolean; readonly ms: number }): true {
    this.#disk = isShown ? "full" : "failing";
    this.#fullUntil = this.#options.scheduler.now + ms;
    this.#watch();
    return true;
  }

  /** False if it is slow already. */
  slowDown({ stallMs, ms }: { readonly stallMs: number; readonly ms: number }): boolean {
    const { scheduler, lifetime } = this.#options;
    if (scheduler.now < this.#slowUntil) return false;
    const until = scheduler.now + ms;
    this.#slowUntil = until;
    this.#slowed = undefined;
    const stall = (): void => {
      if (this.#slowUntil !== until || scheduler.now >= until) return;
      const process = lifetime();
      // Another fault may have frozen it for longer.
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
    this.#gaveWayAt = this.#options.scheduler.now;
  }

  heal(): void {
    this.#fullUntil = 0;
    this.#slowUntil = 0;
  }

  #watch(): void {
    if (this.#isLooking) return;
    this.#excusedAt = this.#options.scheduler.now;
    this.#look();
  }

  #look(): void {
    const { scheduler, lifetime, couldHandOver, fail } = this.#options;
    const { now } = scheduler;
    this.#isLooking = now < Math.max(this.#fullUntil, this.#slowUntil);
    if (!this.#isLooking) return;
    const process = lifetime();
    const slowed = now < this.#slowUntil && this.#slowed?.process === process ? this.#slowed : undefined;
    const isSlow = slowed !== undefined && now - slowed.since >= NOTICED_MS;
    const isAble = process !== undefined && (!process.isFrozen || this.#isStalling);
    const isDue = (isSlow || this.disk === "full") && now - this.#gaveWayAt >= AGAIN_MS;
    if (!isDue || !isAble || !couldHandOver()) this.#excusedAt = now;
    else if (now - this.#excusedAt > HAND_OVER_MS)
      fail(`goes on leading, although ${isSlow ? "it is slow" : "its disk is full"} and another one could`);
    scheduler.after(LOOK_MS, () => this.#look());
  }
}
