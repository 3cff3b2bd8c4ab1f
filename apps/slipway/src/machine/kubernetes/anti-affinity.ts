/** Anti-affinity rules that are meant for replicas, but also match the pods of other versions and of commands. */

import { fieldsAt, itemsOf, without } from "../../model/cluster-patch.ts";
import { LABELS, type ClusterObject, type Fields } from "./kinds.ts";
import { hasAny, selects } from "./label-selector.ts";

const REQUIRED = "requiredDuringSchedulingIgnoredDuringExecution";

export const ANTI_AFFINITY_WARNING =
  "the required podAntiAffinity also applies between two versions. Slipway starts all new pods before it stops the old ones, so " +
  `a rollout needs a free node or zone for each new pod. To avoid that, add "matchLabelKeys: [${LABELS.program}]" to the rule`;

export function repelsOtherVersions({ metadata: { labels = {} }, spec = {} }: ClusterObject): boolean {
  const rules = fieldsAt(fieldsAt(spec, "affinity"), "podAntiAffinity");
  return itemsOf(rules[REQUIRED]).some(
    (term) =>
      !hasAny(term["matchLabelKeys"], LABELS.deployment, LABELS.program, "pod-template-hash") &&
      selects(term["labelSelector"], labels),
  );
}

/** Removes the required rules that select the pod's own labels. With one replica on each node, they would leave no node for a command. */
export function withoutSelfRepulsion(pod: Fields, labels: Fields): Fields {
  const affinity = fieldsAt(pod, "affinity");
  const rules = fieldsAt(affinity, "podAntiAffinity");
  if (rules[REQUIRED] === undefined) return pod;
  const others = itemsOf(rules[REQUIRED]).filter((term) => !selects(term["labelSelector"], labels));
  const podAntiAffinity = others.length === 0 ? without(rules, [REQUIRED]) : { ...rules, [REQUIRED]: others };
  return { ...pod, affinity: { ...affinity, podAntiAffinity } };
}
