/** Tracks the current leader for requests that are being forwarded. */

import type { Clock } from "../base/clock.ts";
import type { MemberState } from "./member.ts";
import type { Node } from "./node.ts";

export type Lead = {
  readonly node: Node;
  readonly epoch: number;
  /** Aborts when another server becomes the leader. A request that has no response by then will never get one. */
  readonly over: AbortSignal;
};

export class LeaderWatch {
  readonly #clock: Clock;
  #lead: Lead | undefined;
  #over = new AbortController();
  #waiting = new Set<() => void>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get lead(): Lead | undefined {
    return this.#lead;
  }

  update({ leader, epoch }: Pick<MemberState, "leader" | "epoch">): void {
    // There may briefly be no leader. Do not abort, because the last leader may still respond to requests that it accepted.
    if (leader === undefined) {
      this.#lead = undefined;
      return;
    }
    if (epoch === this.#lead?.epoch) return;
    this.#over.abort();
    this.#over = new AbortController();
    this.#lead = { node: leader, epoch, over: this.#over.signal };
    const waiting = this.#waiting;
    this.#waiting = new Set();
    for (const go of waiting) go();
  }

  /** Makes pending requests retry. Call this when the leader has not changed but has stopped responding. */
  interrupt(): void {
    if (this.#lead === undefined) return;
    this.#over.abort();
    this.#over = new AbortController();
    this.#lead = { ...this.#lead, over: this.#over.signal };
  }

  /** Returns the current leader if its epoch is later than `epoch`. */
  leadAfter(epoch: number): Lead | undefined {
    return this.#lead !== undefined && this.#lead.epoch > epoch ? this.#lead : undefined;
  }

  /** Waits for a leader whose epoch is later than `after`. Returns undefined if that takes longer than `ms`. */
  async next(ms: number, after = 0): Promise<Lead | undefined> {
    const until = this.#clock.elapsed() + ms;
    for (;;) {
      const lead = this.leadAfter(after);
      if (lead !== undefined) return lead;
      const left = until - this.#clock.elapsed();
      if (left <= 0) return undefined;
      await new Promise<void>((resolve) => {
        const go = (): void => {
          stop();
          resolve();
        };
        const stop = this.#clock.after(left, () => {
          this.#waiting.delete(go);
          resolve();
        });
        this.#waiting.add(go);
      });
    }
  }
}
