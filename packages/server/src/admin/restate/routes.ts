/**
 * The route table of Restate's admin API, with parameters and responses. These routes let Restate's clients and tools work
 * with Holdfast unchanged.
 */

import { HoldfastError, type Role } from "@holdfast/protocol";

import { Router } from "../../base/index.ts";
import { RESTATE_CLUSTER_NAME } from "../../runtime/index.ts";
import type { AdminSettings } from "../routes/admin-settings.ts";
import {
  type AdminRequest,
  type AdminResponse,
  readQuery,
  type AdminRouteOptions,
  type RouteDeclaration,
  routingOf,
} from "../routes/request-context.ts";
import * as kafkaRoutes from "../routes/triggers/kafka-routes.ts";
import { restateAdminOpenApi, type OpenApiRoute, type OpenApiRouteSpec } from "./admin-openapi.ts";
import {
  getRestateDeployment,
  listRestateDeployments,
  registerRestateDeployment,
  removeRestateDeployments,
  removeRestateDeployment,
  updateRestateDeployment,
} from "./deployments.ts";
import type { RestateInvocationAction } from "./invocation-actions.ts";
import { restateBulkRoute, restateDeleteInvocationRoute, restatePatchCallRoute } from "./invocations.ts";
import { deleteRestateLimitRules, upsertRestateLimitRules } from "./limit-rules.ts";
import {
  RESTATE_API_VERSIONS,
  type RestateResponse,
  type RestateRequest,
  toStatus422Error,
  type RestateRoute,
} from "./request-context.ts";
import { restateUnsupported } from "./restate-errors.ts";
import {
  handleSerdeRequest,
  getRestateHandler,
  getServiceOpenApi,
  getRestateService,
  listRestateHandlers,
  listRestateServices,
  replaceRestateObjectState,
  patchServiceOptions,
} from "./services.ts";

type Row = OpenApiRoute & RouteDeclaration<RestateRoute>;

function row(
  method: string,
  pattern: string,
  role: Role,
  handler: RestateRoute,
  { roleIfForced = role, routing = routingOf(pattern), ...about }: OpenApiRouteSpec & AdminRouteOptions,
): Row {
  return { method, pattern, role, roleIfForced, routing, handler, about };
}

/** Defines the route for one kind of invocation change. It responds with 202 if the change takes effect later. */
function change(
  name: RestateInvocationAction,
  id: string,
  summary: string,
  more: Partial<Pick<OpenApiRouteSpec, "query" | "responses">> = {},
): Row {
  const about = { id, summary, responses: { 200: null }, ...more };
  return row("PATCH", `/invocations/:id/${name}`, "operator", restatePatchCallRoute(name), about);
}

/** Defines a route that this server does not support. */
function unsupportedRow(method: string, pattern: string, id: string, what: string): Row {
  return row(method, pattern, "operator", () => Promise.reject(restateUnsupported(what)), {
    id,
    summary: `Not supported: ${what}`,
    responses: {},
  });
}

const QUEUES = "vqueues";
const LATER = { responses: { 200: null, 202: null } };

const server: readonly Row[] = [
  row("GET", "/health", "viewer", getRestateHealth, {
    id: "health",
    summary: "Check the server's health",
    responses: { 200: null },
  }),
  row("GET", "/version", "viewer", getRestateVersion, {
    id: "version",
    summary: "Get the server and API versions",
    responses: { 200: "Version" },
  }),
  row("GET", "/cluster-health", "viewer", getClusterHealth, {
    id: "cluster_health",
    summary: "Get the cluster's name and members",
    responses: { 200: "ClusterHealth" },
  }),
  row("GET", "/openapi", "viewer", getAdminOpenApi, {
    id: "openapi_spec",
    summary: "Get this OpenAPI document",
    responses: { 200: "document" },
  }),
];

const deployments: readonly Row[] = [
  row("GET", "/deployments", "viewer", listRestateDeployments, {
    id: "list_deployments",
    summary: "List deployments",
    responses: { 200: "DeploymentList" },
  }),
  row("POST", "/deployments", "operator", registerRestateDeployment, {
    id: "create_deployment",
    summary: "Register a deployment",
    body: "Registration",
    responses: { 200: "Registered", 201: "Registered" },
  }),
  row("GET", "/deployments/:id", "viewer", getRestateDeployment, {
    id: "get_deployment",
    summary: "Get a deployment and its services",
    responses: { 200: "DetailedDeployment" },
  }),
  row("PATCH", "/deployments/:id", "operator", updateRestateDeployment, {
    id: "update_deployment",
    summary: "Update the address or services of a deployment",
    body: "DeploymentUpdate",
    responses: { 200: "DetailedDeployment" },
  }),
  row("DELETE", "/deployments/:id", "operator", removeRestateDeployment, {
    id: "delete_deployment",
    summary: "Remove a deployment",
    roleIfForced: "admin",
    query: ["force"],
    responses: { 202: null },
  }),
  // This route takes `force` in the body, which the role check cannot see, so it always needs the admin role.
  row("POST", "/deployments/bulk-delete", "admin", removeRestateDeployments, {
    id: "bulk_delete_deployments",
    summary: "Remove multiple deployments independently",
    body: "DeploymentRemovals",
    responses: { 200: "DeploymentsRemoved" },
  }),
];

