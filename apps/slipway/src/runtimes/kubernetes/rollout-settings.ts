import { buildK8sManifests, type K8sWorkload, type K8sRegionConfig } from "./desired-objects.ts";

/** The size and rollout parameters of one process, derived from a version's settings and patch. */
export interface K8sWorkloadSettings {
  readonly count: number;
  readonly autoscaler: { readonly min: number; readonly max: number } | undefined;
  readonly minReadyMs: number;
}

const known = new WeakMap<K8sWorkload, K8sWorkloadSettings>();

/** Derives the terms from the objects that Slipway applies, so no request to the API server is needed. */
export function k8sRolloutSettings(site: K8sRegionConfig, program: K8sWorkload): K8sWorkloadSettings {
  const terms = known.get(program) ?? read(site, program);
  known.set(program, terms);
  return terms;
}

function read(site: K8sRegionConfig, program: K8sWorkload): K8sWorkloadSettings {
  const objects = buildK8sManifests(site, program, { reference: program.spec.image ?? "" });
  const deployment = objects.find(({ kind }) => kind === "Deployment")?.spec;
  const autoscaler = objects.find(({ kind }) => kind === "HorizontalPodAutoscaler")?.spec;
  return {
    count: numberOr(deployment?.["replicas"], 1),
    autoscaler: autoscaler && {
      min: Math.max(1, numberOr(autoscaler["minReplicas"], 1)),
      max: numberOr(autoscaler["maxReplicas"], 1),
    },
    minReadyMs: 1_000 * numberOr(deployment?.["minReadySeconds"], 0),
  };
}

/**
 * Returns the value if it is a number, and `fallback` otherwise. Invalid types need no error here, because the API server
 * rejects them with a message that the user sees.
 */
function numberOr(value: unknown, fallback: number): number {
  return typeof value === "number" ? value : fallback;
}
