import { errorSummary } from "../model/error-messages.ts";
import { requireK8sPermissions } from "../runtimes/kubernetes/check-cluster.ts";
import { K8sApiClient } from "../runtimes/kubernetes/cluster-api.ts";
import { K8sConfigLoader } from "../runtimes/kubernetes/connection-config.ts";
import { k8sApiPath } from "../runtimes/kubernetes/resource-kinds.ts";
import { buildPodSpec } from "./job-manifest.ts";
import type { BuildJobSettings } from "./job-settings.ts";

const PERMISSIONS = Object.entries({
  jobs: ["list", "create", "patch", "delete"],
  secrets: ["list", "create"],
  pods: ["list", "create"],
  "pods/log": ["get"],
  events: ["list"],
}).flatMap(([resource, verbs]) =>
  verbs.map((verb) => [resource === "jobs" ? "batch/v1" : "v1", resource, verb] as const),
);

/** Checks Slipway's permissions, and that the namespace's policies and quotas admit a build's pod. Changes nothing. */
export async function checkBuildJobs(
  settings: BuildJobSettings,
  environment: Readonly<Record<string, string | undefined>>,
): Promise<string> {
  const { namespace } = settings;
  const api = new K8sApiClient(new K8sConfigLoader(settings, environment), new AbortController().signal);
  await requireK8sPermissions(api, namespace, PERMISSIONS);
  const body = { metadata: { name: "build-check" }, spec: buildPodSpec(settings, "build-check") };
  await api
    .call(k8sApiPath(namespace, "Pod"), { method: "POST", query: { dryRun: "All" }, body })
    .catch((error: unknown) => {
      throw new Error(`The namespace ${namespace} rejects build pods: ${errorSummary(error)}`);
    });
  return `${namespace} accepts build pods, and Slipway has all required permissions there`;
}
