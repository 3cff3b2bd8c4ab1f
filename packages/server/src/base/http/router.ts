/** A router with path parameters, for APIs that are not performance-critical. The ingress has its own, faster routing. */

import { HoldfastError } from "@holdfast/protocol";

import { pathNotFound } from "./request-path.ts";

export type PathParams = Readonly<Record<string, string>>;

type Route<Handler> = {
  readonly methods: readonly string[];
  /** A segment that starts with ":" matches any value. A final segment that starts with "*" matches the rest of the path. */
  readonly segments: readonly string[];
  /** The path as it appears in the documentation, e.g. "/services/{name}". */
  readonly documented: string;
  readonly handler: Handler;
};

export type RouteMatch<Handler> = {
  readonly handler: Handler;
  readonly params: PathParams;
  /** The operation as it appears in `Router.operations`, e.g. "GET /services/{name}". */
  readonly operation: string;
};

export class Router<Handler> {
  readonly #routes: Array<Route<Handler>> = [];

  /** Adds a route with a pattern such as "/services/:name". If two routes match, the one that was added first wins. */
  on(methods: string, pattern: string, handler: Handler): this {
    const segments = pattern.slice(1).split("/");
    this.#routes.push({
      methods: methods.split(" "),
      segments,
      documented: toOpenApiPath(pattern),
      handler,
    });
    return this;
  }

  /** Every route with its first method, as it appears in the documentation, e.g. "GET /services/{name}". */
  get documented(): readonly string[] {
    return this.#routes.map(({ methods, documented }) => `${methods[0]} ${documented}`);
  }

  /** Like `documented`, but with an entry for every method. */
  get operations(): readonly string[] {
    return this.#routes.flatMap(({ methods, documented }) =>
      methods.map((method) => `${method} ${documented}`),
    );
  }

  /** Returns the matching route. Throws `not-found` or `method-not-allowed`. */
  find(method: string, segments: readonly string[]): RouteMatch<Handler> {
    const found = this.peek(method, segments);
    if (found !== undefined) return found;
    throw noRouteError(method, segments, this.methodsOf(segments));
  }

  peek(method: string, segments: readonly string[]): RouteMatch<Handler> | undefined {
    for (const route of this.#routes) {
      if (!route.methods.includes(method)) continue;
      const params = match(route.segments, segments);
      if (params !== undefined)
        return { handler: route.handler, params, operation: `${method} ${route.documented}` };
    }
    return undefined;
  }

  /** Returns the methods that a path supports, or an empty list if no route has this path. */
  methodsOf(segments: readonly string[]): readonly string[] {
    const routes = this.#routes.filter((route) => match(route.segments, segments) !== undefined);
    return routes.flatMap(({ methods }) => methods);
  }
}

/** Converts a pattern to the form used in the documentation, e.g. "/services/{name}". */
export function toOpenApiPath(pattern: string): string {
  return pattern.replace(/\/[:*](\w+)/g, "/{$1}");
}

export function noRouteError(
  method: string,
  segments: readonly string[],
  allowed: readonly string[],
): HoldfastError {
  if (allowed.length === 0) return pathNotFound(segments);
  return new HoldfastError("method-not-allowed", { method, allow: [...new Set(allowed)] });
}

function match(pattern: readonly string[], segments: readonly string[]): PathParams | undefined {
  const rest = pattern.at(-1)?.startsWith("*") === true ? segments.slice(pattern.length - 1) : [];
  const length = rest.length > 0 ? pattern.length + rest.length - 1 : pattern.length;
  if (length !== segments.length) return undefined;
  const params: Record<string, string> = {};
  for (const [index, expected] of pattern.entries()) {
    const segment = segments[index] ?? "";
    if (expected.startsWith("*")) params[expected.slice(1)] = rest.join("/");
    else if (expected.startsWith(":")) params[expected.slice(1)] = segment;
    else if (segment !== expected) return undefined;
  }
  return params;
}
