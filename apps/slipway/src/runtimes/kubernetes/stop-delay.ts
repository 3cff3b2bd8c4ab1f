import { withHookDelay } from "./image-in-pod.ts";
import { CONTAINER, type JsonObject } from "./kinds.ts";

/** The SIGTERM delay, in seconds. It must exceed the one second that the Job controller takes to react to a pod change. */
const DELAY_S = 3;

/**
 * Delays SIGTERM for a release command, without shortening its grace period. If the pod is deleted, the Job controller then
 * sees the deletion while the command is still running, and fails the Job.
 *
 * Without the delay, a command that quickly exits with 0 on SIGTERM would complete its Job. If Slipway were down at that
 * time, it would later find no trace of the interruption.
 */
export function withStopDelay<Template extends { readonly spec: JsonObject }>(template: Template): Template {
  const { spec } = template;
  const containers = (spec["containers"] as readonly JsonObject[]).map((container) => {
    if (container["name"] !== CONTAINER) return container;
    const lifecycle = container["lifecycle"] as JsonObject | undefined;
    const preStop = withHookDelay(lifecycle?.["preStop"] ?? { sleep: { seconds: DELAY_S } }, DELAY_S);
    return { ...container, lifecycle: { ...lifecycle, preStop } };
  });
  const terminationGracePeriodSeconds = Number(spec["terminationGracePeriodSeconds"]) + DELAY_S;
  return { ...template, spec: { ...spec, containers, terminationGracePeriodSeconds } };
}
