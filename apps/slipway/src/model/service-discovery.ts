/** The names by which pods call other environments in a region with edge replicas. */

import { toDnsLabel, DNS_LABEL_LENGTH_MAX } from "./dns-label.ts";

export const K8S_SERVICE_PORT = 80;
/** `toDnsLabel` never returns consecutive hyphens, so a name with this prefix cannot be the label of another environment. */
const DIGIT_PREFIX = "app--";

/**
 * The service discovery of one deployment. It is fixed when the deployment is planned, because a later change would alter
 * the pod template and restart the pods.
 */
export interface K8sServiceLinks {
  /** The namespace of each region in which the deployment uses service discovery, by region name. */
  readonly namespaces: Readonly<Record<string, string>>;
  /** The Service name for the loopback URL of each link to another project. */
  readonly links: Readonly<Record<string, string>>;
}

/** Returns the Service name for an environment's host label. Unlike a host label, it must start with a letter. */
export function toK8sServiceName(label: string): string {
  if (/^[a-z]/.test(label)) return label;
  return DIGIT_PREFIX + toDnsLabel(label, DNS_LABEL_LENGTH_MAX - DIGIT_PREFIX.length);
}

/** Replaces the links in the variables with the URLs of Services. The port is explicit, because gRPC clients default to 443. */
export function withK8sServiceUrls(
  variables: Readonly<Record<string, string>>,
  discovery: K8sServiceLinks | undefined,
  region: string,
): Readonly<Record<string, string>> {
  if (!usesServiceDiscovery(discovery, region)) return variables;
  const { namespaces, links } = discovery;
  return Object.fromEntries(
    Object.entries(variables).map(([name, value]) => [
      name,
      Object.hasOwn(links, value)
        ? `http://${links[value]}.${namespaces[region]}.svc:${K8S_SERVICE_PORT}`
        : value,
    ]),
  );
}

export function usesServiceDiscovery(
  discovery: K8sServiceLinks | undefined,
  region: string,
): discovery is K8sServiceLinks {
  return discovery !== undefined && Object.hasOwn(discovery.namespaces, region);
}
