/**
 * The HTTP API for operators. Each route is a function from a request to a response. This file connects the routes to the
 * server.
 */

import {
  HoldfastError,
  stringifyExactJson,
  type Role,
  REASON_HEADER,
  REASON_LENGTH_MAX,
} from "@holdfast/protocol";

import { decodeUtf8 } from "../base/strict-json.ts";
import type { EngineAccess } from "../engine/engine-access.ts";
import { checkAccess, rejectSimplePost, type AccessRules } from "../http/access.ts";
import type { HttpHandler, HttpRequest } from "../http/exchange.ts";
import { invalidRequest } from "../http/json-request.ts";
import { readBody } from "../http/request-body.ts";
import { pathNotFound, readPath } from "../http/request-path.ts";
import { sendError, sendJsonText } from "../http/response.ts";
import { noRouteError, Router, type RouteMatch } from "../http/router.ts";
import { actOnInvocation, getBulk, listBulk, startBulk, stopBulk } from "./actions/action-routes.ts";
import { BulkActions, type BulkDeps } from "./actions/bulk-actions.ts";
import type { AdminSettings } from "./admin-settings.ts";
import { AuditLog, type AuditLimits } from "./audit/audit-log.ts";
import { listAudit } from "./audit/audit-route.ts";
import { auditedEngine } from "./audit/audited-engine.ts";
import { getBackup } from "./backup-route.ts";
import { getChanges } from "./changes.ts";
import { checkCode, sendJournals, checkTriggers } from "./check/check-route.ts";
import { getCluster, handOver } from "./cluster-routes.ts";
import { isConsoleRequest, sendConsole } from "./console-page.ts";
import { DeploymentChanges } from "./deployments/deployment-changes.ts";
import {
  activateDeployment,
  getDeployment,
  listDeployments,
  removeDeployment,
} from "./deployments/deployments.ts";
import { listReleases, getService, listServices } from "./deployments/services.ts";
import { deleteEvents, listEvents, redeliverEvents } from "./events/event-routes.ts";
import {
  withInspection,
  type AdminExchange,
  type AdminRoute,
  type AdminScope,
  requireRole,
  requiredRole,
  type PartitionRouting,
  type RouteOptions,
  type RouteDeclaration,
} from "./exchange.ts";
import { getHistory } from "./history-route.ts";
import {
  testAlerts,
  acknowledgeIncident,
  getIncident,
  getIncidents,
  unacknowledgeIncident,
} from "./incidents-route.ts";
import {
  getCallTree,
  listDecisions,
  settleAwakeable,
  getFailures,
  getInvocationCounts,
  getInvocation,
  getJournal,
  getPayload,
  listInvocations,
  getStepOutput,
} from "./invocations/invocations.ts";
import * as kafka from "./kafka-routes.ts";
import { deleteLimitRule, listLimitRules, pauseLimitRule, resumeLimitRule } from "./limit-rules.ts";
import { deleteList, getListItems, listLists } from "./lists.ts";
import { getQueue, listObjects } from "./objects.ts";
import { changeAction, isWriteRequest, rejectedAction } from "./operator-actions.ts";
import { sendToHandler } from "./operator-sends.ts";
import { adminAuthenticator, type Operator } from "./operators.ts";
import { servePartition } from "./partitions/procedures.ts";
import { forwardToOwner } from "./partitions/routing.ts";
import { completePromise, getPromise, listPromises } from "./promises.ts";
import { handleQuery } from "./query-route.ts";
import { resumeRestarts } from "./restart/sliced-restart.ts";
import { getVersion, registerInEitherApi, updateInEitherApi } from "./restate/either-form.ts";
import {
  asAdminRoute,
  API_VERSIONS,
  versionedPath,
  type ApiVersion,
  type RestateRoute,
} from "./restate/exchange.ts";
import { patchInvocationRoute } from "./restate/invocations.ts";
import { putRulesInEitherApi } from "./restate/limit-rules.ts";
import { RestateRefusal, sendRestateError } from "./restate/refusal.ts";
import { restateRoutes } from "./restate/routes.ts";
import { scheduleRoutes } from "./schedules/schedule-routes.ts";
import { search } from "./search/search-route.ts";
import { getMetrics, getCounts, getConfig, getHealth, getIdentity, getLimits } from "./server-info.ts";
import { clearState, getState, listState, patchState, putState } from "./state.ts";
import { deleteStreams, listStreams } from "./streams.ts";
import { deleteTag, listTags, putTags } from "./tags.ts";
import { RollbackExecutor } from "./versions/roll-backs.ts";
import { rollBackService, getUnserved, listSinceNames } from "./versions/routes.ts";
import * as webhookQueue from "./webhook-queue-routes.ts";

