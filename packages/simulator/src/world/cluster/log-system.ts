/**
 * The system that keeps a shared log, and the network to it. Requests and answers are delayed, get lost, or arrive twice, some of them long
 * after whoever sent them has given up or died.
 */

import { type Carry, decodeEntry, EntryMemory } from "@holdfast/server/internals";

import type { Random } from "../../random.ts";
import type { Lifetime } from "../lifetime.ts";
import type { Scheduler } from "../scheduler.ts";

/** What a request waits for its answer, ms: about as long as the adapters of real systems. */
const TIMEOUT_MS = 3_000;
/** A packet that did not get through is sent again after so long, ms, and so likely. */
const AGAIN_MS = 400;
const AGAIN_CHANCE = 0.8;
/** Requests that arrive late do so within this time, ms. */
const LATE_MS = 15_000;

/** What happens to the answer that an entry is stored. */
export type LateAnswer = {
  /** The connection breaks at once, and the answer to the next request is late. */
  readonly breaks: boolean;
  readonly ms: number;
};

export type LogSystemOptions = {
  readonly scheduler: Scheduler;
  readonly random: Random;
  /** Longest time that a request or its answer takes, ms. */
  readonly delayMs: number;
  /** Called after each request that was carried out. */
  readonly onCarriedOut: () => void;
};

export class LogSystem {
  readonly memory: EntryMemory = new EntryMemory();
  isDown = false;
  /** Servers that are cut off from it. */
  readonly cutOff: Set<number> = new Set<number>();
  /** Share of the requests that something happens to. */
  trouble = 0;
  /** By the kind of the entry that it waits for. */
  readonly late: Map<string, LateAnswer> = new Map<string, LateAnswer>();
  readonly #options: LogSystemOptions;

  constructor(options: LogSystemOptions) {
    this.#options = options;
  }

  /** The way of one process to the system and back. What it has sent arrives even if it dies. */
  carryFor(server: number, lifetime: Lifetime): Carry {
    const { random, scheduler } = this.#options;
    let late: LateAnswer | undefined;
    return <T>(request: () => T): Promise<T> =>
      new Promise((resolve, reject) => {
        const giveUp = lifetime.after(TIMEOUT_MS, () => reject(new Error("the log's system did not answer")));
        const breakOff = (): void =>
          void lifetime.after(this.#delay(), () => reject(new Error("the connection to the log broke")));
        const answer = (result: T): void => {
          if (this.#isHit() && random.chance(0.7)) {
            if (random.chance(0.5)) breakOff();
            return;
          }
          if (late?.breaks === true) {
            late = { ...late, breaks: false };
            breakOff();
            return;
          }
          const delayMs = late?.ms ?? this.#delay();
          late = undefined;
          lifetime.after(delayMs, () => {
            giveUp();
            resolve(result);
          });
        };
        const arrive = (): void => {
          if (this.isDown || this.cutOff.has(server)) {
            if (random.chance(AGAIN_CHANCE)) scheduler.after(AGAIN_MS, arrive);
            return;
          }
          const { last } = this.memory;
          let result: T;
          try {
            result = request();
          } catch (error) {
            if (!this.memory.isStandbyAway) throw error;
            breakOff();
            return;
          }
          if (this.memory.last > last) late = this.#takeLate();
          this.#options.onCarriedOut();
          answer(result);
        };
        const isHit = this.#isHit();
        // What is on its way then may arrive or not.
        if (isHit && random.chance(0.5)) breakOff();
        if (isHit && random.chance(0.3)) return;
        scheduler.after(isHit && random.chance(0.5) ? random.below(LATE_MS) : this.#delay(), arrive);
        if (isHit && random.chance(0.5)) scheduler.after(random.below(LATE_MS), arrive);
      });
  }

  /** The planned delay of the answer to the server that has just stored the newest entry. */
  #takeLate(): LateAnswer | undefined {
    const { entries, last } = this.memory;
    if (this.late.size === 0) return undefined;
    const { kind } = decodeEntry(entries.get(last) as Uint8Array, last);
    const late = this.late.get(kind);
    this.late.delete(kind);
    return late;
  }

  #isHit(): boolean {
    return this.trouble > 0 && this.#options.random.chance(this.trouble);
  }

  #delay(): number {
    return (this.#options.delayMs * (1 + this.#options.random.below(1_000))) / 1_000;
  }

  standbyReturns(how: Parameters<EntryMemory["standbyReturns"]>[0]): void {
    this.memory.standbyReturns(how);
    this.#options.onCarriedOut();
  }

  heal(): void {
    this.standbyReturns("catches up");
    this.isDown = false;
    this.cutOff.clear();
    this.trouble = 0;
    this.late.clear();
    this.memory.capacityBytes = Number.POSITIVE_INFINITY;
  }
}
