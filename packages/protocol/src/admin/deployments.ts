/** Admin API bodies for deployments and services. */

import type { EventBatchRule } from "../events.ts";
import type {
  HandlerDurationOptions,
  HandlerOptionFields,
  HandlerOptionName,
  RetryPolicy,
  VersioningPolicy,
} from "../handler-options.ts";
import type { EndpointManifest, HandlerKind, ServiceKind } from "../wire/manifest.ts";
import type { DeclarationChange } from "./declarations.ts";
import type { StoppedTrigger, TriggerChange } from "./triggers.ts";

export type TransportKind = EndpointManifest["wires"][number];

export type DeploymentInfo = {
  readonly id: string;
  /** The address of the deployment. Absent for handlers in the server's own process. */
  readonly url?: string;
  readonly wire: TransportKind;
  /** The name of the release that the deployment serves, if it has one. */
  readonly release?: string;
  /** E.g. "holdfast-sdk-typescript/0.6.0". */
  readonly sdk: string;
  /** E.g. "node/24.21.0". */
  readonly runtime: string;
  readonly createdAt: string;
  /** `draining`: only accepted work needs the deployment. `drained`: it is not in use, so it can be removed without force. */
  readonly status: "active" | "draining" | "drained";
  readonly services: ReadonlyArray<{
    readonly name: string;
    readonly revision: number;
    readonly handlers: readonly string[];
  }>;
  /** The number of in-flight invocations that are pinned to the deployment. */
  readonly activeInvocations: number;
  /** The number of calls and open batches that have not started and need the deployment. Absent if there are none. */
  readonly waitingCalls?: number;
  /**
   * The number of failures on this deployment that still need repair. Their restarts use it if the newest deployment cannot replay
   * them. They do not prevent a removal. Absent if there are none, and in the response to a registration.
   */
  readonly unrepairedFailures?: number;
  /** Set if not all of the deployment's failures were examined, so `unrepairedFailures` is a lower bound. */
  readonly hasUncountedFailures?: true;
  readonly reachability: DeploymentReachability;
  /** The names of the additional headers sent with every request to the deployment. Their values are never returned. */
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
  /** Accept changes that would otherwise be rejected with `breaking-change`. */
  readonly breaking?: boolean;
  /** Replay delayed and queued calls against this code before they start. Their code outside of steps runs during the replay. */
  readonly checkCalls?: boolean;
  /** Report what would happen, and change nothing. */
  readonly dryRun?: boolean;
  readonly metadata?: Readonly<Record<string, string>>;
};

export type RegisterDeploymentResponse = {
  /** Absent after a dry run for a new deployment. */
  readonly deployment?: DeploymentInfo;
  /** False if the same deployment was already registered, or if this was a dry run. */
  readonly created: boolean;
  /** Set if the address was already registered and this registration added a new release for it. */
  readonly replaced?: true;
  readonly dryRun: boolean;
  /** The services whose new calls still go to another deployment. Absent if there are none. */
  readonly standby?: readonly string[];
  readonly changes: readonly ServiceChange[];
  /** Absent if no trigger changes. The warnings are also in `changes`. */
  readonly triggers?: readonly TriggerChange[];
  /** Absent if there are none. */
  readonly declarations?: readonly DeclarationChange[];
};

/** What a registration changes for one service. */
export type ServiceChange = {
  readonly service: string;
  readonly change: "added" | "updated" | "unchanged" | "removed";
  readonly revision: number;
  readonly handlersAdded: readonly string[];
  readonly handlersRemoved: readonly string[];
  /** The handlers whose compatible in-flight invocations move to this deployment. Absent if there are none. */
  readonly takingOver?: readonly string[];
  /** Changes that can cause errors for callers or running invocations. */
  readonly warnings: readonly string[];
  /** Warnings about the schedules that the service declares. Absent if there are none. */
  readonly scheduleWarnings?: readonly string[];
};

export type ServiceInfo = HandlerOptionFields<{ isShown: true; level?: never }> & {
  readonly name: string;
  readonly kind: ServiceKind;
  readonly revision: number;
  /** The deployment that new invocations are routed to. */
  readonly deployment: string;
  readonly public: boolean;
  readonly documentation?: string;
  readonly metadata?: Readonly<Record<string, string>>;
  readonly handlers: readonly HandlerInfo[];
  /** Set if the service is retired. `deployment` then only finishes the accepted work. */
  readonly retiredAt?: string;
  /** The declared triggers that do not run, because they duplicate others. Absent if there are none. */
  readonly stoppedTriggers?: readonly StoppedTrigger[];
  /** True if all deployments of the service read JSON integers without rounding. */
  readonly acceptsLargeNumbers?: boolean;
  /** Every deployment that serves the service, newest first, with the number of in-flight invocations pinned to each. */
  readonly deployments: ReadonlyArray<{
    readonly id: string;
    readonly revision: number;
    readonly activeInvocations: number;
  }>;
};

export type RetiredService = {
  readonly name: string;
  readonly retiredAt: string;
  /** The deployment that finishes the accepted work. Absent if it no longer serves the service. */
  readonly deployment?: string;
};

/** `POST /services/{service}/retire` and `POST /services/{service}/reinstate`. */
export type RetirementChange = {
  readonly service: string;
  readonly dryRun: boolean;
  /** False if the service was already in the requested state. */
  readonly changed: boolean;
  /** The deployment that runs the service's work afterward. Absent if there is none. */
  readonly deployment?: string;
  /** The number of the service's invocations that have not completed, including delayed and queued calls. */
  readonly inFlight: number;
  readonly triggers: readonly TriggerChange[];
  /** The consequences, as sentences. They include the warnings of the triggers. */
  readonly notes: readonly string[];
};

/** The `isShown` options that every handler has, or that have a rule. */
export type ShownHandlerOptions = Omit<HandlerDurationOptions, "workflowRetentionMs"> &
  Readonly<Record<HandlerOptionName<{ kind: "flag"; isShown: true }>, boolean>> &
  HandlerOptionFields<{ isShown: true }> & { readonly retryPolicy: RetryPolicy };

/** A handler with its effective options, including defaults. */
export type HandlerInfo = ShownHandlerOptions & {
  readonly name: string;
  readonly kind: HandlerKind;
  readonly public: boolean;
  /** True if the handler reads JSON integers without rounding on all deployments. Absent before release 0.7. */
  readonly acceptsLargeNumbers?: boolean;
  readonly documentation?: string;
  readonly metadata?: Readonly<Record<string, string>>;
  readonly inputSchema?: unknown;
  /** The media type that a Restate SDK handler expects, such as "application/*". A raw handler accepts any type. */
  readonly inputContentType?: string;
  /** Set if the handler has `input: raw`. */
  readonly raw?: true;
  /** Set if the handler verifies signatures, and therefore needs no ingress token. */
  readonly verifies?: true;
  /** The names of the events that start the handler. */
  readonly on?: readonly string[];
  /** The names of the events that cancel the handler's invocations. */
  readonly cancelOn?: readonly string[];
  readonly batch?: EventBatchRule;
  readonly outputSchema?: unknown;
  readonly promises?: Readonly<Record<string, unknown>>;
  readonly workflowRetentionMs?: number;
  /** The failure handler, as "service/handler". */
  readonly onFailure?: string;
  /** Defaults to "pinned". */
  readonly versioning?: VersioningPolicy;
};
