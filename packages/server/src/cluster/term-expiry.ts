/**
 * Detects that a leader has been without its log for so long that another server has probably taken over. Safety does not
 * depend on this, because the log rejects a deposed leader. The engine keeps its pending appends until their outcome is known.
 */

import type { SharedLog } from "@holdfast/storage/shared";

import type { Clock } from "../base/index.ts";
import type { ClusterNode } from "./node.ts";

/** A term expires this long after the takeover timeout, in ms. */
const GRACE_MS = 20_000;
/** The most time that one check counts, in ms. A process that was blocked or frozen has had no chance to append. */
const COUNTED_MS_MAX = 2_000;

/** Returns the time without a successful append after which a term expires, in ms. */
export function termExpiryMs(takeOverMs: number): number {
  return takeOverMs + GRACE_MS;
}

export type FollowerEpochs = {
  /** Returns the servers that currently follow this one. */
  readonly list: () => readonly ClusterNode[];
  /** Returns the newest epoch that a server has read, or 0 if it does not say. Never rejects. */
  readonly ask: (node: ClusterNode) => Promise<number>;
};

export type TermExpiryOptions = {
  readonly clock: Pick<Clock, "elapsed">;
  readonly log: Pick<SharedLog, "epoch" | "confirmations">;
  readonly takeOverMs: number;
  readonly followers: FollowerEpochs | undefined;
  readonly onExpired: (silentMs: number, hasFollowers: boolean) => void;
  /** Called after an expiry, once the log has confirmed that no other server has taken over. */
  readonly onConfirmed: () => void;
  /** Called after an expiry, whenever a former follower reports a later epoch. */
  readonly onSuperseded: () => void;
};

export class TermExpiry {
  readonly #options: TermExpiryOptions;
  #checkedAt: number;
  #confirmations: number;
  #silentMs = 0;
  #isExpired = false;
  /** The followers since the last confirmation, by name. They stop reporting to this server once they have elected another one. */
  readonly #followers = new Map<string, ClusterNode>();
  readonly #beingAsked = new Set<string>();

  constructor(options: TermExpiryOptions) {
    this.#options = options;
    this.#checkedAt = options.clock.elapsed();
    this.#confirmations = options.log.confirmations;
  }

  /** Call this with each heartbeat. */
  check(): void {
    const { clock, log, takeOverMs, followers, onExpired, onConfirmed } = this.#options;
    const now = clock.elapsed();
    this.#silentMs += Math.min(now - this.#checkedAt, COUNTED_MS_MAX);
    this.#checkedAt = now;
    if (log.confirmations !== this.#confirmations) {
      this.#confirmations = log.confirmations;
      this.#silentMs = 0;
      this.#followers.clear();
    }
    for (const node of followers?.list() ?? []) this.#followers.set(node.name, node);
    const wasExpired = this.#isExpired;
    this.#isExpired = this.#silentMs >= termExpiryMs(takeOverMs);
    if (this.#isExpired) {
      if (!wasExpired) onExpired(this.#silentMs, this.#followers.size > 0);
      for (const [name, node] of this.#followers) if (!this.#beingAsked.has(name)) void this.#ask(node);
    } else if (wasExpired) onConfirmed();
  }

  async #ask(node: ClusterNode): Promise<void> {
    const { log, followers, onSuperseded } = this.#options;
    this.#beingAsked.add(node.name);
    const epoch = (await followers?.ask(node)) ?? 0;
    this.#beingAsked.delete(node.name);
    if (epoch > log.epoch) onSuperseded();
  }
}
