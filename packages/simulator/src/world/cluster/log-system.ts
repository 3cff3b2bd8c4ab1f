/**
 * Simulates the system that stores the shared log, and the network to it. Requests and responses can be delayed, lost or
 * duplicated. Some arrive long after the sender has timed out or died.
 */

import { decodeLogEntry } from "@holdfast/storage/shared";

import { EntryMemory, type RequestTransport } from "../../../../storage/src/testing/memory-entry-store.ts";
import type { Random } from "../../random.ts";
import type { Lifetime } from "../lifetime.ts";
import type { Scheduler } from "../scheduler.ts";

/** The request timeout, which is similar to that of the real adapters. */
const TIMEOUT_MS = 3_000;
/** The delay before an undelivered packet is retransmitted, and the probability of a retransmission. */
const AGAIN_MS = 400;
const AGAIN_CHANCE = 0.8;
/** The maximum delay of a late request. */
const LATE_MS = 15_000;

/** Describes how to delay the response to a stored entry. */
export type LateResponse = {
  /** If true, the connection breaks immediately, and the response to the next request is delayed instead. */
  readonly breaks: boolean;
  readonly ms: number;
};

export type LogSystemOptions = {
  readonly scheduler: Scheduler;
  readonly random: Random;
  /** The maximum normal delay of a request or response. */
  readonly delayMs: number;
  /** Called after each request has been executed. */
  readonly onCarriedOut: () => void;
};

export class LogSystem {
  readonly memory: EntryMemory = new EntryMemory();
  isDown = false;
  /** The servers that cannot reach the log system. */
  readonly cutOff: Set<number> = new Set<number>();
  /** The fraction of requests that are affected by faults. */
  trouble = 0;
  /** The planned response delays, keyed by the kind of entry that triggers them. */
  readonly late: Map<string, LateResponse> = new Map<string, LateResponse>();
  readonly #options: LogSystemOptions;

  constructor(options: LogSystemOptions) {
    this.#options = options;
  }

  /**
   * Returns the transport between one process and the log system. A request that was sent can still arrive after the process
   * dies.
   */
  carryFor(server: number, lifetime: Lifetime): RequestTransport {
    const { random, scheduler } = this.#options;
    let late: LateResponse | undefined;
    return <T>(request: () => T): Promise<T> =>
      new Promise((resolve, reject) => {
        const giveUp = lifetime.after(TIMEOUT_MS, () => reject(new Error("the log's system did not answer")));
        const breakOff = (): void =>
          void lifetime.after(this.#delay(), () => reject(new Error("the connection to the log broke")));
        const respond = (result: T): void => {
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
          respond(result);
        };
        const isHit = this.#isHit();
        // If the connection breaks, the request in flight might or might not arrive.
        if (isHit && random.chance(0.5)) breakOff();
        if (isHit && random.chance(0.3)) return;
        scheduler.after(isHit && random.chance(0.5) ? random.below(LATE_MS) : this.#delay(), arrive);
        if (isHit && random.chance(0.5)) scheduler.after(random.below(LATE_MS), arrive);
      });
  }

  /** Removes and returns the planned response delay for the newest entry, if there is one. */
  #takeLate(): LateResponse | undefined {
    const { entries, last } = this.memory;
    if (this.late.size === 0) return undefined;
    const { kind } = decodeLogEntry(entries.get(last) as Uint8Array, last);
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
