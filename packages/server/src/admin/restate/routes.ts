/**
 * The route table of Restate's admin API, with parameters and responses. These routes let Restate's clients and tools work
 * with Holdfast unchanged.
 */

import type { Role } from "@holdfast/protocol";

import { Router } from "../../base/index.ts";
import type { PartitionRouting, RouteOptions, RouteDeclaration } from "../routes/exchange.ts";
import * as kafkaRoutes from "../routes/triggers/kafka-routes.ts";
import { adminOpenApi, type DescribedRoute, type RouteDescription } from "./admin-openapi.ts";
import { removeDeployments } from "./deployment-removals.ts";
import { updateDeployment } from "./deployment-update.ts";
import {
  getRestateDeployment,
  listRestateDeployments,
  registerRestateDeployment,
  removeRestateDeployment,
} from "./deployments.ts";
import type { RestateExchange, RestateResponse, RestateRoute } from "./exchange.ts";
import type { InvocationChange } from "./invocation-changes.ts";
import { changeInvocations, deleteInvocation, patchInvocationRoute } from "./invocations.ts";
import { deleteRules, upsertRules } from "./limit-rules.ts";
import { asUnprocessable } from "./request.ts";
import { convertValue } from "./serdes.ts";
import { getClusterHealth, getRestateHealth, getRestateVersion } from "./server-info.ts";
import {
  getHandler,
  getOpenApi,
  getRestateService,
  listHandlers,
  listRestateServices,
  patchService,
} from "./services.ts";
import { modifyState } from "./state.ts";
import { unsupportedRoute } from "./unsupported-routes.ts";

type Row = DescribedRoute & RouteDeclaration<RestateRoute>;

function row(
  methods: string,
  pattern: string,
  role: Role,
  routing: PartitionRouting,
  handler: RestateRoute,
  { roleIfForced = role, ...about }: RouteDescription & Pick<RouteOptions, "roleIfForced">,
): Row {
  return { methods, pattern, role, roleIfForced, routing, handler, about };
}

/** Defines the route for one kind of invocation change. It responds with 202 if the change takes effect later. */
function change(
  name: InvocationChange,
  id: string,
  summary: string,
  more: Partial<Pick<RouteDescription, "query" | "answers">> = {},
): Row {
  const about = { id, tag: "invocations", summary, answers: { 200: null }, ...more };
  return row(
    "PATCH",
    `/invocations/:id/${name}`,
    "operator",
    "invocation",
    patchInvocationRoute(name),
    about,
  );
}

/** Defines a route that this server does not support. */
function unsupportedRow(methods: string, pattern: string, id: string, what: string): Row {
  return row(methods, pattern, "operator", "coordinator", unsupportedRoute(what), {
    id,
    tag: "not supported",
    summary: `Not supported: ${what}`,
    answers: {},
  });
}

const QUEUES = "vqueues";
const LATER = { answers: { 200: null, 202: null } };

const server: readonly Row[] = [
  row("GET", "/health", "viewer", "merged", getRestateHealth, {
    id: "health",
    tag: "server",
    summary: "Check the server's health",
    answers: { 200: null },
  }),
  row("GET", "/version", "viewer", "coordinator", getRestateVersion, {
    id: "version",
    tag: "server",
    summary: "Get the server and API versions",
    answers: { 200: "Version" },
  }),
  row("GET", "/cluster-health", "viewer", "coordinator", getClusterHealth, {
    id: "cluster_health",
    tag: "server",
    summary: "Get the cluster's name and members",
    answers: { 200: "ClusterHealth" },
  }),
  row("GET", "/openapi", "viewer", "coordinator", getAdminOpenApi, {
    id: "openapi_spec",
    tag: "server",
    summary: "Get this OpenAPI document",
    answers: { 200: "document" },
  }),
];