const services: readonly Row[] = [
  row("GET", "/services", "viewer", listRestateServices, {
    id: "list_services",
    summary: "List services",
    responses: { 200: "ServiceList" },
  }),
  row("GET", "/services/:service", "viewer", getRestateService, {
    id: "get_service",
    summary: "Get a service and its effective options",
    responses: { 200: "Service" },
  }),
  // This route sets retention periods, and whether a service is public.
  row("PATCH", "/services/:service", "admin", patchServiceOptions, {
    id: "modify_service",
    summary: "Update the options of a service's latest revision",
    body: "ServiceUpdate",
    responses: { 200: "Service" },
  }),
  row("GET", "/services/:service/openapi", "viewer", getServiceOpenApi, {
    id: "get_service_openapi",
    summary: "Get the OpenAPI document of a service",
    responses: { 200: "document" },
  }),
  row("GET", "/services/:service/handlers", "viewer", listRestateHandlers, {
    id: "list_service_handlers",
    summary: "List the handlers of a service",
    responses: { 200: "HandlerList" },
  }),
  row("GET", "/services/:service/handlers/:handler", "viewer", getRestateHandler, {
    id: "get_service_handler",
    summary: "Get a handler and its effective options",
    responses: { 200: "Handler" },
  }),
  row("POST", "/services/:service/state", "operator", replaceRestateObjectState, {
    id: "modify_service_state",
    routing: "key-in-body",
    summary: "Replace the state of an object or workflow",
    body: "StateUpdate",
    responses: { 202: null },
  }),
  row("POST", "/internal/services/:service/serdes/:direction/*serde", "operator", handleSerdeRequest, {
    id: "convert_value",
    summary: "Convert between JSON and bytes with the service's SDK",
    query: ["serving"],
    body: "bytes",
    responses: { 200: "bytes" },
  }),
];

const invocations: readonly Row[] = [
  row("DELETE", "/invocations/:id", "operator", restateDeleteInvocationRoute, {
    id: "delete_invocation",
    summary: "Cancel, kill or purge an invocation",
    query: ["mode"],
    responses: { 202: null },
  }),
  row("POST", "/internal/invocations_batch_operations/:change", "operator", restateBulkRoute, {
    id: "change_invocations",
    summary: "Apply an action to multiple invocations independently",
    body: "Batch",
    responses: { 200: "BatchResult" },
  }),
  change("cancel", "cancel_invocation", "Cancel an invocation", LATER),
  change("kill", "kill_invocation", "Kill an invocation"),
  change("purge", "purge_invocation", "Purge a completed invocation"),
  change("purge-journal", "purge_journal", "Purge the journal of a completed invocation"),
  change("pause", "pause_invocation", "Pause an invocation", LATER),
  change("resume", "resume_invocation", "Resume an invocation", { query: ["deployment"] }),
  change(
    "restart-as-new",
    "restart_as_new_invocation",
    "Restart a completed invocation as a new invocation",
    {
      query: ["from", "deployment"],
      responses: { 200: "NewInvocation" },
    },
  ),
];

const limits: readonly Row[] = [
  row("PUT", "/limits/rules", "operator", upsertRestateLimitRules, {
    id: "upsert_rules",
    summary: "Create or update concurrency rules for scopes atomically",
    body: "RuleChanges",
    responses: { 200: "Rules" },
  }),
  row("POST", "/limits/rules/bulk-delete", "operator", deleteRestateLimitRules, {
    id: "delete_rules",
    summary: "Remove rules and return the patterns that existed",
    body: "RuleRemovals",
    responses: { 200: "RulePatterns" },
  }),
];

/** Restate responds with 422 to a body that has the wrong shape. */
function readingBody(route: RestateRoute): RestateRoute {
  return async (exchange) => {
    try {
      return await route(exchange);
    } catch (error) {
      throw toStatus422Error(error);
    }
  };
}

/** Restate's deletions respond with an empty body. */
function withoutBody(route: RestateRoute): RestateRoute {
  return async (exchange) => {
    await route(exchange);
    return { status: 202 };
  };
}

const deleteSubscription = withoutBody(kafkaRoutes.deleteSubscription);
const deleteKafkaCluster = withoutBody(kafkaRoutes.deleteKafkaCluster);

