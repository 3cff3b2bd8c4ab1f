/** Generates the OpenAPI document for this server's implementation of Restate's admin API, from the route table. */

import { documentedPath } from "../../base/index.ts";
import { ARROW_STREAM_TYPE } from "../../sql/index.ts";
import type { ApiVersion } from "./exchange.ts";
import { INVOCATION_CHANGES } from "./invocation-changes.ts";
import { OPENAPI_SCHEMAS, type Schema, type SchemaName } from "./openapi-schemas.ts";

/** The parameters and responses of a route. All errors have the same form. */
export type RouteDescription = {
  /** The name of the operation. */
  readonly id: string;
  readonly tag: string;
  readonly summary: string;
  readonly query?: ReadonlyArray<keyof typeof QUERY_PARAMETERS>;
  readonly body?: SchemaName | "bytes";
  /** The response schema by status, or null for an empty response. If there are no entries, the route rejects every request. */
  readonly answers: Readonly<Record<number, ResponseKind>>;
};

type ResponseKind = SchemaName | "document" | "bytes" | "table" | null;

export type DescribedRoute = {
  /** The HTTP methods, such as "GET DELETE". */
  readonly methods: string;
  readonly pattern: string;
  readonly about: RouteDescription;
};

export type OpenApiOptions = {
  readonly version: string;
  readonly apiVersion: ApiVersion;
  readonly needsToken: boolean;
};

const JSON_TYPE = "application/json";
const ERROR = { $ref: "#/components/responses/error" };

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
} as const satisfies Record<string, { name?: string; description: string; schema: Schema }>;

/** The schemas of path parameters. All other path parameters accept any string. */
const PATH_PARAMETERS: Readonly<Record<string, Schema>> = {
  change: { schema: { enum: INVOCATION_CHANGES } },
  direction: { schema: { enum: ["encode", "decode"] } },
  serde: { schema: { type: "string" }, description: "The name of the serde. It can contain slashes." },
};

export function adminOpenApi(routes: readonly DescribedRoute[], options: OpenApiOptions): object {
  const paths: Record<string, Record<string, unknown>> = {};
  for (const { methods, pattern, about } of routes) {
    for (const method of methods.split(" ")) {
      const id = methods.includes(" ") ? `${method.toLowerCase()}_${about.id}` : about.id;
      const operation = { ...operationOf(pattern, about), operationId: id };
      const path = documentedPath(pattern);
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
      schemas: OPENAPI_SCHEMAS,
      responses: { error: { description: "The request was rejected.", content: json("Error") } },
      ...(options.needsToken ? { securitySchemes: { token: { type: "http", scheme: "bearer" } } } : {}),
    },
  };
}

function operationOf(pattern: string, { tag, summary, query = [], body, answers }: RouteDescription): object {
  const parameters = [...pathParameters(pattern), ...query.map(queryParameter)];
  const isOffered = Object.keys(answers).length > 0;
  const rejections = isOffered ? { "4XX": ERROR, "5XX": ERROR } : { "501": ERROR, "4XX": ERROR };
  return {
    tags: [tag],
    summary,
    ...(parameters.length === 0 ? {} : { parameters }),
    ...(body === undefined ? {} : { requestBody: requestBody(body) }),
    responses: { ...responsesOf(answers), ...rejections },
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

function queryParameter(name: keyof typeof QUERY_PARAMETERS): object {
  return { name, in: "query", required: false, ...QUERY_PARAMETERS[name] };
}

function requestBody(body: SchemaName | "bytes"): object {
  return { required: true, content: body === "bytes" ? { "*/*": {} } : json(body) };
}

function responsesOf(answers: RouteDescription["answers"]): Record<string, object> {
  const entries = Object.entries(answers).map(([status, response]) => {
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

function contentOf(response: ResponseKind): { content?: object } {
  switch (response) {
    case null:
      return {};
    case "document":
      return { content: { [JSON_TYPE]: { schema: { type: "object" } } } };
    case "bytes":
      return { content: { [JSON_TYPE]: {}, "application/octet-stream": {} } };
    case "table":
      return { content: { ...json("Rows"), [ARROW_STREAM_TYPE]: {} } };
    default:
      return { content: json(response) };
  }
}

function json(name: SchemaName): object {
  return { [JSON_TYPE]: { schema: { $ref: `#/components/schemas/${name}` } } };
}
