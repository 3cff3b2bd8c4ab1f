/**
 * Detects that a leader is the last server of its cluster. No setting gives the size of a cluster, so the evidence is that this
 * process has run together with another server. A restart forgets it, which is how an operator confirms a scale-down.
 */

import { MINUTE } from "@holdfast/protocol";

import type { Clock, ServerProblem } from "../base/index.ts";

/** A restart or a change of leader normally takes less time, and is therefore not reported. */
const TOLERATED_MS = MINUTE;
/** In a rolling update of a single server, the old process and its replacement run together for at most this long. */
const REPLACEMENT_MS = 10 * MINUTE;

export class FollowerLossWatch {
  readonly #clock: Pick<Clock, "elapsed">;
  readonly #name: string;
  /** The leader that this process found when it joined. */
  #predecessor: { readonly name: string; readonly since: number } | undefined;
  /** The server that was seen last. */
  #lastPeer: string | undefined;
  /** False while this process may merely be the replacement of a single server. */
  #expectsFollower = false;
  #aloneSince: number | undefined;

  constructor(clock: Pick<Clock, "elapsed">, name: string) {
    this.#clock = clock;
    this.#name = name;
  }

  /** Call this whenever the leader changes, and every second while this server follows. `followerCount` includes this server. */
  recordLeader(name: string | undefined, followerCount = 1): void {
    if (name === undefined || name === this.#name) return;
    this.#expectsFollower ||= followerCount > 1;
    if (this.#lastPeer === undefined) this.#predecessor = { name, since: this.#clock.elapsed() };
    this.#recordPeer(name);
  }

  /** Call this when this server takes over from a leader that did not resign. */
  recordCrash(): void {
    this.#expectsFollower ||= this.#lastPeer !== undefined;
  }

  /** The leader calls this every second, with the names of its followers. */
  problems(followers: readonly string[]): readonly ServerProblem[] {
    for (const name of followers) this.#recordPeer(name);
    if (followers.length > 0 || !this.#expectsFollower) return [];
    const now = this.#clock.elapsed();
    this.#aloneSince ??= now;
    if (now - this.#aloneSince < TOLERATED_MS) return [];
    const message =
      `The leader ${this.#name} has no followers left, so no server can take over if it fails. ` +
      `Check ${this.#lastPeer}, or start another server. If the leader should run alone, restart it to end this report`;
    return [{ code: "cluster-no-followers", message }];
  }

  #recordPeer(name: string): void {
    const predecessor = this.#predecessor;
    this.#expectsFollower ||=
      predecessor?.name !== name || this.#clock.elapsed() - predecessor.since >= REPLACEMENT_MS;
    this.#lastPeer = name;
    this.#aloneSince = undefined;
  }
}
