import { z } from "zod";

import { countSchema, limitSchema } from "./field-schemas.ts";
import { buildOpenApi } from "./openapi.ts";
import { type ApiBackend, type ApiRoute, route } from "./route.ts";

/** Server-wide routes. */
export function serverRoutes(product: ApiBackend): readonly ApiRoute[] {
  return [
    route("GET", "/v1/machine", {
      summary:
        "Returns the server's public address, the instances in each region, the remaining capacity and the state of scheduled backups.",
      role: "read",
      scope: "list",
      handle: ({ scope }) => product.machine(scope),
    }),
    route("POST", "/v1/backups", {
      summary: "Creates a backup and returns it as a tar archive. The archive contains all secrets.",
      role: "admin",
      scope: "server",
      handle: async ({ actor, signal }) => {
        const { bytes, contents } = await product.backups.make(actor, signal);
        const headers = {
          "Content-Type": "application/x-tar",
          "Cache-Control": "no-store",
          "X-Slipway-Bytes": String(bytes),
        };
        return new Response(contents, { headers });
      },
    }),
    route("GET", "/v1/audit", {
      summary: "Lists audit log entries, newest first.",
      role: "admin",
      scope: "list",
      query: z.strictObject({
        before: countSchema
          .exactOptional()
          .describe("Pagination cursor: the `at` of the last entry on the previous page."),
        limit: limitSchema.exactOptional(),
      }),
      handle: async ({ query, scope }) => ({ audit: await product.auditEntries({ ...query, scope }) }),
    }),
  ];
}

/** Returns the route that serves the OpenAPI document for all routes, including itself. */
export function openApiRoute(others: readonly ApiRoute[]): ApiRoute {
  const own: ApiRoute = route("GET", "/v1/openapi.json", {
    summary: "Returns the OpenAPI document for this API.",
    role: "read",
    scope: "none",
    handle: () => Promise.resolve(buildOpenApi([...others, own])),
  });
  return own;
}
