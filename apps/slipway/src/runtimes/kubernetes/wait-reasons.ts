import { portGuessText } from "../../model/image-ports.ts";
import { K8S_PATCH_FILE } from "../../model/patch/kubernetes-patch.ts";
import { antiAffinityAdvice } from "./anti-affinity.ts";
import { appPort, type K8sWorkload } from "./desired-objects.ts";
import type { K8sNamespaceCache } from "./namespace-cache.ts";
import { crashLoopBlocker, podInstanceStatus, type PodInstance } from "./pod-instances.ts";
import {
  areContainersReady,
  failingProbe,
  pendingStartupProbe,
  probeStartupDelayMs,
  readinessPath,
  startupProbeBudgetMs,
  probesSuspectedOfKill,
} from "./probes.ts";
import type { K8sApplyRejection } from "./reconciler.ts";
import { k8sCondition, appContainerStatus, type K8sObject } from "./resource-kinds.ts";
import { lastAppExit, podStartBlocker, podCreateBlocker, type PodStartBlocker } from "./start-blockers.ts";

/** The stages of a wait, each mapped to the timeout that applies to it. */
const STAGES = {
  /** Waiting for the API server or the namespace. */
  cluster: undefined,
  /** Waiting for a node, an image or a volume. */
  rollout: "rollout",
  /** Waiting for init containers. */
  init: "rollout",
  /** Waiting for startup probes. */
  startup: "health",
  /** Waiting for readiness probes and Slipway's health check. */
  health: "health",
  /** Waiting for `minReadySeconds`. */
  stable: "rollout",
} as const;

export interface PodWaitReason extends PodStartBlocker {
  readonly stage: keyof typeof STAGES;
  /** The pod's UID, if the stage's time is counted per pod. */
  readonly pod?: string | undefined;
  /** The time that the patch adds to the stage's timeout, in milliseconds. */
  readonly extraMs?: number;
  /** Set if the application's container has exited. */
  readonly lastLines?: readonly string[];
}

export interface WorkloadHealthCriteria {
  readonly pods: number;
  /** How long each pod must have been serving without interruption. */
  readonly minReadyMs: number;
}

const NO_POD: PodStartBlocker = {
  code: "region_unhealthy",
  reason: "the cluster has not created its pod yet",
};

/** Returns what is preventing a program's objects from being created or observed, or undefined if nothing is. */
export function k8sObjectsWaitReason(
  namespace: K8sNamespaceCache,
  rejection: K8sApplyRejection | undefined,
): PodWaitReason | undefined {
  if (!namespace.isCurrent)
    return {
      stage: "cluster",
      code: "region_unhealthy",
      reason: namespace.failure ?? "the API server has not responded yet",
    };
  return rejection && { ...rejection, stage: rejection.isOfCluster === true ? "cluster" : "rollout" };
}

/** Returns what the web process or a worker is waiting for, or undefined if it has reached the goal. */
export function podsWaitReason(
  namespace: K8sNamespaceCache,
  program: K8sWorkload,
  instances: readonly PodInstance[],
  rejection: K8sApplyRejection | undefined,
  { pods, minReadyMs }: WorkloadHealthCriteria,
): PodWaitReason | undefined {
  const late = instances.filter((instance) => podInstanceStatus(instance) !== "healthy");
  const hasEnough = instances.length - late.length >= pods;
  const stable = instances.filter(({ servingSince = Infinity }) => Date.now() - servingSince >= minReadyMs);
  if (hasEnough && (minReadyMs === 0 || stable.length >= pods) && rejection?.isFinal !== true)
    return undefined;
  const waits = hasEnough
    ? [minReadyWaitReason(minReadyMs)]
    : late.map((instance) => instanceWaitReason(namespace, instance));
  const missing = podCreateBlocker(namespace.get("Deployment", program.name)) ?? NO_POD;
  const wait = k8sObjectsWaitReason(namespace, rejection) ??
    waits.find(({ isFinal }) => isFinal) ??
    waits.find(({ stage }) => stage === "health") ??
    waits.find(({ stage }) => stage !== "rollout") ??
    waits[0] ?? { ...missing, stage: "rollout" };
  if (wait.stage !== "rollout" || wait.isFinal === true || pods <= (program.spec.count ?? 1)) return wait;
  const cause = "to match the live version or its autoscaler's minimum";
  return { ...wait, reason: `${wait.reason}. It needs ${pods} ready pods ${cause}` };
}