/** Responses for paths with these prefixes may be streamed, which only Node's HTTP server supports. */
export const STREAMED_PATHS: readonly string[] = ["/backup", "/changes", "/journals", "/services/"];

type Row = readonly [methods: string, pattern: string, Role, PartitionRouting, AdminRoute, RouteOptions?];

/** If two routes match, the first one wins. */
const ROUTES: readonly Row[] = [
  ["GET", "/health", "viewer", "merged", getHealth],
  ["GET", "/counts", "viewer", "merged", getCounts],
  ["GET", "/search", "viewer", "merged", search],
  ["GET", "/metrics", "viewer", "merged", getMetrics],
  ["GET", "/incidents", "viewer", "merged", getIncidents],
  ["GET", "/incidents/:id", "viewer", "merged", getIncident],
  ["POST", "/incidents/:id/acknowledge", "operator", "merged", acknowledgeIncident],
  ["POST", "/incidents/:id/unacknowledge", "operator", "merged", unacknowledgeIncident],
  ["POST", "/alerts/test", "operator", "coordinator", testAlerts],
  ["GET", "/history", "viewer", "merged", getHistory],
  ["GET", "/version", "viewer", "coordinator", getVersion],
  ["GET", "/whoami", "viewer", "coordinator", getIdentity],
  ["GET", "/cluster", "viewer", "merged", getCluster],
  ["POST", "/cluster/hand-over", "operator", "merged", handOver],
  ["GET", "/limits", "viewer", "coordinator", getLimits],
  ["GET", "/limits/rules", "viewer", "coordinator", listLimitRules],
  ["PUT", "/limits/rules", "operator", "coordinator", putRulesInEitherApi],
  ["DELETE", "/limits/rules", "operator", "coordinator", deleteLimitRule],
  ["POST", "/limits/rules/pause", "operator", "coordinator", pauseLimitRule],
  ["POST", "/limits/rules/resume", "operator", "coordinator", resumeLimitRule],
  ["POST", "/query", "viewer", "coordinator", handleQuery],
  ["POST", "/v2/query", "viewer", "coordinator", handleQuery],
  ["POST", "/v3/query", "viewer", "coordinator", handleQuery],
  ["POST", "/v4/query", "viewer", "coordinator", handleQuery],
  ["POST", "/v5/query", "viewer", "coordinator", handleQuery],
  ["GET", "/config", "viewer", "coordinator", getConfig],
  ["GET", "/audit", "viewer", "merged", listAudit],
  // A backup contains every payload, and the key that signs requests to handlers.
  ["GET", "/backup", "admin", "coordinator", getBackup],
  ["GET", "/changes", "viewer", "merged", getChanges],
  ["GET", "/deployments", "viewer", "merged", listDeployments],
  ["POST", "/deployments", "operator", "merged", registerInEitherApi],
  ["GET", "/deployments/since", "viewer", "merged", listSinceNames],
  ["GET", "/deployments/unserved", "viewer", "merged", getUnserved],
  ["GET", "/deployments/:id", "viewer", "merged", getDeployment],
  ["PATCH", "/deployments/:id", "operator", "merged", updateInEitherApi],
  // With `force`, in-flight invocations can lose their deployment.
  ["DELETE", "/deployments/:id", "operator", "merged", removeDeployment, { roleIfForced: "admin" }],
  // A compatibility check needs the operator role, because it sends journals to an address that the caller chooses.
  ["POST", "/check", "operator", "merged", checkCode],
  ["POST", "/check/triggers", "operator", "coordinator", checkTriggers],
  ["POST", "/journals", "operator", "merged", sendJournals],
  ["GET", "/services", "viewer", "merged", listServices],
  ["GET", "/services/:service", "viewer", "merged", getService],
  ["GET", "/services/:service/releases", "viewer", "merged", listReleases],
  ["POST", "/deployments/:id/activate", "operator", "merged", activateDeployment],
  ["POST", "/services/:service/roll-back", "operator", "merged", rollBackService],
  // This route forwards the request itself.
  [
    "POST",
    "/services/:service/handlers/:handler/send",
    "operator",
    "coordinator",
    sendToHandler,
    { parsesBody: true },
  ],
  ["GET", "/schedules", "viewer", "coordinator", scheduleRoutes.list],
  ["POST", "/schedules", "operator", "coordinator", scheduleRoutes.create],
  ["GET", "/schedules/:name", "viewer", "coordinator", scheduleRoutes.get],
  ["PATCH", "/schedules/:name", "operator", "coordinator", scheduleRoutes.update],
  ["DELETE", "/schedules/:name", "operator", "coordinator", scheduleRoutes.delete],
  ["POST", "/schedules/:name/pause", "operator", "coordinator", scheduleRoutes.pause],
  ["POST", "/schedules/:name/resume", "operator", "coordinator", scheduleRoutes.resume],
  ["POST", "/schedules/:name/run", "operator", "coordinator", scheduleRoutes.run],
  ["POST", "/schedules/:name/backfill", "operator", "coordinator", scheduleRoutes.backfill],
  ["GET", "/events", "viewer", "coordinator", listEvents],
  ["DELETE", "/events", "operator", "coordinator", deleteEvents],
  ["POST", "/events/redeliver", "operator", "coordinator", redeliverEvents],
  ["GET", "/subscriptions", "viewer", "coordinator", kafka.listSubscriptions],
  ["POST", "/subscriptions", "operator", "coordinator", kafka.createSubscription],
  ["GET", "/subscriptions/:id", "viewer", "coordinator", kafka.getSubscription],
  ["PATCH", "/subscriptions/:id", "operator", "coordinator", kafka.updateSubscription],
  ["DELETE", "/subscriptions/:id", "operator", "coordinator", kafka.deleteSubscription],
  ["GET", "/kafka-clusters", "viewer", "coordinator", kafka.listKafkaClusters],
  // A cluster determines where stored credentials are sent, and which certificate files the server reads.
  ["POST", "/kafka-clusters", "admin", "coordinator", kafka.createKafkaCluster],
  ["GET", "/kafka-clusters/:name", "viewer", "coordinator", kafka.getKafkaCluster],
  ["PATCH", "/kafka-clusters/:name", "admin", "coordinator", kafka.updateKafkaCluster],
  ["DELETE", "/kafka-clusters/:name", "admin", "coordinator", kafka.deleteKafkaCluster],
  ["GET", "/webhook-queue", "viewer", "merged", webhookQueue.listQueuedDeliveries],
  ["DELETE", "/webhook-queue", "operator", "merged", webhookQueue.deleteQueuedDeliveries],
  ["POST", "/webhook-queue/retry", "operator", "merged", webhookQueue.retryQueuedDeliveries],
  ["GET", "/tags", "viewer", "coordinator", listTags],
  ["PUT", "/tags", "operator", "coordinator", putTags],
  ["DELETE", "/tags", "operator", "coordinator", deleteTag],
  ["GET", "/objects", "viewer", "merged", listObjects],
  ["GET", "/decisions", "viewer", "merged", listDecisions],
  ["POST", "/awakeables/:id/:verb", "operator", "awakeable", settleAwakeable, { parsesBody: true }],
  ["GET", "/invocations", "viewer", "merged", listInvocations],
  ["GET", "/invocations/count", "viewer", "merged", getInvocationCounts],
  ["GET", "/invocations/failures", "viewer", "merged", getFailures],
  ["GET", "/invocations/bulk", "viewer", "merged", listBulk],
  // An action's entry in the action table may require a higher role.
  ["POST", "/invocations/bulk", "operator", "merged", startBulk],
  ["GET", "/invocations/bulk/:id", "viewer", "merged", getBulk],
  ["DELETE", "/invocations/bulk/:id", "operator", "merged", stopBulk],
  ["GET", "/invocations/:id", "viewer", "invocation", getInvocation],
  ["GET", "/invocations/:id/tree", "viewer", "merged", getCallTree],
  ["GET", "/invocations/:id/step-output", "operator", "invocation", getStepOutput],
  ["GET", "/invocations/:id/journal", "viewer", "invocation", getJournal],
  ["GET", "/invocations/:id/journal/:index", "operator", "invocation", getPayload],
  [
    "PATCH",
    "/invocations/:id/purge-journal",
    "operator",
    "invocation",
    asAdminRoute(patchInvocationRoute("purge-journal")),
  ],
  [
    "PATCH",
    "/invocations/:id/restart-as-new",
    "operator",
    "invocation",
    asAdminRoute(patchInvocationRoute("restart-as-new")),
  ],
  ["POST PATCH", "/invocations/:id/:action", "operator", "invocation", actOnInvocation],
  ["GET", "/services/:service/state", "viewer", "merged", listState],
  ["GET", "/services/:service/state/:key", "viewer", "key", getState],
  ["PUT", "/services/:service/state/:key", "operator", "key", putState, { parsesBody: true }],
  ["PATCH", "/services/:service/state/:key", "operator", "key", patchState, { parsesBody: true }],
  ["DELETE", "/services/:service/state/:key", "operator", "key", clearState],
  ["GET", "/lists", "viewer", "merged", listLists],
  ["GET", "/services/:service/lists/:key", "viewer", "key", getListItems],
  ["DELETE", "/services/:service/lists/:key", "operator", "key", deleteList],
  ["GET", "/streams", "viewer", "merged", listStreams],
  ["POST", "/streams/bulk-delete", "operator", "merged", deleteStreams],
  ["GET", "/services/:service/queue/:key", "viewer", "key", getQueue],
  ["GET", "/services/:service/promises/:key", "viewer", "key", listPromises],
  ["GET", "/services/:service/promises/:key/:name", "viewer", "key", getPromise],
  [
    "POST",
    "/services/:service/promises/:key/:name/:verb",
    "operator",
    "key",
    completePromise,
    { parsesBody: true },
  ],
];

