/** Implements the setting "livenessTimeout". */

import type { InstanceSpec } from "../../model/interfaces/region.ts";
import { objectsInArray } from "../../model/patch/kubernetes-patch.ts";
import type { PodTemplate } from "./pod-patch.ts";
import { CONTAINER } from "./resource-kinds.ts";

const PERIOD_S = 10;

/** Adds a liveness probe to a web pod, unless its patch has defined one. */
export function withLivenessProbe(
  template: PodTemplate,
  { livenessTimeoutMs, health, host }: InstanceSpec,
  port: number,
): PodTemplate {
  if (livenessTimeoutMs === undefined || health === undefined) return template;
  const livenessProbe = {
    httpGet: { port, path: health, httpHeaders: [{ name: "Host", value: host }] },
    periodSeconds: PERIOD_S,
    timeoutSeconds: PERIOD_S,
    // The first failure begins the time, so it takes one more probe than periods.
    failureThreshold: Math.ceil(livenessTimeoutMs / 1_000 / PERIOD_S) + 1,
  };
  const containers = objectsInArray(template.spec["containers"]).map((each) =>
    each["name"] === CONTAINER ? { livenessProbe, ...each } : each,
  );
  return { ...template, spec: { ...template.spec, containers } };
}
