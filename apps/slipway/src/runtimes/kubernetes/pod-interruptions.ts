/**
 * Determines whether the cluster interrupted a command. The exit code is not enough, because a program may exit with 0 on
 * SIGTERM.
 */

import {
  k8sCondition,
  appContainerStatus,
  type K8sObject,
  type K8sStatusCondition,
} from "./resource-kinds.ts";
import { normalizeK8sText } from "./start-blockers.ts";

/** Messages keyed by the reason in the `DisruptionTarget` condition or in the pod's status. */
const CAUSES: Readonly<Record<string, string>> = {
  EvictionByEvictionAPI: "its pod was evicted, for example by a node drain",
  Evicted: "its pod was evicted by its node",
  TerminationByKubelet: "its pod was evicted by its node",
  PreemptionByScheduler: "its pod was preempted by a pod with a higher priority",
  Preempting: "its pod was preempted by a pod with a higher priority",
  DeletionByTaintManager: "its pod was evicted because its node was lost or tainted",
  DeletionByPodGC: "its node was lost",
  NodeLost: "its node was lost",
  DeadlineExceeded: "it exceeded its deadline (activeDeadlineSeconds)",
};

export interface PodInterruption {
  /** A sentence without a final period. */
  readonly reason: string;
  /**
   * The time of the earliest evidence of the interruption, in epoch milliseconds according to the cluster's clocks. Zero if
   * the command was definitely still running when it was interrupted.
   */
  readonly at: number;
}

/**
 * Returns the Job's failure condition as soon as the Job controller has decided that the Job failed. Checks `FailureTarget`
 * first, because `Failed` is set only after the pod has terminated.
 */
export function k8sJobFailure(job: K8sObject | undefined): K8sStatusCondition | undefined {
  return [k8sCondition(job, "FailureTarget"), k8sCondition(job, "Failed")].find(
    (each) => each?.status === "True",
  );
}

/**
 * Returns how the cluster interrupted the pod, or undefined if it did not. `earlier` is the previous result for the same
 * pod. It is needed because the pod's final deletion overwrites the original interruption time.
 */
export function podInterruption(
  pod: K8sObject | undefined,
  job?: K8sObject,
  earlier?: PodInterruption,
): PodInterruption | undefined {
  const signs: { readonly reason: string; readonly at: number }[] = [];
  const failed = k8sJobFailure(job);
  const failedAt = Date.parse(failed?.lastTransitionTime ?? "");
  if (failed?.reason === "DeadlineExceeded") signs.push({ reason: describeCause(failed), at: failedAt });
  // The kubelet reports its own evictions only after it has stopped the containers.
  if (pod?.status?.reason !== undefined) signs.push({ reason: describeCause(pod.status), at: 0 });
  const disruption = k8sCondition(pod, "DisruptionTarget");
  if (disruption?.status === "True") {
    const isByKubelet = disruption.reason === "TerminationByKubelet";
    signs.push({
      reason: describeCause(disruption),
      at: isByKubelet ? 0 : Date.parse(disruption.lastTransitionTime ?? ""),
    });
  }
  const { deletionTimestamp, deletionGracePeriodSeconds } = pod?.metadata ?? {};
  if (deletionTimestamp !== undefined) {
    const grace = deletionGracePeriodSeconds ?? Number(pod?.spec?.["terminationGracePeriodSeconds"] ?? 0);
    signs.push({ reason: "its pod was deleted", at: Date.parse(deletionTimestamp) - 1_000 * grace });
  }
  // The cluster withdraws `DisruptionTarget` if no deletion follows. Keep the earlier result only if there is still evidence
  // of an interruption or the pod is gone.
  if (earlier !== undefined && (signs.length > 0 || pod === undefined)) signs.push(earlier);
  if (failed !== undefined && appContainerStatus(pod)?.state?.terminated?.exitCode === 0)
    signs.push({ reason: `its Job failed: ${normalizeK8sText(failed.message)}`, at: failedAt });
  const [first] = signs;
  const times = signs.map(({ at }) => at).filter((at) => !Number.isNaN(at));
  return first && { reason: first.reason, at: times.length === 0 ? 0 : Math.min(...times) };
}

/**
 * Returns whether the command exited before the interruption. Cluster timestamps have one-second resolution, so a command
 * that exits in the same second counts as interrupted.
 */
export function podExitedBeforeInterrupt(pod: K8sObject, { at }: PodInterruption): boolean {
  return Date.parse(appContainerStatus(pod)?.state?.terminated?.finishedAt ?? "") < at;
}

function describeCause({ reason = "", message }: Pick<K8sStatusCondition, "reason" | "message">): string {
  const cause = CAUSES[reason] ?? "its pod was stopped by the cluster";
  return message === undefined ? cause : `${cause} (${normalizeK8sText(message)})`;
}