export const adminRoutes: Router<RouteDeclaration> = new Router();
for (const [methods, pattern, role, routing, handler, options] of ROUTES)
  adminRoutes.on(methods, pattern, { role, routing, handler, ...options });

/** The default retention limits of the audit log. */
const DEFAULT_AUDIT_LIMITS: AuditLimits = { keptMs: 365 * 86_400_000, entriesMax: 10_000 };

/** `onInternalError` receives every internal server error. */
export function createAdmin(
  engine: EngineAccess,
  settings: AdminSettings,
  onInternalError: (error: unknown) => void = console.error,
): HttpHandler {
  const rules: AccessRules = { hosts: settings.hosts, refuseCrossSite: true, origins: [] };
  const audit = new AuditLog(engine, settings.audit ?? DEFAULT_AUDIT_LIMITS);
  const deps: BulkDeps = {
    engine,
    audit,
    onInternalError,
    onAction: (action) => settings.onAction?.(action),
  };
  const scope: AdminScope = {
    settings,
    audit,
    bulk: new BulkActions(deps),
    rollBacks: new RollbackExecutor(deps, settings.closing),
    deployments: new DeploymentChanges(),
    onInternalError,
  };
  settings.hourly?.(() => audit.sweep((entryId) => scope.bulk.isRunning(entryId)));
  resumeRestarts(engine, onInternalError);
  servePartition({ ...scope, engine });
  const identify = adminAuthenticator(settings.token, settings.tokens ?? []);
  return (req, res) => {
    let form: ApiKind = "ours";
    let path: readonly string[] = [];
    let operator: Partial<Operator> = addressOf(req);
    const { method = "GET" } = req;
    const onRejected = (error: unknown): void => {
      if (isWriteRequest(method, path)) settings.onAction?.(rejectedAction(operator, method, path, error));
    };
    const reject = (error: unknown): void => {
      onRejected(error);
      // Do not report internal errors during shutdown, because a request that is still in flight may find the store closed.
      const report = settings.closing?.aborted === true ? () => {} : onInternalError;
      if (form === "ours") sendError(res, error, "admin", report);
      else sendRestateError(res, error, report);
    };
    try {
      if (isConsoleRequest(req)) {
        sendConsole(rules, req, res).catch(reject);
        return;
      }
      checkAccess(rules, req);
      const identity = identify(req.headers.authorization);
      if (identity === undefined) throw new HoldfastError("unauthorized");
      const known: Operator = { ...identity, ...operator, ...reasonOf(req) };
      operator = known;
      rejectSimplePost(req);
      const { segments, query } = readPath(req.url ?? "/");
      path = segments;
      if (versionedPath(segments) !== undefined) form = "restate";
      const found = findRoute(method, segments);
      const { params } = found;
      form = found.form;
      requireRole(identity, requiredRole(found.handler, query));
      const theirs = isWriteRequest(method, segments)
        ? auditedEngine(engine, audit, known, (entry) => settings.onAction?.(changeAction(entry)))
        : engine;
      const limit = { bytesMax: settings.bodyBytesMax, name: "admin.bodyBytesMax", budget: settings.budget };
      const withBody = (body: Uint8Array): void => {
        const who = { engine: theirs, operator: known, onRejected };
        respond(found.handler, { ...scope, ...who, req, res, params, query, body }).catch(reject);
      };
      readBody(req, limit, withBody, reject);
    } catch (error) {
      reject(error);
    }
  };
}

