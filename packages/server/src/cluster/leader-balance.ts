/**
 * Spreads the leaders of the partitions evenly over the servers. Each leader computes the same plan from what it knows, and
 * performs only its own move. A wrong plan costs a handover, because the log still decides who leads.
 */

import type { Clock } from "../base/index.ts";

/** After an operator's handover, a server gets no partitions for this long, unless it restarts. */
export const HANDOVER_COOLDOWN_MS = 600_000;

export type LeaderDistribution = {
  /** The name of the server that leads each partition, or undefined if it is unknown. */
  readonly leaders: ReadonlyArray<string | undefined>;
  /** The servers that may get a partition. */
  readonly candidates: readonly string[];
  /** A server that gives up all of its partitions. */
  readonly leaving?: string | undefined;
};

/** Returns the new leader of each partition that moves. The plan has the fewest moves, and moves partition 0 last. */
export function planLeaderMoves({
  leaders,
  candidates,
  leaving,
}: LeaderDistribution): ReadonlyMap<number, string> {
  const planned = [...leaders];
  const moves = new Map<number, string>();
  const countOf = (name: string): number => planned.filter((each) => each === name).length;
  const weightOf = (name: string): number => (name === leaving ? Infinity : countOf(name));
  const targets = candidates.filter((name) => name !== leaving).toSorted();
  const sources = [...new Set(leaders)].filter((name) => name !== undefined).toSorted();
  for (;;) {
    const [to] = targets.toSorted((a, b) => countOf(a) - countOf(b));
    const [from] = sources.filter((name) => countOf(name) > 0).toSorted((a, b) => weightOf(b) - weightOf(a));
    if (from === undefined || to === undefined || weightOf(from) - countOf(to) < 2) return moves;
    const partition = planned.lastIndexOf(from);
    planned[partition] = to;
    moves.set(partition, to);
  }
}

/** Delays a move until the plan has contained it for a while, so that a failover or a restart can finish first. */
export class LeaderMoveDebounce {
  readonly #clock: Clock;
  readonly #steadyMs: number;
  #to: string | undefined;
  #since = 0;

  constructor(clock: Clock, steadyMs: number) {
    this.#clock = clock;
    this.#steadyMs = steadyMs;
  }

  /** Call this regularly with the planned successor. Returns the successor when the move is due. */
  due(to: string | undefined): string | undefined {
    const now = this.#clock.elapsed();
    if (to !== this.#to) [this.#to, this.#since] = [to, now];
    return now - this.#since >= this.#steadyMs ? to : undefined;
  }
}
