/**
 * The HTTP API for operators. Each route is a function from a request to a response. This file connects the routes to the
 * server.
 */

import {
  HoldfastError,
  stringifyExactJson,
  type Role,
  AUDIT_REASON_HEADER,
  AUDIT_REASON_LENGTH_MAX,
} from "@holdfast/protocol";

import {
  type AccessRules,
  checkAccess,
  decodeUtf8,
  type HttpHandler,
  type HttpRequest,
  invalidRequest,
  noRouteError,
  pathNotFound,
  readBody,
  readPath,
  rejectCsrfPost,
  type RouteMatch,
  Router,
  sendError,
  sendJsonText,
} from "../base/index.ts";
import type { EngineAccess } from "../runtime/index.ts";
import { changeLogEntry, isWriteRequest, rejectedLogEntry } from "./operations/access/operator-action-log.ts";
import { adminAuthenticator, type Operator } from "./operations/access/operator-auth.ts";
import { AuditLog, type AuditLimits } from "./operations/audit/audit-log.ts";
import { auditedEngine } from "./operations/audit/audited-engine.ts";
import { BulkActions, type BulkDeps } from "./operations/bulk/bulk-actions.ts";
import { DeploymentChanges } from "./operations/deployments/deployment-changes.ts";
import { resumeRestarts } from "./operations/restart/sliced-restart.ts";
import { RollbackExecutor } from "./operations/rollback/rollback-executor.ts";
import { serveAdminProcedures } from "./partition-procedures.ts";
import { patchInvocationRoute } from "./restate/invocations.ts";
import { putRulesInEitherApi } from "./restate/limit-rules.ts";
import {
  asAdminRoute,
  API_VERSIONS,
  versionedPath,
  type ApiVersion,
  type RestateRoute,
} from "./restate/request-context.ts";
import { RestateRefusal, sendRestateError } from "./restate/restate-errors.ts";
import { restateRoutes } from "./restate/routes.ts";
import { getVersion, registerInEitherApi, updateInEitherApi } from "./restate/unversioned-routes.ts";
import type { AdminSettings } from "./routes/admin-settings.ts";
import * as rules from "./routes/configuration/limit-rules.ts";
import { deleteTag, listTags, putTags } from "./routes/configuration/tags.ts";
import {
  checkCompatibility,
  sendJournals,
  checkTriggers,
} from "./routes/deployments/compatibility-routes.ts";
import * as deployments from "./routes/deployments/deployments.ts";
import { listReleases, getService, listServices } from "./routes/deployments/services.ts";
import * as actions from "./routes/invocations/action-routes.ts";
import * as invocations from "./routes/invocations/invocations.ts";
import { sendToHandler } from "./routes/invocations/operator-sends.ts";
import { listAudit } from "./routes/monitoring/audit-route.ts";
import { getChangeFeed } from "./routes/monitoring/change-feed.ts";
import { getHistory } from "./routes/monitoring/history-route.ts";
import * as incidents from "./routes/monitoring/incidents-route.ts";
import { forwardToOwner } from "./routes/partition-routing.ts";
import { handleQuery } from "./routes/queries/query-route.ts";
import { search } from "./routes/queries/search-route.ts";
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
} from "./routes/request-context.ts";
import { getBackup } from "./routes/server/backup-route.ts";
import { getCluster, handOver } from "./routes/server/cluster-routes.ts";
import { isConsoleRequest, sendConsole } from "./routes/server/console-page.ts";
import * as server from "./routes/server/server-info.ts";
import { deleteList, getListItems, listLists } from "./routes/state/lists.ts";
import { getQueue, listObjects } from "./routes/state/objects.ts";
import { completePromise, getPromise, listPromises } from "./routes/state/promises.ts";
import { clearState, getState, listState, patchState, putState } from "./routes/state/state.ts";
import { deleteStreams, listStreams } from "./routes/state/streams.ts";
import { deleteEvents, listEvents, redeliverEvents } from "./routes/triggers/event-routes.ts";
import * as kafka from "./routes/triggers/kafka-routes.ts";
import { scheduleRoutes } from "./routes/triggers/schedule-routes.ts";
import * as webhookQueue from "./routes/triggers/webhook-queue-routes.ts";