/** The API that a route belongs to: Holdfast's own, or Restate's. */
type ApiKind = "ours" | "restate";
type FoundRoute = RouteMatch<RouteDeclaration> & { readonly form: ApiKind };

/**
 * Finds the route for a path. If both APIs have the path, Holdfast's route wins. A versioned path always uses Restate's
 * routes.
 */
function findRoute(method: string, segments: readonly string[]): FoundRoute {
  const ours = adminRoutes.peek(method, segments);
  if (ours !== undefined) return { ...ours, form: "ours" };
  const versioned = versionedPath(segments);
  if (versioned !== undefined) {
    if (versioned.apiVersion === undefined) throw unknownVersion(segments[0]);
    return fromRestate(restateRoutes.find(method, versioned.segments), versioned.apiVersion);
  }
  const restates = restateRoutes.peek(method, segments);
  if (restates !== undefined) return fromRestate(restates);
  const allowed = [...adminRoutes.methodsOf(segments), ...restateRoutes.methodsOf(segments)];
  if (allowed.length > 0) throw noRouteError(method, segments, allowed);
  throw pathNotFound(segments, {
    hint:
      "This is the admin API. Send calls to the ingress (port 8080 by default). " +
      "See docs/reference/admin-api.md for the paths of the admin API.",
  });
}

