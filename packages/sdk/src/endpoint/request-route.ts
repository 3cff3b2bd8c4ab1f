/** Finds the route of a request to `fetchHandler`, and the path at which the engine must have sent it. */
import { SIGNATURE_HEADER } from "@holdfast/protocol";

/** Matches the route at the end of a request path, so that the handler can be mounted under any prefix. */
const ROUTE = /\/(?:discover|health|invoke\/[^/]+\/[^/]+)\/?$/;

export interface RequestRoute {
  /** The path below the mount path, without a trailing slash. */
  readonly name: string;
  /** The path and the query that the signature must cover. */
  readonly signedPath: string;
}

/** Normalizes the path, so that "api", "/api" and "/api/" are equivalent. */
export function normalizePath(path: string): string {
  const inner = path.replaceAll(/^\/+|\/+$/g, "");
  return inner === "" ? "" : `/${inner}`;
}

/** Returns undefined if the request is not for this endpoint. `basePath` must be normalized. */
export function findRoute(
  request: Request,
  basePath: string | undefined,
  verifiesSignatures: boolean,
): RequestRoute | undefined {
  const { pathname, search } = new URL(request.url);
  const route = ROUTE.exec(
    basePath !== undefined && pathname.startsWith(`${basePath}/`)
      ? pathname.slice(basePath.length)
      : pathname,
  )?.[0];
  if (route === undefined) return undefined;
  const mountPath = pathname.slice(0, -route.length);
  const fullPath = basePath ?? mountPath;
  if (mountPath !== fullPath && !(fullPath.endsWith(mountPath) && mayOmitPrefix(request, verifiesSignatures)))
    return undefined;
  return { name: route.replace(/\/$/, ""), signedPath: fullPath + route + search };
}

/**
 * A framework may remove the first segments of `basePath` from the URL. A client could also omit them, to avoid a proxy that
 * guards that path. The shorter path is therefore accepted only if the signature will prove the full path. In Next.js, an
 * unsigned request is also routed, so that health checks work and the other routes report the missing signature.
 */
function mayOmitPrefix(request: Request, verifiesSignatures: boolean): boolean {
  return verifiesSignatures && (request.headers.has(SIGNATURE_HEADER) || "nextUrl" in request);
}
