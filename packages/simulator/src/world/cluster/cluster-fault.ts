/** What happens to servers that share a log, and to that. */

import type { LateAnswer } from "./log-system.ts";

/** By number, or whoever leads then. */
export type ServerChoice = number | "leader";

export type ClusterFault =
  | {
      readonly kind: "server-crash";
      readonly server: ServerChoice;
      readonly how: "kill" | "power";
      readonly downMs: number;
      /** It comes back with an empty directory. */
      readonly losesDisk: boolean;
    }
  | { readonly kind: "server-freeze"; readonly server: ServerChoice; readonly ms: number }
  /** The next server that connects to handlers freezes before it has their answer. */
  | { readonly kind: "freeze-at-dial"; readonly ms: number }
  /** It runs for a moment, and then stands still for `stallMs`, again and again. */
  | {
      readonly kind: "server-slow";
      readonly server: ServerChoice;
      readonly stallMs: number;
      readonly ms: number;
    }
  /** Its checkpoints fail. `isShown`: the system also says that no space is left. */
  | {
      readonly kind: "server-disk-full";
      readonly server: ServerChoice;
      readonly isShown: boolean;
      readonly ms: number;
    }
  /** It is started again with another secret of ids, and with the right one when it has refused. */
  | { readonly kind: "server-secret"; readonly server: ServerChoice }
  /** The leader is asked to let another one lead. */
  | { readonly kind: "hand-over" }
  /** A server cannot reach the log. */
  | { readonly kind: "log-cut"; readonly server: ServerChoice; readonly ms: number }
  /** This share of requests and answers is lost, late, or comes twice. */
  | { readonly kind: "log-trouble"; readonly share: number; readonly ms: number }
  /** Who stores the next entry of this kind learns of it late: another server may lead by then. */
  | ({ readonly kind: "log-late"; readonly entry: "begin" | "records" } & LateAnswer)
  | { readonly kind: "log-down"; readonly ms: number }
  /** The log's standby is away, and an administrator ends the sessions that wait for it. A promoted one lacks what they wrote. */
  | {
      readonly kind: "log-sessions-ended";
      readonly ms: number;
      readonly standby: "catches up" | "is promoted";
    }
  | { readonly kind: "log-full"; readonly leftBytes: number; readonly ms: number }
  /**
   * The log's system loses the newest entries that it has acknowledged: so many, or from the last one on that the disk of a server
   * reflects, or those that so many servers have not read. The others freeze then.
   */
  | { readonly kind: "log-forgets"; readonly entries: number | DiskOf | UnreadBy };

export type DiskOf = { readonly diskOf: number };
export type UnreadBy = { readonly unreadBy: number };
