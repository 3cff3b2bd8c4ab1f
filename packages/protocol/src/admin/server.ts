/** Admin API bodies for the server itself, and for the servers that share its log. */

import type { InvocationStatus } from "../invocation-filter.ts";
import type { IncidentCounts } from "./incidents.ts";
import type { LimitRuleInfo } from "./limit-rules.ts";

export type VersionInfo = {
  readonly version: string;
  readonly commit?: string;
  /** A hash of the server's sources, or "source" if it runs directly from them. Absent before 0.6.0. */
  readonly build?: string;
  /** The storage format that the server writes. Absent before 0.6.0. */
  readonly storageFormat?: number;
  readonly runtime: string;
  /** The supported versions of the native protocol, the Restate protocol and the admin API. */
  readonly nativeWire: readonly number[];
  readonly restateProtocol: readonly number[];
  readonly adminApi: number;
  /** "" for an embedded engine. */
  readonly ingressUrl: string;
  /**
   * The public key that verifies the signatures of requests to handlers. Pass it to `identityKeys` of `serve`. Absent if
   * requests are not signed.
   */
  readonly identityKey?: string;
  /** The same key, in the format that Restate's SDKs expect. */
  readonly restateIdentityKey?: string;
};

export type LimitInfo = {
  readonly name: string;
  readonly value: number;
  readonly default: number;
  readonly unit: "bytes" | "ms" | "count";
  readonly configKey: string;
  readonly source: "default" | "file" | "environment" | "argument";
  readonly meaning: string;
  /** Error code of requests that exceed the limit. */
  readonly code: string;
};

export type ConfigEntryInfo = {
  readonly key: string;
  /** "(secret)" for secrets. */
  readonly value: string;
  readonly default?: string;
  /** The unit, for a numeric setting. */
  readonly unit?: "bytes" | "ms" | "count";
  readonly source: "default" | "file" | "environment" | "argument";
  readonly meaning: string;
};

export type HealthInfo = {
  readonly status: "ok" | "degraded" | "starting" | "stopping" | "failed";
  readonly startedAt: string;
  readonly partitions: readonly PartitionInfo[];
  readonly runningAttempts: number;
  /** Present only with `?counts=true`, because counting is slow when there are many invocations. */
  readonly invocations?: Readonly<Partial<Record<InvocationStatus, number>>>;
  readonly deployments: { readonly total: number; readonly unreachable: number };
  readonly disk?: { readonly usedBytes: number; readonly freeBytes: number; readonly logBytes: number };
  /** The data that counts toward the disk budget. */
  readonly data?: StorageUsage;
  readonly memory: { readonly residentBytes: number };
  /** The first few pauses of services, handlers, keys and scopes. Pauses are intentional, so they do not count as problems. */
  readonly pauses?: readonly LimitRuleInfo[];
  /**
   * The number of open incidents at the time of the last check. Incidents do not affect `status`. Absent if the engine does
   * not check for incidents.
   */
  readonly incidents?: IncidentCounts;
  /** True while the data is a copy that has not been activated. `problems` then has the code `passive`. Older servers omit it. */
  readonly isPassive?: boolean;
  /** The setting `backup.restoreWindow` as the data records it, in ms. 0 if restores are not protected. Older servers omit it. */
  readonly restoreWindowMs?: number;
  /** Includes problems outside the server, such as unreachable handlers. Those do not affect `status`. */
  readonly problems: ReadonlyArray<{
    readonly code: string;
    readonly message: string;
    readonly since?: string;
    /** Id of the deployment that has the problem. */
    readonly deployment?: string;
    /** Path of the certificate that has the problem. */
    readonly certificate?: string;
    /** Name of the alert receiver that has the problem. */
    readonly receiver?: string;
    /** Id of the Kafka subscription that has the problem. */
    readonly subscription?: string;
    /** The service and the handler of the webhook that has the problem. */
    readonly webhook?: { readonly service: string; readonly handler: string };
    /** The partition that does not respond or does not receive its messages. */
    readonly partition?: number;
  }>;
};

export type ActivationResult = {
  /** False if the data was already active. */
  readonly wasPassive: boolean;
};

