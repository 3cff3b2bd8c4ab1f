import type { Workload, RegionConfig } from "./objects.ts";
import { instanceStatus, type PodInstance } from "./pod-instances.ts";
import { failingProbe } from "./probes.ts";
import { rolloutSettings } from "./rollout-terms.ts";

/** Describes the unready pods and the manual scaling of a web process or a worker. `replicas` is the size of its Deployment. */
export function podNotes(
  site: RegionConfig,
  program: Workload,
  instances: readonly PodInstance[],
  replicas: number,
): readonly string[] {
  const notes = instances
    .filter((instance) => instanceStatus(instance) === "unready")
    .map(
      ({ pod }) =>
        `the pod ${pod.metadata.name} is not ready: ${failingProbe(pod) ?? "a container is not running"}`,
    );
  const { count, autoscaler } = rolloutSettings(site, program);
  if (autoscaler !== undefined || replicas <= count) return notes;
  const scaled = `the Deployment ${program.name} has ${replicas} replicas instead of ${count} because of manual scaling`;
  return [...notes, `${scaled}. New versions keep that size until you change "instances" or scale it back`];
}
