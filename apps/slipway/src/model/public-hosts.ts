/**
 * The generated host names. Journals, health checks and Services always use the names under `LOCAL_DOMAIN`. The names under
 * the public domains are only additional routes, so changing those domains restarts nothing and affects no deployment.
 */

export const LOCAL_DOMAIN = "localhost";

const HOST_CHARACTERS_MAX = 253;
const LABEL = /^(?!-)[a-z0-9-]{1,63}(?<!-)$/;

/** Returns true for a lowercase ASCII name with at least two labels. */
export function isHostName(host: string): boolean {
  const labels = host.split(".");
  return (
    host.length <= HOST_CHARACTERS_MAX && labels.length > 1 && labels.every((label) => LABEL.test(label))
  );
}

/** Returns the generated host name that users see for an environment's label or a deployment's ID. */
export function appPublicHost(name: string, publicDomains: readonly string[]): string {
  return `${name}.${publicDomains[0] ?? LOCAL_DOMAIN}`;
}

/**
 * Returns an environment's generated host name, followed by its custom domains. If another environment has the public name
 * as a custom domain, the local name takes its place.
 */
export function environmentHosts(
  { id, label }: { readonly id: string; readonly label: string },
  publicDomains: readonly string[],
  domains: readonly { readonly host: string; readonly environmentId: string }[],
): readonly [string, ...string[]] {
  const generated = appPublicHost(label, publicDomains);
  const isTaken = domains.some(({ host, environmentId }) => host === generated && environmentId !== id);
  const own = domains.filter(({ host, environmentId }) => environmentId === id && host !== generated);
  return [isTaken ? `${label}.${LOCAL_DOMAIN}` : generated, ...own.map(({ host }) => host)];
}

/**
 * Repeats each local route under the public domains, without its link port. A custom domain keeps its route, because it
 * may have served traffic before the public domain was configured.
 */
export function addPublicDomainRoutes<Route extends { readonly port?: number }>(
  routes: Map<string, Route>,
  publicDomains: readonly string[],
): void {
  if (publicDomains.length === 0) return;
  const local = [...routes].filter(([host]) => host.endsWith(`.${LOCAL_DOMAIN}`));
  for (const [host, { port: _, ...route }] of local)
    for (const domain of publicDomains) {
      const alias = host.slice(0, -LOCAL_DOMAIN.length) + domain;
      if (!routes.has(alias)) routes.set(alias, route as Route);
    }
}
