import { hostLabel } from "../../model/host-label.ts";
import type { InstanceSpec } from "../../model/interfaces/region.ts";

/**
 * Returns the recommended Kubernetes labels for a program's pods. Omits every label that the patch sets for any process,
 * because a user's Service may select that label to reach only the web process.
 */
export function standardLabels(role: string, spec: InstanceSpec): Readonly<Record<string, string>> {
  const { place = "", patch = [] } = spec.cluster ?? {};
  const [project = ""] = place.split("/");
  const labels = {
    "app.kubernetes.io/name": hostLabel(project),
    "app.kubernetes.io/instance": hostLabel(place),
    "app.kubernetes.io/version": spec.deployment,
    "app.kubernetes.io/component": hostLabel(spec.worker ?? role),
  };
  const patched = new Set(patch.flatMap((each) => Object.keys(each.spec?.template?.metadata?.labels ?? {})));
  return Object.fromEntries(Object.entries(labels).filter(([name]) => !patched.has(name)));
}