const deployments: readonly Row[] = [
  row("GET", "/deployments", "viewer", "merged", listRestateDeployments, {
    id: "list_deployments",
    tag: "deployments",
    summary: "List deployments",
    answers: { 200: "DeploymentList" },
  }),
  row("POST", "/deployments", "operator", "merged", registerRestateDeployment, {
    id: "create_deployment",
    tag: "deployments",
    summary: "Register a deployment",
    body: "Registration",
    answers: { 200: "Registered", 201: "Registered" },
  }),
  row("GET", "/deployments/:id", "viewer", "merged", getRestateDeployment, {
    id: "get_deployment",
    tag: "deployments",
    summary: "Get a deployment and its services",
    answers: { 200: "DetailedDeployment" },
  }),
  row("PATCH", "/deployments/:id", "operator", "merged", updateDeployment, {
    id: "update_deployment",
    tag: "deployments",
    summary: "Update the address or services of a deployment",
    body: "DeploymentUpdate",
    answers: { 200: "DetailedDeployment" },
  }),
  row("DELETE", "/deployments/:id", "operator", "merged", removeRestateDeployment, {
    id: "delete_deployment",
    tag: "deployments",
    summary: "Remove a deployment",
    roleIfForced: "admin",
    query: ["force"],
    answers: { 202: null },
  }),
  // This route takes `force` in the body, which the role check cannot see, so it always needs the admin role.
  row("POST", "/deployments/bulk-delete", "admin", "merged", removeDeployments, {
    id: "bulk_delete_deployments",
    tag: "deployments",
    summary: "Remove multiple deployments independently",
    body: "DeploymentRemovals",
    answers: { 200: "DeploymentsRemoved" },
  }),
];

const services: readonly Row[] = [
  row("GET", "/services", "viewer", "merged", listRestateServices, {
    id: "list_services",
    tag: "services",
    summary: "List services",
    answers: { 200: "ServiceList" },
  }),
  row("GET", "/services/:service", "viewer", "merged", getRestateService, {
    id: "get_service",
    tag: "services",
    summary: "Get a service and its effective options",
    answers: { 200: "Service" },
  }),
  // This route sets retention periods, and whether a service is public.
  row("PATCH", "/services/:service", "admin", "coordinator", patchService, {
    id: "modify_service",
    tag: "services",
    summary: "Update the options of a service's latest revision",
    body: "ServiceUpdate",
    answers: { 200: "Service" },
  }),
  row("GET", "/services/:service/openapi", "viewer", "coordinator", getOpenApi, {
    id: "get_service_openapi",
    tag: "services",
    summary: "Get the OpenAPI document of a service",
    answers: { 200: "document" },
  }),
  row("GET", "/services/:service/handlers", "viewer", "coordinator", listHandlers, {
    id: "list_service_handlers",
    tag: "services",
    summary: "List the handlers of a service",
    answers: { 200: "HandlerList" },
  }),
  row("GET", "/services/:service/handlers/:handler", "viewer", "coordinator", getHandler, {
    id: "get_service_handler",
    tag: "services",
    summary: "Get a handler and its effective options",
    answers: { 200: "Handler" },
  }),
  row("POST", "/services/:service/state", "operator", "key-in-body", modifyState, {
    id: "modify_service_state",
    tag: "services",
    summary: "Replace the state of an object or workflow",
    body: "StateUpdate",
    answers: { 202: null },
  }),
  row(
    "POST",
    "/internal/services/:service/serdes/:direction/*serde",
    "operator",
    "coordinator",
    convertValue,
    {
      id: "convert_value",
      tag: "services",
      summary: "Convert between JSON and bytes with the service's SDK",
      query: ["serving"],
      body: "bytes",
      answers: { 200: "bytes" },
    },
  ),
];

const invocations: readonly Row[] = [
  row("DELETE", "/invocations/:id", "operator", "invocation", deleteInvocation, {
    id: "delete_invocation",
    tag: "invocations",
    summary: "Cancel, kill or purge an invocation",
    query: ["mode"],
    answers: { 202: null },
  }),
  row("POST", "/internal/invocations_batch_operations/:change", "operator", "merged", changeInvocations, {
    id: "change_invocations",
    tag: "invocations",
    summary: "Apply an action to multiple invocations independently",
    body: "Batch",
    answers: { 200: "BatchResult" },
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
      answers: { 200: "NewInvocation" },
    },
  ),
];

const limits: readonly Row[] = [
  row("PUT", "/limits/rules", "operator", "coordinator", upsertRules, {
    id: "upsert_rules",
    tag: "limits",
    summary: "Create or update concurrency rules for scopes atomically",
    body: "RuleChanges",
    answers: { 200: "Rules" },
  }),
  row("POST", "/limits/rules/bulk-delete", "operator", "coordinator", deleteRules, {
    id: "delete_rules",
    tag: "limits",
    summary: "Remove rules and return the patterns that existed",
    body: "RuleRemovals",
    answers: { 200: "RulePatterns" },
  }),
];

