/**
 * Finds the processes (replicas) behind one address. A load balancer decides which process receives a connection, so the
 * search keeps opening connections until it reaches only known processes.
 */

import type { Clock } from "../../base/index.ts";

/** The maximum number of concurrent connection attempts once a process has responded. */
const DIALS_MAX = 3;
/**
 * If the first connection attempt gets no response within this time, further attempts start concurrently. The load balancer
 * may have chosen a hung process.
 */
const SILENCE_MS_MAX = 1_000;
/**
 * When attempts are waiting for a specific process, the search tolerates this many times more connections that find no new
 * process.
 */
const THOROUGHNESS = 4;

/**
 * The result of a connection attempt. "new" is a process that was not connected yet, and "known" is one that already was.
 * "unnamed" is a process whose SDK sends no instance id, which makes a search pointless.
 */
export type ReplicaDialResult = "new" | "known" | "unnamed";

export type ReplicaDiscoveryOptions = {
  readonly clock: Clock;
  /**
   * Opens a connection and asynchronously calls exactly one of the callbacks. The returned function cancels the connection
   * attempt.
   */
  readonly dial: (found: (what: ReplicaDialResult) => void, failed: (reason: string) => void) => () => void;
  readonly connected: () => number;
  /** The search ends when this many processes are connected. */
  readonly instancesMax: number;
  /** Called when the search ends. If no process is connected, `failure` contains the reason. */
  readonly ended: (failure: string | undefined) => void;
};

export class ReplicaSearch {
  readonly #options: ReplicaDiscoveryOptions;
  /** The cancel functions of the connection attempts in progress. */
  readonly #dials = new Set<() => void>();
  /** The number of consecutive connection attempts that found no new process. */
  #misses = 0;
  #isThorough = false;
  #isOver = true;

  constructor(options: ReplicaDiscoveryOptions) {
    this.#options = options;
  }

  get isOver(): boolean {
    return this.#isOver;
  }

  /** Starts or restarts the search. Set `isThorough` if attempts are waiting for a specific process. */
  begin(isThorough: boolean): void {
    this.#misses = 0;
    this.#isThorough ||= isThorough;
    this.#isOver = false;
    this.#advance();
  }

  #advance(): void {
    if (this.#isOver) return;
    const { connected, instancesMax } = this.#options;
    const dialsMax = connected() === 0 ? 1 : Math.min(DIALS_MAX, instancesMax - connected());
    while (this.#dials.size < dialsMax && this.#misses + this.#dials.size < this.#enough) this.#dial();
    if (this.#dials.size === 0) this.#end(undefined);
  }

  /**
   * The number of consecutive misses that ends the search. One miss is not enough, because a load balancer that picks at
   * random can return the same process several times.
   */
  get #enough(): number {
    const connected = this.#options.connected();
    if (connected === 0) return Number.POSITIVE_INFINITY;
    return (connected + 1) * (this.#isThorough ? THOROUGHNESS : 1);
  }

  #dial(): void {
    const { clock, connected, dial } = this.#options;
    const stopWaiting = clock.after(SILENCE_MS_MAX, () => {
      if (connected() === 0 && this.#dials.size < DIALS_MAX) this.#dial();
    });
    const settled = (): void => {
      stopWaiting();
      this.#dials.delete(giveUp);
    };
    const cancel = dial(
      (what) => {
        settled();
        if (what === "unnamed") this.#end(undefined);
        else {
          this.#misses = what === "new" ? 0 : this.#misses + 1;
          this.#advance();
        }
      },
      (reason) => {
        settled();
        this.#misses += 1;
        if (connected() > 0) this.#advance();
        else if (this.#dials.size === 0) this.#end(reason);
      },
    );
    const giveUp = (): void => {
      stopWaiting();
      cancel();
    };
    this.#dials.add(giveUp);
  }

  #end(failure: string | undefined): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#isThorough = false;
    this.#options.ended(failure);
  }

  close(): void {
    this.#isOver = true;
    for (const giveUp of this.#dials) giveUp();
  }
}