/** The servers that share a log. */
export type ClusterInfo = {
  /** The leadership epoch. It increases each time a server becomes the leader. */
  readonly epoch: number;
  /** The position of the newest log entry. */
  readonly position: number;
  /** The newest checkpoint that all servers can read; 0 if there is none yet. */
  readonly checkpointPosition: number;
  /** The data format that the cluster writes. Absent if the leader runs release 0.6.0 or an earlier one. */
  readonly format?: number;
  /** Present while the cluster writes an older format than its leader supports. It can then still go back to the older version. */
  readonly upgrade?: PendingUpgrade;
  /** The leader comes first. */
  readonly servers: readonly ClusterServerInfo[];
  /** Present if there are several partitions. The other fields then describe partition 0. */
  readonly partitions?: readonly ClusterPartitionInfo[];
  /** The number of servers that should hold each partition. Absent if every server holds all data. */
  readonly replicas?: number;
  /** The servers to which partitions can be assigned, including those that hold none. Present with `replicas`. */
  readonly members?: readonly ClusterMemberInfo[];
};

export type PendingUpgrade = {
  /** The format that the cluster will write. */
  readonly format: number;
  /** What holds that format back, as a sentence fragment. */
  readonly reason: string;
  /** The running servers that do not support that format. */
  readonly olderServers: readonly string[];
  /** The expected time of the switch, if only the wait remains. */
  readonly startsAt?: string;
};

/** A server that is down keeps its assignment for `cluster.replaceAfter`. */
export type ClusterMemberInfo = {
  readonly name: string;
  readonly status: "up" | "down";
  /** True once an operator has requested the server's removal. Such a server is not listed while it is down. */
  readonly isLeaving?: boolean;
  /** Release 0.6.0 omits `version` and `build`. */
  readonly version?: string;
  readonly build?: string;
  /** See `ClusterServerInfo.formatMax`. */
  readonly formatMax?: number;
};

/** The log of one partition. If its leader did not respond, `servers` is empty and the numbers are absent. */
export type ClusterPartitionInfo = {
  readonly id: number;
  /** The servers to which the partition is assigned. `servers` lists the actual copies. Present with `replicas`. */
  readonly holders?: readonly string[];
  /** True if the partition has `replicas` holders, all of which run a healthy and current copy. Release 0.6.0 omits it. */
  readonly isReplicated?: boolean;
  /** True if the leader has postponed a move to another server, because it would interrupt running steps. */
  readonly isWaitingForSteps?: boolean;
  readonly epoch?: number;
  readonly position?: number;
  readonly checkpointPosition?: number;
  readonly format?: number;
  /** The leader comes first. */
  readonly servers: readonly ClusterServerInfo[];
};

export type ClusterServerInfo = {
  readonly name: string;
  /** The address at which the other servers reach this one. */
  readonly address: string;
  readonly role: "leading" | "following";
  /**
   * True for a leader that has been without the shared log for so long that another server may have taken over. It is still listed
   * first, but its `role` is "following".
   */
  readonly isTermExpired?: boolean;
  /** The time at which the server took on its role, by its own clock. */
  readonly since: string;
  readonly position: number;
  /** The number of entries that the server has not read yet. */
  readonly behind: number;
  readonly version: string;
  /** Distinguishes programs with the same version. Older servers omit it. */
  readonly build?: string;
  /** The newest data format that the server supports. Release 0.6.0 and earlier ones omit it. */
  readonly formatMax?: number;
  /** The server's `cluster.finishUpgradeAfter`. */
  readonly finishUpgradeAfterMs?: number;
  /**
   * The reason why the server is a poor choice as leader, as a sentence fragment. Such a server leads only if no other
   * server can.
   */
  readonly unfit?: string;
};

export type PartitionInfo = {
  readonly id: number;
  /** A partition that does not respond is "unavailable", and its positions are 0. */
  readonly status: "recovering" | "active" | "failed" | "unavailable";
  readonly appliedPosition: number;
  readonly durablePosition: number;
  readonly checkpointPosition: number;
  readonly checkpointedAt?: string;
};

/** The approximate sizes of the stored data. A background scan measures them, so they can be a few minutes old. */
export type StorageUsage = {
  /** Completed invocations and their journals. */
  readonly invocationBytes: number;
  readonly stateBytes: number;
  readonly listBytes: number;
  readonly streamBytes: number;
  readonly eventBytes: number;
  /** The part of state, lists, streams and events that the disk budget never deletes. */
  readonly protectedBytes: number;
};

/** The response of `GET /counts`: the numbers that the console shows in its navigation. */
export type ServerCounts = {
  /** Invocations with any status except completed. This includes those that are backing off or paused. */
  readonly inFlight: number;
  readonly backingOff: number;
  readonly paused: number;
  readonly services: number;
  readonly schedules: number;
  /** Limit rules, including pauses and disabled rules. */
  readonly limitRules: number;
  /** Bulk actions that have not finished. */
  readonly runningJobs: number;
  /**
   * Invocations that were waiting for a promise or an awakeable at the last checkpoint. A wait for an awakeable is counted
   * once the invocation has suspended.
   */
  readonly decisions: number;
};
