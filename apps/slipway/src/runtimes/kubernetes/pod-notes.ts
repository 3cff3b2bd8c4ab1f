import type { Program, Site } from "./objects.ts";
import { statusOf, type PodInstance } from "./pod-instances.ts";
import { failingProbeOf } from "./probes.ts";
import { rolloutTermsOf } from "./rollout-terms.ts";

/** Describes the unready pods and the manual scaling of a web process or a worker. `replicas` is the size of its Deployment. */
export function notesOfPods(
  site: Site,
  program: Program,
  instances: readonly PodInstance[],
  replicas: number,
): readonly string[] {
  const notes = instances
    .filter((instance) => statusOf(instance) === "unready")
    .map(
      ({ pod }) =>
        `the pod ${pod.metadata.name} is not ready: ${failingProbeOf(pod) ?? "a container is not running"}`,
    );
  const { count, autoscaler } = rolloutTermsOf(site, program);
  if (autoscaler !== undefined || replicas <= count) return notes;
  const scaled = `the Deployment ${program.name} has ${replicas} replicas instead of ${count} because of manual scaling`;
  return [...notes, `${scaled}. New versions keep that size until you change "instances" or scale it back`];
}