function fromRestate(
  { handler: route, ...found }: RouteMatch<RouteDeclaration<RestateRoute>>,
  version?: ApiVersion,
): FoundRoute {
  return { ...found, form: "restate", handler: { ...route, handler: asAdminRoute(route.handler, version) } };
}

function unknownVersion(version: string | undefined): RestateRefusal {
  const known = API_VERSIONS.map((number) => `v${number}`).join(", ");
  return new RestateRefusal(400, `Unsupported admin API version ${version}; supported versions: ${known}`);
}

async function respond(
  { handler, routing, parsesBody }: RouteDeclaration,
  exchange: AdminExchange,
): Promise<void> {
  if (exchange.engine.partitions !== undefined && (await forwardToOwner(routing, exchange))) return;
  const needsInspection = exchange.engine.bodies.isLarge(exchange.body.length) && parsesBody !== true;
  const answered = await handler(needsInspection ? await withInspection(exchange) : exchange);
  // The route has written the response itself.
  if (answered === undefined) return;
  const { status = 200, body, headers = [] } = answered;
  sendJsonText(exchange.res, status, stringifyExactJson(body), ["cache-control", "no-store", ...headers]);
}

function addressOf({ socket, forwarded }: HttpRequest): Pick<Operator, "from"> {
  const from = forwarded === undefined ? socket.remoteAddress : forwarded.client;
  return from === undefined ? {} : { from };
}

/** Throws `request-invalid` for a reason that cannot be stored. */
function reasonOf({ headers }: HttpRequest): Pick<Operator, "reason"> {
  const input = headers[REASON_HEADER];
  if (input === undefined) return {};
  const reason = decodeUtf8(Buffer.from(String(input), "latin1"))?.trim();
  if (reason === undefined) throw invalidRequest(`the header ${REASON_HEADER} is not valid UTF-8`);
  if (reason.length > REASON_LENGTH_MAX)
    throw invalidRequest(`the header ${REASON_HEADER} is longer than ${REASON_LENGTH_MAX} characters`);
  return reason === "" ? {} : { reason };
}
