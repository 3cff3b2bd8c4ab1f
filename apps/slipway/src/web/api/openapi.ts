import { z } from "zod";

import { ROUTE_SCOPES } from "./route-scope.ts";
import type { ApiRoute } from "./route.ts";

const PROBLEM = {
  description: "The request was rejected or failed.",
  content: {
    "application/problem+json": {
      schema: {
        type: "object",
        required: ["title", "status", "detail", "code"],
        properties: {
          title: { type: "string" },
          status: { type: "integer" },
          detail: { type: "string", description: "A human-readable error message." },
          code: { type: "string", description: "A machine-readable error code." },
          hint: { type: "string", description: "A suggested fix." },
          lines: { type: "array", items: { type: "string" }, description: "The last lines of the log." },
        },
      },
    },
  },
};

/** Builds the OpenAPI document for these routes. */
export function buildOpenApi(routes: readonly ApiRoute[]): object {
  const paths: Record<string, Record<string, object>> = {};
  for (const route of routes) (paths[route.path] ??= {})[route.method.toLowerCase()] = toOperation(route);
  return {
    openapi: "3.1.0",
    info: { title: "Slipway", version: "1" },
    paths,
    components: { securitySchemes: { token: { type: "http", scheme: "bearer" } } },
  };
}

function toOperation({ method, path, summary, role, scope, query, body, status = 200 }: ApiRoute): object {
  const inPath = [...path.matchAll(/\{(\w+)\}/g)].map(([, name = ""]) => ({
    name,
    in: "path",
    required: true,
    schema: { type: "string" },
  }));
  const content =
    body === "bytes"
      ? { "application/octet-stream": {} }
      : { "application/json": { schema: body === undefined ? {} : toJsonSchema(body) } };
  return {
    operationId: `${method.toLowerCase()}${path.replaceAll(/\W+(\w)?/g, (_, first = "") => String(first).toUpperCase())}`,
    summary,
    description: `Requires the "${role}" role. Access for a token that is limited to projects: ${ROUTE_SCOPES[scope]}.`,
    security: [{}, { token: [] }],
    parameters: [...inPath, ...(query === undefined ? [] : queryParameters(query))],
    ...(body === undefined ? {} : { requestBody: { content } }),
    responses: { [status]: { description: "Success." }, default: PROBLEM },
  };
}

function queryParameters(query: z.ZodObject): readonly object[] {
  const { properties = {} } = toJsonSchema(query);
  return Object.entries(properties).map(([name, schema]) => ({ name, in: "query", schema }));
}

function toJsonSchema(schema: z.ZodType) {
  const { $schema: _, ...described } = z.toJSONSchema(schema, { io: "input", unrepresentable: "any" });
  return described;
}
