/**
 * The state of one environment, as the state machine in `environment-state-machine.ts` sees it. `database/environment-state.ts`
 * derives the state from the rows and stores its changes.
 */

import type { ActivationKind } from "./activation.ts";
import type { CanaryState } from "./canary.ts";
import type { DeploymentStatus } from "./deployment-status.ts";
import type { FailureCode } from "./failure-codes.ts";

export interface EnvironmentState {
  live: string | undefined;
  isStopped: boolean;
  /** The deployment for which the live version is being stopped, because both use the same files. */
  readonly replacing: string | undefined;
  readonly latestNumber: number;
  /** Set after a rollback. */
  hold: RollbackHold | undefined;
  /** Deployments up to this number do not go live automatically. Unlike `hold`, this is permanent. */
  overruledUpTo: number;
  /** The deployments that are live, in flight, or named by a request or by the current event. Oldest first. */
  readonly deployments: readonly DeploymentState[];
  /** Oldest first. Includes ended requests whose workflows are still cleaning up. */
  requests: readonly RequestState[];
}

export interface RollbackHold {
  /** Deployments up to this number do not go live automatically. */
  readonly upTo: number;
  readonly actor: string;
  readonly reason: string | undefined;
  readonly at: number;
}

export interface DeploymentState {
  readonly id: string;
  readonly number: number;
  readonly actor: string;
  readonly createdAt: number;
  /** The digest of the source or image, if it is known. */
  readonly source: string | undefined;
  /** True if the deployment is or has been live. */
  wasLive: boolean;
  status: DeploymentStatus;
  /** The reason for a status that the current event has set. */
  failure?: DeploymentFailure | undefined;
  /** Can be set before the status is "superseded", while a replaced canary drains. */
  supersededBy: string | undefined;
  /** Undefined if the deployment has no canary rollout, if the rollout was skipped, or if its request is gone. */
  rollout: Rollout | undefined;
}

export interface DeploymentFailure {
  readonly code: FailureCode;
  readonly message: string;
  readonly lines?: readonly string[];
}

/** The part of a `Canary` that affects other requests. */
export interface Rollout {
  readonly state: Exclude<CanaryState, "skipped">;
  readonly baseline: string | undefined;
  readonly reason?: string | undefined;
  readonly isWithdrawn?: true | undefined;
}

export type RequestKind = ActivationKind | "stop" | "remove";

/** Requests are ordered by `afterNumber`, then by `sequence`. */
export interface RequestPosition {
  /** The number of the newest deployment when the request was accepted. */
  readonly afterNumber: number;
  /** 0 for the deploy request of that deployment. */
  readonly sequence: number;
}

/** See `RequestTable` for the meaning of the fields. Only the state machine changes them. */
export interface RequestState extends RequestPosition {
  readonly id: string;
  readonly kind: RequestKind;
  readonly deploymentId: string | null;
  readonly actor: string;
  readonly reason: string | null;
  readonly acceptedAt: number;
  claimsAt: number | null;
  isQueued: boolean;
  wantsRelease: boolean;
  releasingSince: number | null;
  endedAs: "succeeded" | "failed" | "cancelled" | "superseded" | null;
}

/** A request to start a deployment and switch traffic to it. Journals contain this value. */
export interface ActivationRequest {
  /** The idempotency key. Requests with the same ID cause only one traffic switch. */
  readonly id: string;
  readonly kind: ActivationKind;
  readonly deployment: string;
  readonly actor: string;
  readonly reason?: string;
  /** See `ActivationInput`. */
  readonly seen?: string;
  /**
   * True if the request has a row in the `request` table. Automatic restarts and requests accepted by an earlier Slipway
   * version have no row. A request without a row counts as earlier than all others. If it has to yield to a later request,
   * it does not resume afterward.
   */
  readonly isRecorded?: boolean;
  /** True if the deployment receives traffic as a canary. If the request is interrupted, the caller drains and stops it. */
  readonly isCanary?: boolean;
}

export function getDeployment(
  { deployments }: EnvironmentState,
  id: string | null | undefined,
): DeploymentState | undefined {
  return deployments.find((each) => each.id === id);
}

export function getRequest({ requests }: EnvironmentState, id: string): RequestState | undefined {
  return requests.find((each) => each.id === id);
}

export function comparePositions(one: RequestPosition, other: RequestPosition): number {
  return one.afterNumber - other.afterNumber || one.sequence - other.sequence;
}

export function isLaterRequest(one: RequestPosition, other: RequestPosition): boolean {
  return comparePositions(one, other) > 0;
}

/** A request that has been superseded stays in flight until its release command has ended. */
export function isInFlight({
  endedAs,
  releasingSince,
}: Pick<RequestState, "endedAs" | "releasingSince">): boolean {
  return endedAs === null || (endedAs === "superseded" && releasingSince !== null);
}

export function hasRolloutFailed(rollout: Rollout | undefined): boolean {
  return rollout?.state === "rolled-back" || rollout?.state === "aborted";
}

export function cloneEnvState(state: EnvironmentState): EnvironmentState {
  return {
    ...state,
    deployments: state.deployments.map((each) => ({ ...each })),
    requests: state.requests.map((each) => ({ ...each })),
  };
}

/** Changes the status if it is one of `from`. Returns true if the deployment then has the status `to`. */
export function setStatus(
  deployment: DeploymentState | undefined,
  from: readonly DeploymentStatus[],
  to: DeploymentStatus,
  failure?: DeploymentFailure,
): boolean {
  if (deployment === undefined) return false;
  if (deployment.status === to) return true;
  if (!from.includes(deployment.status)) return false;
  deployment.status = to;
  deployment.failure = failure;
  if (to === "failed" || to === "cancelled") deployment.supersededBy = undefined;
  return true;
}

export function addRequest(
  state: EnvironmentState,
  request: Omit<RequestState, "wantsRelease" | "releasingSince" | "endedAs">,
): void {
  const added = { ...request, wantsRelease: false, releasingSince: null, endedAs: null };
  state.requests = [...state.requests, added].toSorted(comparePositions);
}

/** Ends the pending requests of the given kinds that precede `position`. Their workflows then clean up. */
export function supersedeEarlier(
  state: EnvironmentState,
  position: RequestPosition,
  kinds: readonly RequestKind[] = ["promote", "rollback", "wake", "stop"],
): void {
  for (const request of state.requests)
    if (kinds.includes(request.kind) && isLaterRequest(position, request)) request.endedAs ??= "superseded";
}

/** Like `supersedeEarlier`, and also prevents earlier deployments from going live automatically. */
export function overruleEarlier(
  state: EnvironmentState,
  position: RequestPosition,
  kinds?: readonly RequestKind[],
): void {
  supersedeEarlier(state, position, kinds);
  state.overruledUpTo = Math.max(state.overruledUpTo, position.afterNumber);
}
