/** The messages between the supervisor and the process of a partition. */

import type { OwnPartition } from "@holdfast/engine";

import type { LogLine } from "../../base/index.ts";
import type { ClusterAssignment, ClusterNode, PartitionLeader } from "../../cluster/index.ts";
import type { RecoveryStats } from "../../runtime/index.ts";
import type { LoadedConfig } from "../standalone/config.ts";
import type { SiblingProcessMessage } from "../standalone/partition-host.ts";

export type ListenerName = "ingress" | "admin";

export type PartitionStartMessage = {
  readonly kind: "start";
  readonly config: LoadedConfig;
  readonly placement: OwnPartition;
  readonly secret: Uint8Array;
  /** The name of the server, if its log is shared. */
  readonly name?: string | undefined;
  /** The ID that the partition's shared log must have. */
  readonly logId?: string | undefined;
  /** Counts the processes that the supervisor has started for this partition. */
  readonly epoch: number;
};

export type ServerStatusMessage = {
  readonly kind: "status";
  /** The reason why the server is not ready. */
  readonly reason: string | undefined;
  readonly siblings: ReadonlyMap<number, ClusterNode | undefined>;
  readonly assignment: ClusterAssignment | undefined;
};

export type MessageFromSupervisor =
  | PartitionStartMessage
  /** Comes with a socket. The process responds with `accepted`. */
  | { readonly kind: "connection"; readonly port: ListenerName }
  | ({ readonly kind: "leader"; readonly partition: number } & PartitionLeader)
  | { readonly kind: "silent"; readonly partition: number }
  | { readonly kind: "rest" }
  | ServerStatusMessage
  /** The process responds with `pong`. See `HttpListeners.isDraining`. */
  | { readonly kind: "ping"; readonly isDraining: boolean }
  /** All running processes have ended this many phases of the shutdown. */
  | { readonly kind: "stop-phases"; readonly count: number }
  | { readonly kind: "stop" };

/** The reason why a process could not start or continue, as the command line reports it. */
export type PartitionExitError = {
  readonly error: string;
  readonly message: string;
  readonly hint?: string | undefined;
  readonly exitCode: number;
  /** True if the shared log has lost or damaged entries. */
  readonly isLogDamage?: boolean;
};

export type PartitionToSupervisor =
  /** The process can receive messages. */
  | { readonly kind: "loaded" }
  /** The process can take connections. It holds their requests until it is ready. */
  | { readonly kind: "listening" }
  | { readonly kind: "ready"; readonly recovery: RecoveryStats }
  | { readonly kind: "accepted" }
  | { readonly kind: "pong"; readonly hasConnections: boolean }
  | { readonly kind: "stop-phase-ended" }
  | ({ readonly kind: "leader" } & PartitionLeader)
  | { readonly kind: "notice"; readonly notice: SiblingProcessMessage }
  | { readonly kind: "log"; readonly line: LogLine }
  | { readonly kind: "failed"; readonly failure: PartitionExitError };
