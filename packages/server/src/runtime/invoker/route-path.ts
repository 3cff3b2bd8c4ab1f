/** Builds the paths of an endpoint's routes. A framework may require them to end with a slash. */

import type { IncomingHttpHeaders } from "node:http";

/** Returns the path and query of a route, such as "/discover", below a deployment's URL. */
export function routePath(base: URL, route: string, hasTrailingSlash: boolean): string {
  return `${base.pathname.replace(/\/$/, "")}${route}${hasTrailingSlash ? "/" : ""}${base.search}`;
}

/**
 * Returns true if the response redirects to `path` at the deployment's origin. Callers build `path` themselves, so a response
 * never chooses the target of a request. The query is not compared, because frameworks encode it again.
 */
export function redirectsTo(
  { status, headers }: { readonly status: number; readonly headers: IncomingHttpHeaders },
  base: URL,
  path: string,
): boolean {
  if (status !== 308 || headers.location === undefined) return false;
  const target = URL.parse(headers.location, base.origin);
  return target?.origin === base.origin && target.pathname === path.split("?")[0];
}
