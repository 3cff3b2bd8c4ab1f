/** Translates pod statuses into user-facing messages. */

import type { DeployFailureCode } from "../../model/failure-codes.ts";
import type { InstanceExit } from "../../model/interfaces/region.ts";
import { INIT_CONTAINER_ADVICE } from "../../model/patch-resolution/warnings.ts";
import { objectsInArray } from "../../model/patch/kubernetes-patch.ts";
import { fileCapabilityAdvice } from "../local/exec-denied-advice.ts";
import { pendingStartupProbe } from "./probes.ts";
import { k8sCondition, appContainerStatus, type K8sObject, type ContainerExit } from "./resource-kinds.ts";

const LINES_MAX = 20;
const KILLED = 137;
const PULLING = new Set(["ErrImagePull", "ImagePullBackOff", "InvalidImageName", "ErrImageNeverPull"]);
/** Registry and runtime errors that a retry does not fix. */
const NEVER_PULLED =
  /not ?found|manifest unknown|no match for platform|HTTP response to HTTPS|couldn't parse image/i;
const DENIED = /denied|authoriz|no basic auth/i;
const TRANSIENT = /timeout|connection re|no such host|\b(429|5\d\d) [A-Z]/;
const IN_PROGRESS = new Set(["ContainerCreating", "PodInitializing", "CrashLoopBackOff"]);

/** The reason a program is not running. */
export interface PodStartBlocker {
  readonly code: DeployFailureCode;
  /** A sentence without a final period. */
  readonly reason: string;
  /** True if waiting would not help. */
  readonly isFinal?: boolean;
  readonly isInitializing?: boolean;
  readonly pull?: FailedPull;
  /** The init container or sidecar whose output may explain the obstacle. */
  readonly culprit?: PodContainerRef;
}

export interface PodContainerRef {
  readonly pod: K8sObject;
  readonly name: string;
}

interface FailedPull {
  /** The pod's UID and the container's name. */
  readonly container: string;
  /** True if the registry rejected the credentials, or the kubelet sent none. */
  readonly isDenied: boolean;
  readonly isBackingOff: boolean;
}

/** Returns the reason the application's container has not started, or undefined once it has. */
export function podStartBlocker(pod: K8sObject): PodStartBlocker | undefined {
  const scheduled = k8sCondition(pod, "PodScheduled");
  if (scheduled?.status === "False")
    return {
      code: "no_node",
      reason: `it cannot be scheduled on any node: ${normalizeK8sText(scheduled.message?.replace(/\.? (no new claims|preemption:).*/s, ""))}`,
    };
  const { containerStatuses = [], initContainerStatuses = [], phase, message } = pod.status ?? {};
  for (const { name, state, lastState, restartCount } of [...initContainerStatuses, ...containerStatuses]) {
    const { reason = "", message: reported = reason } = state?.waiting ?? {};
    if (PULLING.has(reason)) return pullBlocker(`${pod.metadata.uid} ${name}`, reason, reported);
    const ended = state?.terminated ?? (state?.waiting && lastState?.terminated);
    if (name !== appContainerStatus(pod)?.name && ended !== undefined && ended.exitCode !== 0)
      return {
        code: "region_unhealthy",
        reason: `in its container "${name}", ${podExitReason(ended)}`,
        isFinal: restartCount >= 2 || phase === "Failed",
        culprit: { pod, name },
      };
    if (reason !== "" && !IN_PROGRESS.has(reason) && lastState?.terminated === undefined)
      return {
        code: "region_unhealthy",
        reason: `its container "${name}" cannot be created: ${normalizeK8sText(reported)}`,
      };
  }
  const own = appContainerStatus(pod);
  if ((own?.state?.running ?? own?.state?.terminated ?? own?.lastState?.terminated) !== undefined)
    return undefined;
  if (phase === "Failed")
    return { code: "no_node", reason: `its pod failed on its node: ${normalizeK8sText(message)}` };
  // Init containers start in order, so the pod is waiting for the last one that is running.
  const init = initContainerStatuses.findLast(({ state }) => state?.running !== undefined);
  if (init !== undefined && k8sCondition(pod, "Initialized")?.status !== "True") {
    const reason = pendingStartupProbe(pod) ?? `its init container "${init.name}" has not finished`;
    return { code: "region_unhealthy", reason, isInitializing: true, culprit: { pod, name: init.name } };
  }
  const reason =
    scheduled === undefined
      ? "it has not been scheduled on a node yet"
      : "its node is pulling the image and mounting volumes";
  return { code: "region_unhealthy", reason };
}

