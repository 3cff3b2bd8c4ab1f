/** The public types of an embedded engine that uses a shared log. See docs/guides/replicas.md. */

import type { PendingUpgrade } from "@holdfast/protocol";
import type { DatabasePasswordProvider } from "@holdfast/storage/shared";

export type ClusterOptions = {
  /** The URL of the shared log: "postgres://…", "mysql://…" or "nats://…". */
  readonly log: string;
  /** Returns the password or token for each new connection. It replaces the password of the URL. */
  readonly password?: DatabasePasswordProvider | undefined;
  /** This replica's name, to which a random suffix is added. Default: the host name. */
  readonly name?: string | undefined;
  /** The address at which the other replicas reach this one. Default: the local address of the connection to the log. */
  readonly host?: string | undefined;
  /** The port for the other replicas. Default: a free port. */
  readonly port?: number | undefined;
  /** The time without a heartbeat after which this replica takes over. A blocked event loop sends none. Default: "10s". */
  readonly takeOverAfter?: string | number | undefined;
  /** How long a call waits for a leader to accept it. The wait for its result has no limit. Default: "1m". */
  readonly requestTimeout?: string | number | undefined;
  /** The number of log entries after which the leader stores a shared checkpoint. */
  readonly checkpointEntries?: number | undefined;
  /**
   * The location of the shared checkpoints: "s3://bucket/prefix". The standard AWS variables supply the credentials, region and
   * endpoint. Default: the system that holds the log.
   */
  readonly checkpoints?: string | undefined;
  /**
   * The time without an older replica after which upgraded replicas start to write a new data format, and can no longer go back.
   * `Infinity` waits for `finishUpgrade`. Default: "10m".
   */
  readonly finishUpgradeAfter?: string | number | undefined;
  /** Any string, such as your API's URL. The other replicas see it in `leader` while this one leads. */
  readonly address?: string | undefined;
  /**
   * Called when this replica has been elected, never before `open` has resolved. No handler runs until it resolves, so it must
   * not await calls to the engine. If it throws, the engine fails.
   */
  readonly onLeader?: ((term: LeadershipTerm) => Promise<void> | void) | undefined;
  /** Called when a takeover, a handover or an outage of the log ends the term, even during `onLeader`. Not called for `close` or a failure. */
  readonly onLeadershipLost?: (() => void) | undefined;
  /**
   * By default, the term of a leader with followers ends when no append has succeeded for `takeOverAfter` plus 20 seconds. If true,
   * it lasts until the log or a follower shows a successor. An isolated leader's term can then overlap the next one indefinitely.
   */
  readonly keepTermDuringOutage?: boolean | undefined;
  /** Declares that `dir` does not survive a restart, so it cannot help to recover a damaged log. Default: false. */
  readonly ephemeralDir?: boolean | undefined;
  /**
   * Returns the reason why this replica should not lead, or undefined. It is called several times per second. An unfit replica
   * leads only if no fit replica can.
   */
  readonly whyUnfit?: (() => string | undefined) | undefined;
};

export type LeadershipTerm = {
  /** Greater than the epoch of every earlier term in this log. */
  readonly epoch: number;
  readonly logId: string;
  /** Aborts when this process learns that the term has ended, for any reason. */
  readonly signal: AbortSignal;
  /** Resolves once a write to the log has proved that the term had not ended at the time of the call. Throws `not-leader`. */
  readonly confirm: () => Promise<void>;
};

export type ClusterLeader = {
  readonly name: string;
  readonly epoch: number;
  readonly address: string | undefined;
};

export interface EmbeddedCluster {
  /** A random ID that is stored with the shared log. */
  readonly logId: string;
  /** True while handlers run in this process. It can be outdated, so use `confirmLeadership` as proof. */
  readonly isLeader: boolean;
  /** Undefined from the resignation or election of a leader until the new leader's engine has started. */
  readonly leader: ClusterLeader | undefined;
  /** Why this replica should get no traffic, for a readiness probe. A ready follower stays ready through an election. */
  readonly notReadyReason: string | undefined;
  /** True during this replica's term, including `onLeader`, if a follower has caught up and is fit to lead. */
  readonly hasSuccessor: boolean;
  /** The data format that the replicas write, as far as this replica has read the log. */
  readonly format: number;
  /** What holds back a newer data format. Undefined if there is none, or if this replica is not the leader. */
  readonly pendingUpgrade: PendingUpgrade | undefined;
  /** Resolves once `isLeader` is true. Never settles if the replica closes first. */
  whenLeader(): Promise<void>;
  /** Resolves once `describe` and `peek` on this replica include everything that any replica had acknowledged before the call. */
  catchUp(): Promise<void>;
  /** Calls `confirm` on the current term. Throws `not-leader` if there is none. */
  confirmLeadership(): Promise<void>;
  /** Starts a handover. Returns false if this replica is not the leader, or if no follower can safely take over. */
  handOver(): Promise<boolean>;
  /** Starts the newest data format now. Throws `not-leader`, and `upgrade-blocked` while an older replica runs. */
  finishUpgrade(): Promise<void>;
}
