/** Defines the faults that affect cluster servers and their shared log. */

import type { LateResponse } from "./log-system.ts";

/** A server number, or the server that is the leader at the time of the fault. */
export type ServerChoice = number | "leader";

export type ClusterFault =
  | {
      readonly kind: "server-crash";
      readonly server: ServerChoice;
      readonly how: "kill" | "power";
      readonly downMs: number;
      /** If true, the server restarts with an empty data directory. */
      readonly losesDisk: boolean;
    }
  | { readonly kind: "server-freeze"; readonly server: ServerChoice; readonly ms: number }
  /** The next server that connects to handlers freezes before it receives their response. */
  | { readonly kind: "freeze-at-dial"; readonly ms: number }
  /** The server alternates between running briefly and stalling for `stallMs`. */
  | {
      readonly kind: "server-slow";
      readonly server: ServerChoice;
      readonly stallMs: number;
      readonly ms: number;
    }
  /** The server's checkpoints fail. If `isShown` is true, the operating system also reports that no space is left. */
  | {
      readonly kind: "server-disk-full";
      readonly server: ServerChoice;
      readonly isShown: boolean;
      readonly ms: number;
    }
  /** The server restarts with the wrong `ids.secret` and fails to start. It then restarts with the correct secret. */
  | { readonly kind: "server-secret"; readonly server: ServerChoice }
  /** The leader is asked to hand over leadership. */
  | { readonly kind: "hand-over" }
  /** A server cannot reach the log. */
  | { readonly kind: "log-cut"; readonly server: ServerChoice; readonly ms: number }
  /** This fraction of requests and responses is lost, delayed or duplicated. */
  | { readonly kind: "log-trouble"; readonly share: number; readonly ms: number }
  /** The response for the next stored entry of this kind is delayed, possibly until another server has become leader. */
  | ({ readonly kind: "log-late"; readonly entry: "begin" | "records" } & LateResponse)
  | { readonly kind: "log-down"; readonly ms: number }
  /**
   * The standby of the log's database is down, and an administrator terminates the sessions that are waiting for it. If the
   * standby is then promoted, the writes of those sessions are lost.
   */
  | {
      readonly kind: "log-sessions-ended";
      readonly ms: number;
      readonly standby: "catches up" | "is promoted";
    }
  | { readonly kind: "log-full"; readonly leftBytes: number; readonly ms: number }
  /**
   * The log system loses its newest acknowledged entries. `entries` selects the entries to lose:
   *
   * - A number: that many entries.
   * - `DiskOf`: the last entry that was applied on a server's disk, and all later entries.
   * - `UnreadBy`: the entries that the given number of servers have not read. The other servers freeze.
   */
  | { readonly kind: "log-forgets"; readonly entries: number | DiskOf | UnreadBy };

export type DiskOf = { readonly diskOf: number };
export type UnreadBy = { readonly unreadBy: number };