/** Restate responds with 422 to a body that has the wrong shape. */
function readingBody(route: RestateRoute): RestateRoute {
  return async (exchange) => {
    try {
      return await route(exchange);
    } catch (error) {
      throw asUnprocessable(error);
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

const kafka: readonly Row[] = [
  row("GET", "/subscriptions", "viewer", "coordinator", kafkaRoutes.listSubscriptions, {
    id: "list_subscriptions",
    tag: "kafka",
    summary: "List subscriptions",
    query: ["source", "sink"],
    answers: { 200: "SubscriptionList" },
  }),
  row("POST", "/subscriptions", "operator", "coordinator", readingBody(kafkaRoutes.createSubscription), {
    id: "create_subscription",
    tag: "kafka",
    summary: "Subscribe a handler to a Kafka topic",
    body: "NewSubscription",
    answers: { 201: "Subscription" },
  }),
  row("GET", "/subscriptions/:id", "viewer", "coordinator", kafkaRoutes.getSubscription, {
    id: "get_subscription",
    tag: "kafka",
    summary: "Get a subscription",
    answers: { 200: "Subscription" },
  }),
  row(
    "DELETE",
    "/subscriptions/:id",
    "operator",
    "coordinator",
    withoutBody(kafkaRoutes.deleteSubscription),
    {
      id: "delete_subscription",
      tag: "kafka",
      summary: "Delete a subscription",
      answers: { 202: null },
    },
  ),
  row("GET", "/kafka-clusters", "viewer", "coordinator", kafkaRoutes.listKafkaClusters, {
    id: "list_kafka_clusters",
    tag: "kafka",
    summary: "List Kafka clusters",
    answers: { 200: "KafkaClusterList" },
  }),
  row("POST", "/kafka-clusters", "admin", "coordinator", readingBody(kafkaRoutes.createKafkaCluster), {
    id: "create_kafka_cluster",
    tag: "kafka",
    summary: "Create a Kafka cluster",
    body: "NewKafkaCluster",
    answers: { 201: "KafkaCluster" },
  }),
  row("GET", "/kafka-clusters/:name", "viewer", "coordinator", kafkaRoutes.getKafkaCluster, {
    id: "get_kafka_cluster",
    tag: "kafka",
    summary: "Get a Kafka cluster",
    query: ["include_subscriptions"],
    answers: { 200: "KafkaCluster" },
  }),
  row("PATCH", "/kafka-clusters/:name", "admin", "coordinator", readingBody(kafkaRoutes.updateKafkaCluster), {
    id: "update_kafka_cluster",
    tag: "kafka",
    summary: "Replace the properties of a Kafka cluster",
    body: "KafkaClusterUpdate",
    answers: { 200: "KafkaCluster" },
  }),
  row(
    "DELETE",
    "/kafka-clusters/:name",
    "admin",
    "coordinator",
    withoutBody(kafkaRoutes.deleteKafkaCluster),
    {
      id: "delete_kafka_cluster",
      tag: "kafka",
      summary: "Delete a Kafka cluster",
      query: ["force"],
      answers: { 202: null },
    },
  ),
];

const notOffered: readonly Row[] = [
  unsupportedRow("POST", "/vqueues/:id/pause", "pause_vqueue", QUEUES),
  unsupportedRow("POST", "/vqueues/:id/resume", "resume_vqueue", QUEUES),
];

const TABLE: readonly Row[] = [
  ...server,
  ...deployments,
  ...services,
  ...invocations,
  ...limits,
  ...kafka,
  ...notOffered,
];

/**
 * The description of `POST /query`. The route is part of Restate's API, but Holdfast's own route serves it. See
 * `adminRoutes`.
 */
const QUERY: DescribedRoute = {
  methods: "POST",
  pattern: "/query",
  about: {
    id: "query",
    tag: "introspection",
    summary:
      "Run a SELECT query. Returns JSON if the client accepts it, and otherwise a stream of Arrow record batches",
    body: "Query",
    answers: { 200: "table" },
  },
};

export const restateRoutes: Router<RouteDeclaration<RestateRoute>> = new Router();
for (const route of TABLE) restateRoutes.on(route.methods, route.pattern, route);

function getAdminOpenApi({ settings, apiVersion }: RestateExchange): RestateResponse {
  const { version, token, tokens = [] } = settings;
  const needsToken = token !== undefined || tokens.length > 0;
  const options = { version: version.version, apiVersion, needsToken };
  return { body: adminOpenApi([...TABLE, QUERY], options) };
}
