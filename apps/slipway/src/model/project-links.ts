/** A link is a variable, such as SHOP_API_URL, whose value is a loopback port that the edge proxy routes to another project. */

import { LOCAL_DOMAIN } from "./public-hosts.ts";

/** No environment's label starts with this prefix, because `toDnsLabel` never returns consecutive hyphens. */
const LINK_LABEL_PREFIX = "link--";

/** Where a link of a deployment leads at the moment. */
export interface LinkView {
  readonly variable: string;
  readonly project: string;
  /** The environment that receives the requests. If absent, the requests fail. */
  readonly environment?: string;
}

export function projectUrlVariable(project: string): string {
  return `${project.toUpperCase().replaceAll("-", "_")}_URL`;
}

export function linkUrl(port: number): string {
  return `http://127.0.0.1:${port}`;
}

/** Returns the name of a reserved port's Kubernetes Service. */
export function linkServiceName(port: number): string {
  return LINK_LABEL_PREFIX + port;
}

/** Returns the host name under which a reserved port's route is published. Users never see it. */
export function linkHost(port: number): string {
  return `${linkServiceName(port)}.${LOCAL_DOMAIN}`;
}

export function isLinkHost(host: string): boolean {
  return host.startsWith(LINK_LABEL_PREFIX) && host.endsWith(`.${LOCAL_DOMAIN}`);
}

/** `committed` has the file that sets each variable. */
export function hiddenValueWarnings(
  committed: Readonly<Record<string, string>> = {},
  links: readonly string[] = [],
): readonly string[] {
  return Object.entries(committed)
    .filter(([name]) => links.includes(name))
    .map(
      ([name, file]) =>
        `${name} in ${file} is hidden by the link to the project of that name. To use another value, run: slipway env set ${name}=VALUE`,
    );
}
