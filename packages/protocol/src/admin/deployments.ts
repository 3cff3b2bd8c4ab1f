/** Bodies of the admin API about deployments and services. */

import type { HandlerDurations, RetryPolicy, Versioning } from "../handler-options.ts";
import type { EndpointManifest, HandlerKind, ServiceKind } from "../manifest.ts";

export type Wire = EndpointManifest["wires"][number];

export type DeploymentInfo = {
  readonly id: string;
  /** Address; absent for handlers in the server's own process. */
  readonly url?: string;
  readonly wire: Wire;
  /** Name of the release that it serves, if it has one. */
  readonly release?: string;
  /** E.g. "holdfast-sdk-typescript/0.1.0". */
  readonly sdk: string;
  /** E.g. "node/24.21.0". */
  readonly runtime: string;
  readonly createdAt: string;
  /** `draining`: only old invocations use it. `drained`: none does, so it can be removed. */
  readonly status: "active" | "draining" | "drained";
  readonly services: ReadonlyArray<{
    readonly name: string;
    readonly revision: number;
    readonly handlers: readonly string[];
  }>;
  /** Number of invocations that are bound to it and have not completed. */
  readonly activeInvocations: number;
  readonly reachability: DeploymentReachability;
  /** Names of the additional headers of every request to it. Their values are never shown. */
  readonly additionalHeaders?: readonly string[];
  readonly metadata?: Readonly<Record<string, string>>;
};

export type DeploymentReachability = {
  readonly status: "reachable" | "unreachable" | "unknown";
  readonly since?: string;
  readonly lastError?: string;
};

/** `POST /deployments`. */
export type RegisterDeploymentRequest = {
  readonly url: string;
  /** Name of the release, such as a version or Git commit. Default: the name that the SDK reports. */
  readonly release?: string;
  readonly additionalHeaders?: Readonly<Record<string, string>>;
  /** Replace the deployment that is registered for this URL. */
  readonly force?: boolean;
  /** Accept changes that would otherwise be refused as `breaking-change`. */
  readonly breaking?: boolean;
  /** Report what would happen, and change nothing. */
  readonly dryRun?: boolean;
  readonly metadata?: Readonly<Record<string, string>>;
};

export type RegisterDeploymentResponse = {
  /** Absent after a dry run for a new deployment. */
  readonly deployment?: DeploymentInfo;
  /** False if the same deployment was already registered, and after a dry run. */
  readonly created: boolean;
  /** The address was registered before, and the history now has a new release for it. */
  readonly replaced?: true;
  readonly dryRun: boolean;
  readonly changes: readonly ServiceChange[];
};

/** What a registration changes for one service. */
export type ServiceChange = {
  readonly service: string;
  readonly change: "added" | "updated" | "unchanged" | "removed";
  readonly revision: number;
  readonly handlersAdded: readonly string[];
  readonly handlersRemoved: readonly string[];
  /** Handlers that take over the open invocations that fit them. Absent if there are none. */
  readonly takingOver?: readonly string[];
  /** Changes that can cause errors for callers or running invocations. */
  readonly warnings: readonly string[];
  /** Warnings about the schedules that the service declares. Absent if there are none. */
  readonly scheduleWarnings?: readonly string[];
};

export type ServiceInfo = {
  readonly name: string;
  readonly kind: ServiceKind;
  readonly revision: number;
  /** Deployment that new invocations go to. */
  readonly deployment: string;
  readonly public: boolean;
  readonly documentation?: string;
  readonly metadata?: Readonly<Record<string, string>>;
  readonly handlers: readonly HandlerInfo[];
  /**
   * Every deployment that serves it, the newest first, with the number of active invocations that are bound to that deployment.
   */
  readonly deployments: ReadonlyArray<{
    readonly id: string;
    readonly revision: number;
    readonly activeInvocations: number;
  }>;
};

/** A handler with its options as they apply, including defaults. */
export type HandlerInfo = Omit<HandlerDurations, "workflowRetentionMs"> & {
  readonly name: string;
  readonly kind: HandlerKind;
  readonly public: boolean;
  readonly documentation?: string;
  readonly metadata?: Readonly<Record<string, string>>;
  readonly inputSchema?: unknown;
  /** Media type that a handler of Restate's SDKs asks for, such as "application/*". */
  readonly inputContentType?: string;
  readonly outputSchema?: unknown;
  readonly promises?: Readonly<Record<string, unknown>>;
  readonly workflowRetentionMs?: number;
  readonly lazyState: boolean;
  readonly retryPolicy: RetryPolicy;
  /** Absent: "pinned". */
  readonly versioning?: Versioning;
};