export function minReadyWaitReason(minReadyMs: number): PodWaitReason {
  const reason = `its pods have not stayed ready for ${minReadyMs / 1_000} s yet (minReadySeconds)`;
  return { stage: "stable", code: "region_unhealthy", reason, extraMs: minReadyMs };
}

/** Returns what a pod is waiting for before it can start, or undefined once the application's container has started. */
function startWaitReason(namespace: K8sNamespaceCache, pod: K8sObject): PodWaitReason | undefined {
  const blocker = podStartBlocker(pod);
  if (blocker === undefined) return undefined;
  if (blocker.isInitializing === true)
    return { ...blocker, stage: "init", pod: pod.metadata.uid, extraMs: startupProbeBudgetMs(pod) };
  const advice = blocker.code === "no_node" ? antiAffinityAdvice(pod, namespace) : undefined;
  return {
    ...blocker,
    stage: "rollout",
    reason: sentences([blocker.reason, advice, probesSuspectedOfKill(pod)]),
  };
}

/**
 * Returns whether the pod's node has stopped responding. In that case, the control plane sets `Ready` to false but leaves
 * `ContainersReady` true. An unmet readiness gate produces the same combination, so this function excludes that case.
 */
function isOnSilentNode(pod: K8sObject): boolean {
  const { status, reason } = k8sCondition(pod, "Ready") ?? {};
  return status === "False" && reason !== "ReadinessGatesNotReady" && areContainersReady(pod);
}

function instanceWaitReason(namespace: K8sNamespaceCache, instance: PodInstance): PodWaitReason {
  const { pod, program } = instance;
  const start = startWaitReason(namespace, pod);
  if (start !== undefined) return start;
  if (isOnSilentNode(pod))
    return {
      stage: "rollout",
      code: "no_node",
      reason: "its node is not responding. The cluster will reschedule the pod",
    };
  const exit = lastAppExit(pod, program.spec.memoryBytes);
  const ends = crashLoopBlocker(instance);
  const startup = pendingStartupProbe(pod);
  const starts = (appContainerStatus(pod)?.restartCount ?? 0) + 1;
  const findings = ends
    ? [`it was started ${starts} times, and ${ends.reason}`, probesSuspectedOfKill(pod)]
    : exit
      ? [exit.reason, failingProbe(pod) ?? probesSuspectedOfKill(pod)]
      : startup === undefined
        ? healthFindings(instance)
        : [startup];
  const { portGuess } = program.spec;
  const isPortSuspect = program.role === "web" && !instance.hasServed && !instance.isAnswering;
  return {
    code: "region_unhealthy",
    ...ends,
    reason: sentences([...findings, portGuess && isPortSuspect ? portGuessText(portGuess) : undefined]),
    pod: pod.metadata.uid,
    ...(startup === undefined
      ? { stage: "health", extraMs: probeStartupDelayMs(pod) }
      : { stage: "startup", extraMs: startupProbeBudgetMs(pod) }),
    ...(exit && { lastLines: exit.lastLines }),
  };
}

function healthFindings({
  program,
  pod,
  reason,
  isAnswering,
  isListening,
  silentSince,
}: PodInstance): readonly (string | undefined)[] {
  const probe = failingProbe(pod);
  const path = program.spec.health === undefined ? readinessPath(pod) : undefined;
  if (probe === undefined && reason !== undefined && isListening && path !== undefined)
    return [
      reason,
      "Its readinessProbe succeeds, but Slipway's own health check requests /healthz, or / if that returns 404",
      `To check ${path} instead, set "health" to that path in slipway.json`,
    ];
  if (probe === undefined && reason !== undefined && isListening && silentSince !== undefined)
    return [
      reason,
      'It accepts connections. If its responses are slow, set "health" in slipway.json to a faster path',
    ];
  if (probe === undefined)
    return [
      reason ?? (isAnswering ? "the cluster does not report its pod as ready" : "it has not responded yet"),
    ];
  const advice = `If it needs more time to start, add a startupProbe to ${K8S_PATCH_FILE}`;
  const port = isAnswering
    ? `It passes Slipway's health check on port ${appPort(program.spec)}, so check the probe's port and path`
    : undefined;
  return [reason, probe, port, startupProbeBudgetMs(pod) === 0 ? advice : undefined];
}

