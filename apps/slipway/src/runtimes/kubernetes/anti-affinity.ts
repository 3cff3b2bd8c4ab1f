/** Handles anti-affinity rules that are meant for replicas but also match the pods of other versions and of commands. */

import { objectAtPath, objectsInArray, omit } from "../../model/patch/kubernetes-patch.ts";
import { includesAny, matchesSelector } from "./label-selector.ts";
import type { K8sNamespaceCache } from "./namespace-cache.ts";
import {
  k8sAnnotation,
  k8sCondition,
  labelValue,
  K8S_LABELS,
  type K8sObject,
  type JsonRecord,
} from "./resource-kinds.ts";

const REQUIRED = "requiredDuringSchedulingIgnoredDuringExecution";

export const ANTI_AFFINITY_WARNING =
  "the required podAntiAffinity also applies between two versions. Slipway starts all new pods before it stops the old ones, so " +
  `a rollout needs a free node or zone for each new pod. To avoid that, add "matchLabelKeys: [${K8S_LABELS.program}]" to the rule. ` +
  "Both the live version and the next one need that key";
const KEY = `"matchLabelKeys: [${K8S_LABELS.program}]"`;
const STOP_FIRST =
  'For a rollback or a promotion, run "slipway stop PROJECT" first, which takes the application offline until that version is live';

/**
 * Describes the rule that keeps a pod away from another version's pods, and how to fix it. Returns undefined unless the
 * scheduler reports such a conflict.
 */
export function antiAffinityAdvice(pod: K8sObject, namespace: K8sNamespaceCache): string | undefined {
  const { status, message = "" } = k8sCondition(pod, "PodScheduled") ?? {};
  if (status !== "False" || !message.includes("anti-affinity")) return undefined;
  // Skip workers and `slipway run` commands. They start after the traffic switch, when the previous version is about to stop
  // anyway.
  if (!["web", "release"].includes(labelValue(pod, "role"))) return undefined;
  const others = namespace
    .all("Pod")
    .filter(
      (other) =>
        namespace.isStaying(other) &&
        other.spec?.["nodeName"] !== undefined &&
        labelValue(other, "deployment") !== labelValue(pod, "deployment"),
    );
  const isOfEnvironment = (other: K8sObject): boolean =>
    k8sAnnotation(other, "environment") === k8sAnnotation(pod, "environment");
  const blockers = others.filter((other) => repels(other, pod));
  const blocker = blockers.find(isOfEnvironment) ?? blockers[0];
  if (blocker === undefined) {
    const avoided = others.find((other) => isOfEnvironment(other) && repels(pod, other));
    return (
      avoided &&
      `Its required podAntiAffinity also matches the pods of ${labelValue(avoided, "deployment")}. To let versions share a node, add ${KEY} to the rule. ${STOP_FIRST}`
    );
  }
  const name = labelValue(blocker, "deployment");
  const remedy = isOfEnvironment(blocker)
    ? `Add a node. Alternatively, set "keepsFiles": true in slipway.json, add ${KEY} to the rule, and deploy once. That deployment stops ${name} first, which causes a short outage. Afterward, remove "keepsFiles". ${STOP_FIRST}`
    : `Add a node, or add ${KEY} to the rule in the environment of ${name}`;
  return `The running version ${name} has a required podAntiAffinity that excludes this pod. A new version cannot change that rule. ${remedy}`;
}

/**
 * Returns whether the first pod's required anti-affinity selects the second pod. `matchLabelKeys` needs no handling, because
 * the API server has already merged it into a stored pod's selectors.
 */
function repels({ spec = {} }: K8sObject, { metadata: { labels = {} } }: K8sObject): boolean {
  const rules = objectAtPath(objectAtPath(spec, "affinity"), "podAntiAffinity");
  return objectsInArray(rules[REQUIRED]).some((term) => matchesSelector(term["labelSelector"], labels));
}

export function hasVersionAntiAffinity({ metadata: { labels = {} }, spec = {} }: K8sObject): boolean {
  const rules = objectAtPath(objectAtPath(spec, "affinity"), "podAntiAffinity");
  return objectsInArray(rules[REQUIRED]).some(
    (term) =>
      !includesAny(term["matchLabelKeys"], K8S_LABELS.deployment, K8S_LABELS.program, "pod-template-hash") &&
      matchesSelector(term["labelSelector"], labels),
  );
}

/**
 * Removes the required anti-affinity rules that select the pod's own labels. If every node ran a replica, those rules would
 * leave no node for a one-off command.
 */
export function dropSelfAntiAffinity(pod: JsonRecord, labels: JsonRecord): JsonRecord {
  const affinity = objectAtPath(pod, "affinity");
  const rules = objectAtPath(affinity, "podAntiAffinity");
  if (rules[REQUIRED] === undefined) return pod;
  const others = objectsInArray(rules[REQUIRED]).filter(
    (term) => !matchesSelector(term["labelSelector"], labels),
  );
  const podAntiAffinity = others.length === 0 ? omit(rules, [REQUIRED]) : { ...rules, [REQUIRED]: others };
  return { ...pod, affinity: { ...affinity, podAntiAffinity } };
}
