/** The names by which pods call other environments in a region with edge replicas. */

import { hostLabel, LABEL_CHARACTERS_MAX } from "./host-label.ts";

export const SERVICE_PORT = 80;
/** `hostLabel` never returns consecutive hyphens, so a name with this prefix cannot be the label of another environment. */
const DIGIT_PREFIX = "app--";

/**
 * The service discovery of one deployment. It is fixed when the deployment is planned, because a later change would alter
 * the pod template and restart the pods.
 */
export interface ServiceDiscovery {
  /** The namespace of each region in which the deployment uses service discovery, by region name. */
  readonly namespaces: Readonly<Record<string, string>>;
  /** The Service name for the loopback URL of each link to another project. */
  readonly links: Readonly<Record<string, string>>;
}

/** Returns the Service name for an environment's host label. Unlike a host label, it must start with a letter. */
export function toServiceName(label: string): string {
  if (/^[a-z]/.test(label)) return label;
  return DIGIT_PREFIX + hostLabel(label, LABEL_CHARACTERS_MAX - DIGIT_PREFIX.length);
}

/** Replaces the links in the variables with the URLs of Services. The port is explicit, because gRPC clients default to 443. */
export function withServiceLinks(
  variables: Readonly<Record<string, string>>,
  discovery: ServiceDiscovery | undefined,
  region: string,
): Readonly<Record<string, string>> {
  if (!usesDiscovery(discovery, region)) return variables;
  const { namespaces, links } = discovery;
  return Object.fromEntries(
    Object.entries(variables).map(([name, value]) => [
      name,
      Object.hasOwn(links, value)
        ? `http://${links[value]}.${namespaces[region]}.svc:${SERVICE_PORT}`
        : value,
    ]),
  );
}

export function usesDiscovery(
  discovery: ServiceDiscovery | undefined,
  region: string,
): discovery is ServiceDiscovery {
  return discovery !== undefined && Object.hasOwn(discovery.namespaces, region);
}