/**
 * Returns whether the pod's status shows why the application's container cannot have started. "ContainerCreating" does not,
 * because it is also the last report of a node that failed just after starting the container.
 */
export function isPodStartPrevented({ spec, status }: K8sObject): boolean {
  if (spec?.["nodeName"] === undefined) return true;
  const { containerStatuses = [], initContainerStatuses = [] } = status ?? {};
  return (
    initContainerStatuses.some(({ state }) => (state?.terminated?.exitCode ?? 0) !== 0) ||
    [...initContainerStatuses, ...containerStatuses].some(
      ({ state }) => state?.waiting?.reason !== undefined && !IN_PROGRESS.has(state.waiting.reason),
    )
  );
}

/** Explains why a release command has not started, with a suggested fix if an init container is the cause. */
export function releaseCommandWaitText({ reason, culprit }: PodStartBlocker): string {
  const isInit = objectsInArray(culprit?.pod.spec?.["initContainers"]).some(
    ({ name, restartPolicy }) => name === culprit?.name && restartPolicy !== "Always",
  );
  return isInit ? `${reason}. ${INIT_CONTAINER_ADVICE}` : reason;
}

function pullBlocker(container: string, reason: string, message: string): PodStartBlocker {
  const [isDenied, isMissing, isPassing] = [
    DENIED.test(message),
    NEVER_PULLED.test(message),
    TRANSIENT.test(message),
  ];
  const isLocal = /"(localhost|127\.[\d.]+|\[::1\])[:/]/.test(message);
  const hint =
    isLocal && !isDenied && !isMissing
      ? ". Nodes cannot reach a registry on Slipway's loopback address. Specify another registry with --registry"
      : "";
  return {
    code: "image_pull_failed",
    reason: `its image cannot be pulled: ${normalizeK8sText(message)}${hint}`,
    isFinal: isMissing && !isDenied && !isPassing,
    pull: { container, isDenied: isDenied && !isPassing, isBackingOff: reason === "ImagePullBackOff" },
  };
}

/** Explains why a Deployment has too few pods: a quota or a cluster policy. */
export function podCreateBlocker(deployment: K8sObject | undefined): PodStartBlocker | undefined {
  const { status, message = "" } = k8sCondition(deployment, "ReplicaFailure") ?? {};
  if (status !== "True") return undefined;
  const isFinal = /violates PodSecurity|denied the request|must specify/.test(message);
  return {
    code: "cluster_refused",
    reason: `the cluster rejected its pods: ${normalizeK8sText(message)}`,
    isFinal,
  };
}

export function podExitReason({ exitCode, reason, message }: ContainerExit, memoryBytes?: number): string {
  // The runtime may fail to detect that the kernel killed a program for lack of memory.
  if (reason === "OOMKilled" || (exitCode === KILLED && reason === "Error" && memoryBytes !== undefined)) {
    const limit = memoryBytes === undefined ? "" : ` of ${Math.round(memoryBytes / 2 ** 20)} MB`;
    return `it was killed${reason === "Error" ? ", most likely" : ""} for exceeding its memory limit${limit}. Raise "memory" in slipway.json`;
  }
  const advice = exitCode === 0 ? "" : fileCapabilityAdvice(message ?? "", "cluster");
  if (reason === "StartError" || reason === "ContainerCannotRun") {
    const hint = message?.includes('"/bin/sh"')
      ? ". A command with variables, && or | needs a shell in the image"
      : advice;
    return `its command could not be started: ${normalizeK8sText(message)}${hint}`;
  }
  if (reason === "ContainerStatusUnknown") return "its node no longer reports the container's status";
  return `its process exited with code ${exitCode}${advice}`;
}

/** Returns the most recent exit of the application's container. */
export function lastAppExit(pod: K8sObject, memoryBytes?: number): InstanceExit | undefined {
  const { state, lastState } = appContainerStatus(pod) ?? {};
  const ended = state?.terminated ?? lastState?.terminated;
  if (ended === undefined) return undefined;
  const log = ended.reason === "StartError" ? "" : (ended.message ?? "").trimEnd();
  return {
    at: Date.parse(ended.finishedAt ?? "") || 0,
    reason: podExitReason(ended, memoryBytes),
    lastLines: log === "" ? [] : log.split("\n").slice(-LINES_MAX),
  };
}

export function normalizeK8sText(message: string | undefined): string {
  return (message ?? "no reason given").replaceAll(/\s+/g, " ").replace(/[. ]+$/, "");
}
