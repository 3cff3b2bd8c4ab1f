import { z } from "zod";

import { passiveText } from "../../model/passive-status.ts";
import type { ReplicaStatus } from "../../model/replica-status.ts";
import type { ProjectScope } from "../../model/token-scope.ts";
import { sseResponse, type SseResponseEvent } from "./event-stream.ts";
import { metricsText } from "./metrics.ts";
import { FORWARDED_HEADER } from "./replica-headers.ts";
import { countSchema, pageLimitSchema, apiRoute, type ApiBackend, type ApiRoute } from "./route.ts";
import { ROUTE_SCOPE_CHECKS } from "./token-scope-checks.ts";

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

export function slipwayServerRoutes(product: ApiBackend): readonly ApiRoute[] {
  return [
    apiRoute("GET", "/v1/machine", {
      summary:
        "Returns the server's public address, the instances in each region, the remaining capacity and the state of scheduled backups.",
      role: "read",
      scope: "list",
      handle: async ({ scope, headers, hasBuildJobs }) => ({
        ...(await product.machine(scope, receivingRole(headers))),
        ...(hasBuildJobs === true && { hasBuildJobs }),
      }),
    }),
    apiRoute("POST", "/v1/backups", {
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
    apiRoute("POST", "/v1/activate", {
      summary:
        "Activates restored data that is passive, and responds once Slipway accepts changes. Does nothing if the data is active.",
      role: "admin",
      scope: "server",
      worksWhilePassive: true,
      handle: async ({ actor }) => {
        await product.activate?.(actor);
        return { wasPassive: product.passive !== undefined };
      },
    }),
    apiRoute("POST", "/v1/upgrade/finish", {
      summary:
        "Starts the newest data format on replicas, and migrates the database. Older releases cannot run afterward.",
      role: "admin",
      scope: "server",
      handle: ({ actor }) => product.finishUpgrade(actor),
    }),
    apiRoute("GET", "/v1/audit", {
      summary: "Lists audit log entries, newest first.",
      role: "admin",
      scope: "list",
      query: z.strictObject({
        before: countSchema
          .exactOptional()
          .describe("Pagination cursor: the `at` of the last entry on the previous page."),
        limit: pageLimitSchema.exactOptional(),
      }),
      handle: async ({ query, scope }) => ({ audit: await product.auditEntries({ ...query, scope }) }),
    }),
  ];
}

/** Returns the route that serves the OpenAPI document for all routes, including itself. */
export function openApiRoute(others: readonly ApiRoute[]): ApiRoute {
  const own: ApiRoute = apiRoute("GET", "/v1/openapi.json", {
    summary: "Returns the OpenAPI document for this API.",
    role: "read",
    scope: "none",
    handle: () => Promise.resolve(buildOpenApi([...others, own])),
  });
  return own;
}

/** The route for the live event stream. */
export function projectEventRoutes({ events, presence }: ApiBackend): readonly ApiRoute[] {
  /**
   * Yields events until the database becomes unavailable. The client then reconnects and receives an error that explains the
   * outage.
   */
  async function* follow(
    after: number,
    signal: AbortSignal,
    scope: ProjectScope,
  ): AsyncGenerator<SseResponseEvent> {
    const all = events.follow(after, signal, scope);
    for (;;) {
      const next = await presence.ifAvailable(all.next());
      if (next?.done !== false) break;
      yield { id: String(next.value.seq), data: next.value };
    }
    void all.return(undefined); // Not awaited, because closing the generator may block on the database.
  }
  return [
    apiRoute("GET", "/v1/events", {
      summary: "Streams all changes as server-sent events. Send `Last-Event-ID` to resume a stream.",
      role: "read",
      scope: "list",
      query: z.strictObject({
        after: countSchema
          .exactOptional()
          .describe("The ID of the last event that you received. Default: only new events are sent."),
      }),
      handle: async ({ query, headers, scope }) => {
        const known = Number.parseInt(headers.get("last-event-id") ?? "", 10);
        const after = Number.isNaN(known) ? (query.after ?? (await events.latest())) : known;
        return sseResponse((signal) => follow(after, signal, scope), { firstId: String(after) });
      },
    }),
  ];
}

const HEADERS = { "Content-Type": "text/plain; charset=utf-8", "Cache-Control": "no-store" };

/**
 * The probes and the metrics. The API listens only between recovery and shutdown, and the process exits if the engine fails,
 * so any response shows that Slipway is running. The probes need no token, so they reveal no details.
 */
export function monitoringRoutes(product: ApiBackend): readonly ApiRoute[] {
  return [
    apiRoute("GET", "/healthz", {
      summary: "Responds with 200 while Slipway is running.",
      role: "none",
      scope: "none",
      handle: () => Promise.resolve(new Response("ok\n", { headers: HEADERS })),
    }),
    apiRoute("GET", "/readyz", {
      summary:
        "Responds with 200 if Slipway accepts commands, and with 503 while it is passive or its database is unavailable.",
      role: "none",
      scope: "none",
      query: z.strictObject({
        exclude: z
          .literal("database")
          .exactOptional()
          .describe("Ignores an outage of the database, and the passive state."),
      }),
      handle: ({ query }) => {
        const respond = (status: number, text: string): Promise<Response> =>
          Promise.resolve(new Response(`${text}\n`, { status, headers: HEADERS }));
        const isStrict = query.exclude === undefined;
        if (isStrict && product.presence.reason !== undefined)
          return respond(503, "The database is unavailable.");
        if (product.passive === undefined) return respond(200, "ok");
        // A load balancer must keep routing to a passive server, or no client could activate it.
        return respond(isStrict ? 503 : 200, passiveText());
      },
    }),
    apiRoute("GET", "/metrics", {
      summary: "Returns metrics in the Prometheus text format.",
      role: "read",
      scope: "server",
      handle: async (request) => {
        const role = receivingRole(request.headers);
        const [inventory, machine] = await Promise.all([
          product.inventory(),
          product.machine(undefined, role),
        ]);
        const headers = { ...HEADERS, "Content-Type": "text/plain; version=0.0.4; charset=utf-8" };
        const text = metricsText({ inventory, machine, traffic: product.traffic.totals });
        return new Response(text, { headers });
      },
    }),
  ];
}

function receivingRole(headers: Headers): ReplicaStatus["role"] {
  return headers.has(FORWARDED_HEADER) ? "standby" : "leader";
}

function buildOpenApi(routes: readonly ApiRoute[]): object {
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
    description: `Requires the "${role}" role. Access for a token that is limited to projects: ${ROUTE_SCOPE_CHECKS[scope]}.`,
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
