import type { z } from "zod";

import type { Role } from "../../model/roles.ts";
import type { Visitor } from "./access.ts";
import type { RouteScope } from "./route-scope.ts";

type NoFields = Readonly<Record<never, never>>;

/** The names in braces of a path, each with its text. */
export type PathParameters<Path extends string> = Path extends `${string}{${infer Name}}${infer Rest}`
  ? { readonly [Key in Name]: string } & PathParameters<Rest>
  : NoFields;

/** A request that has been checked. */
export interface ApiRequest<Parameters, Query, Body> extends Visitor {
  readonly params: Parameters;
  readonly query: Query;
  readonly body: Body;
  readonly headers: Headers;
  /** Aborts when the client has gone. */
  readonly signal: AbortSignal;
  /** Address of the API as the client knows it, without a slash at its end. */
  readonly origin: string;
  /** The bytes, where `body` is "bytes". */
  readonly bytes: ReadableStream<Uint8Array> | null;
}

export interface Route {
  readonly method: "GET" | "POST" | "PUT" | "DELETE";
  /** With parameters in braces, as in OpenAPI. */
  readonly path: string;
  /** One sentence for the documentation. */
  readonly summary: string;
  /** What the caller's token has to allow. "none": it needs no token. */
  readonly role: Role | "none";
  /** What a token that is limited to projects may do here. */
  readonly scope: RouteScope;
  readonly query?: z.ZodObject;
  /** "bytes": the route reads them itself. */
  readonly body?: z.ZodType | "bytes";
  /** Default: 200, or 204 if `handle` has no result. */
  readonly status?: 200 | 201 | 202 | 204;
  /** A `Response` is sent as it is, everything else as JSON. */
  readonly handle: (request: ApiRequest<never, never, never>) => Promise<unknown>;
}

interface RouteDefinition<Path extends string, Query, Body> extends Omit<
  Route,
  "path" | "query" | "body" | "handle"
> {
  readonly path: Path;
  readonly query?: z.ZodObject & z.ZodType<Query>;
  readonly body?: z.ZodType<Body> | "bytes";
  readonly handle: (request: ApiRequest<PathParameters<Path>, Query, Body>) => Promise<unknown>;
}

/** A route whose handler gets what its schemas promise. */
export function route<const Path extends string, Query = NoFields, Body = undefined>(
  definition: RouteDefinition<Path, Query, Body>,
): Route {
  return definition as Route;
}
