/** Generates the OpenAPI document for this server's implementation of Restate's admin API, from the route table. */

import { toOpenApiPath } from "../../base/index.ts";
import { ARROW_STREAM_TYPE } from "../../sql/index.ts";
import { RESTATE_ACTIONS } from "./invocation-actions.ts";
import {
  ERROR_REF,
  openApiJsonBody,
  RESTATE_OPENAPI_SCHEMAS,
  type OpenApiSchema,
} from "./openapi-schemas.ts";
import type { RestateApiVersion } from "./request-context.ts";

/** The parameters and responses of a route. All errors have the same form. */
export type OpenApiRouteSpec = {
  /** The name of the operation. */
  readonly id: string;
  readonly summary: string;
  readonly query?: ReadonlyArray<keyof typeof QUERY_PARAMETERS>;
  /** A name in `RESTATE_OPENAPI_SCHEMAS`, or "bytes". */
  readonly body?: string;
  /** The response schema by status, or null for an empty response. If there are no entries, the route rejects every request. */
  readonly responses: Readonly<Record<number, string | null>>;
};

export type OpenApiRoute = {
  readonly method: string;
  readonly pattern: string;
  readonly about: OpenApiRouteSpec;
};

type RoutesByTag = Readonly<Record<string, readonly OpenApiRoute[]>>;

export type RestateOpenApiOptions = {
  readonly version: string;
  readonly apiVersion: RestateApiVersion;
  readonly needsToken: boolean;
};

const JSON_TYPE = "application/json";

const QUERY_PARAMETERS = {
  force: {
    description: "Remove the deployment or Kafka cluster even if it is in use.",
    schema: { type: "boolean" },
  },
  source: { description: "List only the subscriptions with this source.", schema: { type: "string" } },
  sink: { description: "List only the subscriptions with this sink.", schema: { type: "string" } },
  include_subscriptions: {
    description: "Also return the cluster's subscriptions.",
    schema: { type: "boolean" },
  },
  mode: { description: "The action to perform.", schema: { enum: ["Cancel", "Kill", "Purge"] } },
  deployment: { description: "keep, latest or a deployment ID.", schema: { type: "string" } },
  serving: {
    name: "deployment",
    description: "The deployment to use instead of the latest.",
    schema: { type: "string" },
  },
  from: {
    description: "The index of the last journal entry to keep.",
    schema: { type: "integer", minimum: 0 },
  },
} as const satisfies Record<string, { name?: string; description: string; schema: OpenApiSchema }>;

/** The schemas of path parameters. All other path parameters accept any string. */
const PATH_PARAMETERS: Readonly<Record<string, OpenApiSchema>> = {
  change: { schema: { enum: RESTATE_ACTIONS } },
  direction: { schema: { enum: ["encode", "decode"] } },
  serde: { schema: { type: "string" }, description: "The name of the serde. It can contain slashes." },
};

export function restateAdminOpenApi(byTag: RoutesByTag, options: RestateOpenApiOptions): object {
  const paths: Record<string, Record<string, unknown>> = {};
  for (const [tag, routes] of Object.entries(byTag)) {
    for (const { method, pattern, about } of routes) {
      const operation = { tags: [tag], ...operationOf(pattern, about), operationId: about.id };
      const path = toOpenApiPath(pattern);
      paths[path] = { ...paths[path], [method.toLowerCase()]: operation };
    }
  }
  return {
    openapi: "3.1.0",
    info: {
      title: "Restate's admin API, served by Holdfast",
      version: options.version,
      description: "For the differences from Restate, see docs/reference/restate-admin-api.md.",
    },
    servers: [{ url: `/v${options.apiVersion}` }],
    ...(options.needsToken ? { security: [{ token: [] }] } : {}),
    paths,
    components: {
      schemas: RESTATE_OPENAPI_SCHEMAS,
      responses: { error: { description: "The request was rejected.", content: openApiJsonBody("Error") } },
      ...(options.needsToken ? { securitySchemes: { token: { type: "http", scheme: "bearer" } } } : {}),
    },
  };
}

function operationOf(pattern: string, { summary, query = [], body, responses }: OpenApiRouteSpec): object {
  const inQuery = query.map((name) => ({ name, in: "query", required: false, ...QUERY_PARAMETERS[name] }));
  const parameters = [...pathParameters(pattern), ...inQuery];
  const content = body === "bytes" ? { "*/*": {} } : body && openApiJsonBody(body);
  const isOffered = Object.keys(responses).length > 0;
  const rejections = isOffered
    ? { "4XX": ERROR_REF, "5XX": ERROR_REF }
    : { "501": ERROR_REF, "4XX": ERROR_REF };
  return {
    summary,
    ...(parameters.length === 0 ? {} : { parameters }),
    ...(content && { requestBody: { required: true, content } }),
    responses: { ...responsesOf(responses), ...rejections },
  };
}

function pathParameters(pattern: string): object[] {
  const names = [...pattern.matchAll(/\/[:*](\w+)/g)].map(([, name = ""]) => name);
  return names.map((name) => ({
    name,
    in: "path",
    required: true,
    schema: { type: "string" },
    ...PATH_PARAMETERS[name],
  }));
}

function responsesOf(responses: OpenApiRouteSpec["responses"]): Record<string, object> {
  const entries = Object.entries(responses).map(([status, response]) => {
    const isLater = status === "202";
    const description =
      response !== null
        ? "Successful response."
        : isLater
          ? "The request was accepted."
          : "The request succeeded.";
    return [status, { description, ...contentOf(response) }] as const;
  });
  return Object.fromEntries(entries);
}

function contentOf(response: string | null): { content?: object } {
  switch (response) {
    case null:
      return {};
    case "document":
      return { content: { [JSON_TYPE]: { schema: { type: "object" } } } };
    case "bytes":
      return { content: { [JSON_TYPE]: {}, "application/octet-stream": {} } };
    case "table":
      return { content: { ...openApiJsonBody("Rows"), [ARROW_STREAM_TYPE]: {} } };
    default:
      return { content: openApiJsonBody(response) };
  }
}
