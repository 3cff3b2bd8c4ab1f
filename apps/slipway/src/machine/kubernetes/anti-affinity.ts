/** Detects anti-affinity rules that also keep the pods of two versions apart, although both run during a rollout. */

import { fieldsAt, itemsOf } from "../../model/cluster-patch.ts";
import { LABELS, type ClusterObject, type Fields } from "./kinds.ts";

export const ANTI_AFFINITY_WARNING =
  "the required podAntiAffinity also applies between two versions. Slipway starts all new pods before it stops the old ones, so " +
  `a rollout needs a free node or zone for each new pod. To avoid that, add "matchLabelKeys: [${LABELS.deployment}]" to the rule`;

export function repelsOtherVersions({ metadata: { labels = {} }, spec = {} }: ClusterObject): boolean {
  const rules = fieldsAt(fieldsAt(spec, "affinity"), "podAntiAffinity");
  return itemsOf(rules["requiredDuringSchedulingIgnoredDuringExecution"]).some(
    (term) =>
      term["labelSelector"] !== undefined &&
      !hasAny(term["matchLabelKeys"], LABELS.deployment, LABELS.program, "pod-template-hash") &&
      selects(fieldsAt(term, "labelSelector"), labels),
  );
}

function selects(selector: Fields, labels: Readonly<Record<string, string>>): boolean {
  const holds = ({ key, operator, values }: Fields): boolean => {
    const value = labels[String(key)];
    if (operator === "Exists" || operator === "DoesNotExist")
      return (value !== undefined) === (operator === "Exists");
    return hasAny(values, value) === (operator === "In");
  };
  return (
    Object.entries(fieldsAt(selector, "matchLabels")).every(([key, value]) => labels[key] === value) &&
    itemsOf(selector["matchExpressions"]).every(holds)
  );
}

function hasAny(list: unknown, ...values: readonly unknown[]): boolean {
  return Array.isArray(list) && values.some((value) => list.includes(value));
}