function sentences(parts: readonly (string | undefined)[]): string {
  return parts
    .filter((part) => part !== undefined)
    .map((part, index) => (index === 0 ? part : `${part.charAt(0).toUpperCase()}${part.slice(1)}`))
    .join(". ");
}

/** Returns what a release command or `slipway run` command is waiting for, or undefined if it is running or has exited. */
export function commandPodWaitReason(
  namespace: K8sNamespaceCache,
  pod: K8sObject | undefined,
  rejection: K8sApplyRejection | undefined,
): PodWaitReason | undefined {
  const wait = k8sObjectsWaitReason(namespace, rejection);
  if (wait !== undefined || pod === undefined) return wait ?? { ...NO_POD, stage: "rollout" };
  if (!isOnSilentNode(pod)) return startWaitReason(namespace, pod);
  return { stage: "rollout", code: "release_failed", reason: "its node is not responding and may be lost" };
}

/** Tracks the time spent in each stage of a wait. Waiting for the cluster never times out. */
export class PodWaitTimer {
  readonly #limits: { readonly rollout: number; readonly health: number };
  /** The time spent so far, in milliseconds. There is one entry for each stage and one for each combination of stage and pod. */
  readonly #spent = new Map<string, number>();
  /** Containers whose image the kubelet has failed to pull at least once. */
  readonly #backedOff = new Set<string>();
  #last: { readonly keys: ReadonlySet<string>; readonly at: number } | undefined = undefined;

  constructor(limits: { readonly rollout: number; readonly health: number }) {
    this.#limits = limits;
  }

  /** The time spent waiting for the cluster, in milliseconds. */
  get outageMs(): number {
    return this.#spent.get("cluster") ?? 0;
  }

  /** Returns the reason to stop waiting, or undefined to keep waiting. */
  check(wait: PodWaitReason | undefined, now: number): string | undefined {
    const last = this.#last;
    const spentIn = (key: string): number => this.#spent.get(key) ?? 0;
    if (last !== undefined) for (const key of last.keys) this.#spent.set(key, spentIn(key) + now - last.at);
    this.#last = undefined;
    if (wait === undefined) return undefined;
    const key = `${wait.stage}${wait.pod ?? ""}`;
    this.#last = { keys: new Set([key, wait.stage]), at: now };
    if (wait.isFinal === true || this.#isDeniedAgain(wait)) return wait.reason;
    const name = STAGES[wait.stage];
    const limit = name === undefined ? Infinity : this.#limits[name] + (wait.extraMs ?? 0);
    if (spentIn(key) >= limit) return `timed out after ${limit / 1_000} s: ${wait.reason}`;
    // Each pod has its own timeout, so an overall limit is needed in case the cluster keeps replacing pods.
    const total = limit + this.#limits.rollout;
    if (spentIn(wait.stage) < total) return undefined;
    return `timed out after ${total / 1_000} s, during which its pods were replaced: ${wait.reason}`;
  }

  /**
   * Returns true if the registry has denied a retried image pull. The first denial is inconclusive, because the kubelet
   * waits only one second for a pull secret and then pulls without it. A pod's status does not count attempts, but an error
   * that follows a backoff must come from a retry.
   */
  #isDeniedAgain({ pull }: PodWaitReason): boolean {
    if (pull === undefined) return false;
    if (pull.isBackingOff) this.#backedOff.add(pull.container);
    return pull.isDenied && !pull.isBackingOff && this.#backedOff.has(pull.container);
  }
}
