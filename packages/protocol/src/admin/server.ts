/** Bodies of the admin API about the server itself, and those that share its log. */

import type { InvocationStatus } from "../invocation-filter.ts";
import type { IncidentCounts } from "./incidents.ts";
import type { LimitRuleInfo } from "./limit-rules.ts";

export type VersionInfo = {
  readonly version: string;
  readonly commit?: string;
  readonly runtime: string;
  /** Supported versions of the native wire, the Restate protocol and the admin API. */
  readonly nativeWire: readonly number[];
  readonly restateProtocol: readonly number[];
  readonly adminApi: number;
  /** "" for an engine inside a program. */
  readonly ingressUrl: string;
  /** Public key for the signatures of requests to handlers: for `identityKeys` of `serve`. Absent if requests are not signed. */
  readonly identityKey?: string;
  /** The same key, in the form that Restate's SDKs take. */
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
  /** Of a number. */
  readonly unit?: "bytes" | "ms" | "count";
  readonly source: "default" | "file" | "environment" | "argument";
  readonly meaning: string;
};

export type HealthInfo = {
  readonly status: "ok" | "degraded" | "starting" | "stopping" | "failed";
  readonly startedAt: string;
  readonly partitions: readonly PartitionInfo[];
  readonly runningAttempts: number;
  /** Only with `?counts=true`, because counting takes time if there are very many. */
  readonly invocations?: Readonly<Partial<Record<InvocationStatus, number>>>;
  readonly deployments: { readonly total: number; readonly unreachable: number };
  readonly disk?: { readonly usedBytes: number; readonly freeBytes: number; readonly logBytes: number };
  readonly memory: { readonly residentBytes: number };
  /** The first pauses of services, handlers, keys and scopes. They are no problems: someone has asked for them. */
  readonly pauses?: readonly LimitRuleInfo[];
  /** As of the last check for incidents. They do not change `status`. Absent if the engine does not check. */
  readonly incidents?: IncidentCounts;
  /** Also problems around the server, such as handlers that cannot be reached. Those do not change `status`. */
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
  }>;
};

/** The servers that share a log. */
export type ClusterInfo = {
  /** How many times a server has begun to lead. */
  readonly epoch: number;
  /** Newest entry of the log. */
  readonly position: number;
  /** The newest checkpoint that all servers can read; 0 if there is none yet. */
  readonly checkpointPosition: number;
  /** The leading one first. */
  readonly servers: readonly ClusterServerInfo[];
};

export type ClusterServerInfo = {
  readonly name: string;
  /** At which the other servers reach it. */
  readonly address: string;
  readonly role: "leading" | "following";
  /** When it began to lead or follow, by its own clock. */
  readonly since: string;
  readonly position: number;
  /** Entries that it has not read yet. */
  readonly behind: number;
  readonly version: string;
  /** Why it cannot lead well, as part of a sentence. It then leads only while no other one can. */
  readonly unfit?: string;
};

export type PartitionInfo = {
  readonly id: number;
  readonly status: "recovering" | "active" | "failed";
  readonly appliedPosition: number;
  readonly durablePosition: number;
  readonly checkpointPosition: number;
  readonly checkpointedAt?: string;
};