/** Responses for paths with these prefixes may be streamed, which only Node's HTTP server supports. */
export const STREAMED_PATHS: readonly string[] = ["/backup", "/changes", "/journals", "/services/"];

type Row = readonly [methods: string, pattern: string, Role, PartitionRouting, AdminRoute, RouteOptions?];

const PARSES_BODY: RouteOptions = { parsesBody: true };
const purgeJournal = asAdminRoute(patchInvocationRoute("purge-journal"));
const restartAsNew = asAdminRoute(patchInvocationRoute("restart-as-new"));

/** If two routes match, the first one wins. */
const ROUTES: readonly Row[] = [
  ["GET", "/health", "viewer", "merged", server.getHealth],
  ["GET", "/counts", "viewer", "merged", server.getCounts],
  ["GET", "/search", "viewer", "merged", search],
  ["GET", "/metrics", "viewer", "merged", server.getMetrics],
  ["GET", "/incidents", "viewer", "merged", incidents.getIncidents],
  ["GET", "/incidents/:id", "viewer", "merged", incidents.getIncident],
  ["POST", "/incidents/:id/acknowledge", "operator", "merged", incidents.acknowledgeIncident],
  ["POST", "/incidents/:id/unacknowledge", "operator", "merged", incidents.unacknowledgeIncident],
  ["POST", "/alerts/test", "operator", "coordinator", incidents.testAlerts],
  ["GET", "/history", "viewer", "merged", getHistory],
  ["GET", "/version", "viewer", "coordinator", getVersion],
  ["GET", "/whoami", "viewer", "coordinator", server.getIdentity],
  ["GET", "/cluster", "viewer", "merged", getCluster],
  ["POST", "/cluster/hand-over", "operator", "merged", handOver],
  ["GET", "/limits", "viewer", "coordinator", server.getLimits],
  ["GET", "/limits/rules", "viewer", "coordinator", rules.listLimitRules],
  ["PUT", "/limits/rules", "operator", "coordinator", putRulesInEitherApi],
  ["DELETE", "/limits/rules", "operator", "coordinator", rules.deleteLimitRule],
  ["POST", "/limits/rules/pause", "operator", "coordinator", rules.pauseLimitRule],
  ["POST", "/limits/rules/resume", "operator", "coordinator", rules.resumeLimitRule],
  ["POST", "/query", "viewer", "coordinator", handleQuery],
  ...API_VERSIONS.map((version): Row => ["POST", `/v${version}/query`, "viewer", "coordinator", handleQuery]),
  ["GET", "/config", "viewer", "coordinator", server.getConfig],
  ["GET", "/audit", "viewer", "merged", listAudit],
  // A backup contains every payload, and the key that signs requests to handlers.
  ["GET", "/backup", "admin", "coordinator", getBackup],
  ["GET", "/changes", "viewer", "merged", getChangeFeed],
  ["GET", "/deployments", "viewer", "merged", deployments.listDeployments],
  ["POST", "/deployments", "operator", "merged", registerInEitherApi],
  ["GET", "/deployments/since", "viewer", "merged", deployments.listSinceNames],
  ["GET", "/deployments/unserved", "viewer", "merged", deployments.getUnserved],
  ["GET", "/deployments/:id", "viewer", "merged", deployments.getDeployment],
  ["PATCH", "/deployments/:id", "operator", "merged", updateInEitherApi],
  // With `force`, in-flight invocations can lose their deployment.
  [
    "DELETE",
    "/deployments/:id",
    "operator",
    "merged",
    deployments.removeDeployment,
    { roleIfForced: "admin" },
  ],
  // A compatibility check needs the operator role, because it sends journals to an address that the caller chooses.
  ["POST", "/check", "operator", "merged", checkCompatibility],
  ["POST", "/check/triggers", "operator", "coordinator", checkTriggers],
  ["POST", "/journals", "operator", "merged", sendJournals],
  ["GET", "/services", "viewer", "merged", listServices],
  ["GET", "/services/:service", "viewer", "merged", getService],
  ["GET", "/services/:service/releases", "viewer", "merged", listReleases],
  ["POST", "/deployments/:id/activate", "operator", "merged", deployments.activateDeployment],
  ["POST", "/services/:service/roll-back", "operator", "merged", deployments.rollBackService],
  // This route forwards the request itself.
  [
    "POST",
    "/services/:service/handlers/:handler/send",
    "operator",
    "coordinator",
    sendToHandler,
    PARSES_BODY,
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
  ["GET", "/decisions", "viewer", "merged", invocations.listDecisions],
  ["POST", "/awakeables/:id/:verb", "operator", "awakeable", invocations.settleAwakeable, PARSES_BODY],
  ["GET", "/invocations", "viewer", "merged", invocations.listInvocations],
  ["GET", "/invocations/count", "viewer", "merged", invocations.getInvocationCounts],
  ["GET", "/invocations/failures", "viewer", "merged", invocations.getFailures],
  ["GET", "/invocations/bulk", "viewer", "merged", actions.listBulk],
  // An action's entry in the action table may require a higher role.
  ["POST", "/invocations/bulk", "operator", "merged", actions.startBulk],
  ["GET", "/invocations/bulk/:id", "viewer", "merged", actions.getBulk],
  ["DELETE", "/invocations/bulk/:id", "operator", "merged", actions.stopBulk],
  ["GET", "/invocations/:id", "viewer", "invocation", invocations.getInvocation],
  ["GET", "/invocations/:id/tree", "viewer", "merged", invocations.getCallTree],
  ["GET", "/invocations/:id/step-output", "operator", "invocation", invocations.getStepOutput],
  ["GET", "/invocations/:id/journal", "viewer", "invocation", invocations.getJournal],
  ["GET", "/invocations/:id/journal/:index", "operator", "invocation", invocations.getPayload],
  ["PATCH", "/invocations/:id/purge-journal", "operator", "invocation", purgeJournal],
  ["PATCH", "/invocations/:id/restart-as-new", "operator", "invocation", restartAsNew],
  ["POST PATCH", "/invocations/:id/:action", "operator", "invocation", actions.actOnInvocation],
  ["GET", "/services/:service/state", "viewer", "merged", listState],
  ["GET", "/services/:service/state/:key", "viewer", "key", getState],
  ["PUT", "/services/:service/state/:key", "operator", "key", putState, PARSES_BODY],
  ["PATCH", "/services/:service/state/:key", "operator", "key", patchState, PARSES_BODY],
  ["DELETE", "/services/:service/state/:key", "operator", "key", clearState],
  ["GET", "/lists", "viewer", "merged", listLists],
  ["GET", "/services/:service/lists/:key", "viewer", "key", getListItems],
  ["DELETE", "/services/:service/lists/:key", "operator", "key", deleteList],
  ["GET", "/streams", "viewer", "merged", listStreams],
  ["POST", "/streams/bulk-delete", "operator", "merged", deleteStreams],
  ["GET", "/services/:service/queue/:key", "viewer", "key", getQueue],
  ["GET", "/services/:service/promises/:key", "viewer", "key", listPromises],
  ["GET", "/services/:service/promises/:key/:name", "viewer", "key", getPromise],
  ["POST", "/services/:service/promises/:key/:name/:verb", "operator", "key", completePromise, PARSES_BODY],
];

export const adminRoutes: Router<RouteDeclaration> = new Router();
for (const [methods, pattern, role, routing, handler, options] of ROUTES)
  adminRoutes.on(methods, pattern, { role, routing, handler, ...options });

/** The default retention limits of the audit log. */
const DEFAULT_AUDIT_LIMITS: AuditLimits = { keptMs: 365 * 86_400_000, entriesMax: 10_000 };

/** Resumes the work that an earlier process left, and serves the requests of other partitions. */
function startOperations(
  engine: EngineAccess,
  settings: AdminSettings,
  onInternalError: (error: unknown) => void,
): AdminScope {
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
  serveAdminProcedures({ ...scope, engine });
  return scope;
}

/** `onInternalError` receives every internal server error. */
export function createAdmin(
  engine: EngineAccess,
  settings: AdminSettings,
  onInternalError: (error: unknown) => void = console.error,
): HttpHandler {
  const access: AccessRules = { hosts: settings.hosts, refuseCrossSite: true, origins: [] };
  const scope = startOperations(engine, settings, onInternalError);
  const identify = adminAuthenticator(settings.token, settings.tokens ?? []);
  return (req, res) => {
    let api: ApiKind = "holdfast";
    let path: readonly string[] = [];
    let operator: Partial<Operator> = addressOf(req);
    const { method = "GET" } = req;
    const onRejected = (error: unknown): void => {
      if (isWriteRequest(method, path)) settings.onAction?.(rejectedLogEntry(operator, method, path, error));
    };
    const reject = (error: unknown): void => {
      onRejected(error);
      // Do not report internal errors during shutdown, because a request that is still in flight may find the store closed.
      const report = settings.closing?.aborted === true ? () => {} : onInternalError;
      if (api === "holdfast") sendError(res, error, "admin", report);
      else sendRestateError(res, error, report);
    };
    try {
      if (isConsoleRequest(req)) {
        sendConsole(access, req, res).catch(reject);
        return;
      }
      checkAccess(access, req);
      const identity = identify(req.headers.authorization);
      if (identity === undefined) throw new HoldfastError("unauthorized");
      const known: Operator = { ...identity, ...operator, ...reasonOf(req) };
      operator = known;
      rejectCsrfPost(req);
      const { segments, query } = readPath(req.url ?? "/");
      path = segments;
      if (versionedPath(segments) !== undefined) api = "restate";
      const found = findRoute(method, segments);
      const { params } = found;
      api = found.api;
      requireRole(identity, requiredRole(found.handler, query));
      const theirs = isWriteRequest(method, segments)
        ? auditedEngine(engine, scope.audit, known, (entry) => settings.onAction?.(changeLogEntry(entry)))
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
type ApiKind = "holdfast" | "restate";
type FoundRoute = RouteMatch<RouteDeclaration> & { readonly api: ApiKind };

/**
 * Finds the route for a path. If both APIs have the path, Holdfast's route wins. A versioned path always uses Restate's
 * routes.
 */
function findRoute(method: string, segments: readonly string[]): FoundRoute {
  const ours = adminRoutes.peek(method, segments);
  if (ours !== undefined) return { ...ours, api: "holdfast" };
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
  return { ...found, api: "restate", handler: { ...route, handler: asAdminRoute(route.handler, version) } };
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
  const response = await handler(needsInspection ? await withInspection(exchange) : exchange);
  // The route has written the response itself.
  if (response === undefined) return;
  const { status = 200, body, headers = [] } = response;
  sendJsonText(exchange.res, status, stringifyExactJson(body), ["cache-control", "no-store", ...headers]);
}

function addressOf({ socket, forwarded }: HttpRequest): Pick<Operator, "from"> {
  const from = forwarded === undefined ? socket.remoteAddress : forwarded.client;
  return from === undefined ? {} : { from };
}

/** Throws `request-invalid` for a reason that cannot be stored. */
function reasonOf({ headers }: HttpRequest): Pick<Operator, "reason"> {
  const input = headers[AUDIT_REASON_HEADER];
  if (input === undefined) return {};
  const reason = decodeUtf8(Buffer.from(String(input), "latin1"))?.trim();
  if (reason === undefined) throw invalidRequest(`the header ${AUDIT_REASON_HEADER} is not valid UTF-8`);
  if (reason.length > AUDIT_REASON_LENGTH_MAX)
    throw invalidRequest(
      `the header ${AUDIT_REASON_HEADER} is longer than ${AUDIT_REASON_LENGTH_MAX} characters`,
    );
  return reason === "" ? {} : { reason };
}
