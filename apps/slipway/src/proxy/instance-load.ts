import type { Upstream } from "./routing-snapshot.ts";

/** The weight of the latest request in an instance's failure rate. */
const LATEST_WEIGHT = 0.1;
/** The failure rate above which a low load earns an instance no extra requests. A single failure stays below it. */
const SUSPECT_RATE = 0.15;
/** The failure rate above which an instance is used only if all others are failing too. */
const FAILING_RATE = 0.5;
/** How long the failure rate applies after the last failure, in milliseconds. The instance is then tried again. */
const PENALTY_MS = 1_000;

interface Load {
  inFlight: number;
  lastRequest: number;
  /** An exponential moving average, from 0 to 1. */
  failureRate: number;
  /** From `performance.now()`. */
  failedAt: number;
}

/** Tracks the requests in flight and the recent failures of each instance, for per-request balancing. */
export class EdgeUpstreamLoadTracker {
  #byAddress = new Map<string, Load>();
  /** Each snapshot has new `Upstream` objects. A request that outlasts its snapshot still finds the same `Load`. */
  readonly #byTarget = new WeakMap<Upstream, Load>();
  #requests = 0;

  /** Registers the instances of a new snapshot, and forgets all others. */
  keep(targets: readonly Upstream[]): void {
    const before = this.#byAddress;
    this.#byAddress = new Map();
    for (const target of targets) {
      const key = upstreamKey(target);
      const load = before.get(key) ?? { inFlight: 0, lastRequest: 0, failureRate: 0, failedAt: 0 };
      this.#byAddress.set(key, load);
      this.#byTarget.set(target, load);
    }
  }

  begin(target: Upstream): void {
    const load = this.#byTarget.get(target);
    if (load === undefined) return;
    load.inFlight += 1;
    load.lastRequest = ++this.#requests;
  }

  end(target: Upstream, hasFailed: boolean): void {
    const load = this.#byTarget.get(target);
    if (load === undefined) return;
    load.inFlight -= 1;
    load.failureRate += LATEST_WEIGHT * (Number(hasFailed) - load.failureRate);
    if (hasFailed) load.failedAt = performance.now();
  }

  /**
   * Returns the instance with the fewest requests in flight. In a tie, returns the least recently used instance.
   *
   * An instance that fails quickly has few requests in flight, and would attract most of the traffic. An instance with
   * recent failures therefore counts as at least as busy as the busiest instance.
   */
  leastBusy(targets: readonly Upstream[], now: number): Upstream | undefined {
    let busiest = 0;
    for (const target of targets) busiest = Math.max(busiest, this.#byTarget.get(target)?.inFlight ?? 0);
    let best: Upstream | undefined = undefined;
    let bestScore = Infinity;
    let bestRequest = Infinity;
    for (const target of targets) {
      const load = this.#byTarget.get(target);
      if (load === undefined) return target;
      const rate = now - load.failedAt < PENALTY_MS ? load.failureRate : 0;
      const score = rate > FAILING_RATE ? busiest + 1 : rate > SUSPECT_RATE ? busiest : load.inFlight;
      if (score > bestScore || (score === bestScore && load.lastRequest >= bestRequest)) continue;
      best = target;
      bestScore = score;
      bestRequest = load.lastRequest;
    }
    return best;
  }
}

export function upstreamKey({ address }: Upstream): string {
  return `${address.host} ${address.port}`;
}