const kafka: readonly Row[] = [
  row("GET", "/subscriptions", "viewer", kafkaRoutes.listSubscriptions, {
    id: "list_subscriptions",
    summary: "List subscriptions",
    query: ["source", "sink"],
    responses: { 200: "SubscriptionList" },
  }),
  row("POST", "/subscriptions", "operator", readingBody(kafkaRoutes.createSubscription), {
    id: "create_subscription",
    summary: "Subscribe a handler to a Kafka topic",
    body: "NewSubscription",
    responses: { 201: "Subscription" },
  }),
  row("GET", "/subscriptions/:id", "viewer", kafkaRoutes.getSubscriptionRoute, {
    id: "get_subscription",
    summary: "Get a subscription",
    responses: { 200: "Subscription" },
  }),
  row("DELETE", "/subscriptions/:id", "operator", deleteSubscription, {
    id: "delete_subscription",
    summary: "Delete a subscription",
    responses: { 202: null },
  }),
  row("GET", "/kafka-clusters", "viewer", kafkaRoutes.listKafkaClusters, {
    id: "list_kafka_clusters",
    summary: "List Kafka clusters",
    responses: { 200: "KafkaClusterList" },
  }),
  row("POST", "/kafka-clusters", "admin", readingBody(kafkaRoutes.createKafkaCluster), {
    id: "create_kafka_cluster",
    summary: "Create a Kafka cluster",
    body: "NewKafkaCluster",
    responses: { 201: "KafkaCluster" },
  }),
  row("GET", "/kafka-clusters/:name", "viewer", kafkaRoutes.getKafkaCluster, {
    id: "get_kafka_cluster",
    summary: "Get a Kafka cluster",
    query: ["include_subscriptions"],
    responses: { 200: "KafkaCluster" },
  }),
  row("PATCH", "/kafka-clusters/:name", "admin", readingBody(kafkaRoutes.updateKafkaCluster), {
    id: "update_kafka_cluster",
    summary: "Replace the properties of a Kafka cluster",
    body: "KafkaClusterUpdate",
    responses: { 200: "KafkaCluster" },
  }),
  row("DELETE", "/kafka-clusters/:name", "admin", deleteKafkaCluster, {
    id: "delete_kafka_cluster",
    summary: "Delete a Kafka cluster",
    query: ["force"],
    responses: { 202: null },
  }),
];

const unsupported: readonly Row[] = [
  unsupportedRow("POST", "/vqueues/:id/pause", "pause_vqueue", QUEUES),
  unsupportedRow("POST", "/vqueues/:id/resume", "resume_vqueue", QUEUES),
];

/** The routes, by their OpenAPI tag. */
const TABLE = { server, deployments, services, invocations, limits, kafka, "not supported": unsupported };

/**
 * The description of `POST /query`. The route is part of Restate's API, but Holdfast's own route serves it. See
 * `adminRoutes`.
 */
const QUERY: OpenApiRoute = {
  method: "POST",
  pattern: "/query",
  about: {
    id: "query",
    summary:
      "Run a SELECT query. Returns JSON if the client accepts it, and otherwise a stream of Arrow record batches",
    body: "Query",
    responses: { 200: "table" },
  },
};

export const restateRoutes: Router<RouteDeclaration<RestateRoute>> = new Router();
for (const route of Object.values(TABLE).flat()) restateRoutes.on(route.method, route.pattern, route);

function getAdminOpenApi({ settings, apiVersion }: RestateRequest): RestateResponse {
  const { version, token, tokens = [] } = settings;
  const needsToken = token !== undefined || tokens.length > 0;
  const options = { version: version.version, apiVersion, needsToken };
  return { body: restateAdminOpenApi({ ...TABLE, introspection: [QUERY] }, options) };
}

// The `/health`, `/version` and `/cluster-health` routes of Restate's admin API.

const NODE = 1;

function getRestateHealth({ engine }: RestateRequest): RestateResponse {
  const { status, reason = "no reason given" } = engine.health();
  if (status === "failed")
    throw new HoldfastError("shutting-down", {}, { message: `The server has failed: ${reason}` });
  return {};
}

/** Returns the fields that Restate's clients read. Two of them determine which admin API version the clients use. */
export function restateVersionFields({ version }: AdminSettings): Readonly<Record<string, unknown>> {
  return {
    version: version.version,
    min_admin_api_version: Math.min(...RESTATE_API_VERSIONS),
    max_admin_api_version: Math.max(...RESTATE_API_VERSIONS),
    ingress_endpoint: `${version.ingressUrl}/`,
    features: {},
  };
}

function getRestateVersion({ settings }: RestateRequest): RestateResponse {
  return { body: restateVersionFields(settings) };
}

function getClusterHealth(): RestateResponse {
  return { body: { cluster_name: RESTATE_CLUSTER_NAME, metadata_cluster_health: { members: [NODE] } } };
}

/** `GET /version` without a version in the path has the fields of both APIs. */
export function restateVersionRoute(exchange: AdminRequest): AdminResponse {
  readQuery(exchange);
  return { body: { ...restateVersionFields(exchange.settings), ...exchange.settings.version } };
}
