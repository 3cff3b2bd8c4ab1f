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
import { registerInEitherApi, updateInEitherApi } from "./restate/deployments.ts";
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
import { restateRoutes, getVersion } from "./restate/routes.ts";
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
import { sendToHandler } from "./routes/invocations/action-routes.ts";
import * as invocations from "./routes/invocations/invocations.ts";
import { getChangeFeed } from "./routes/monitoring/change-feed.ts";
import { listAudit, getHistory } from "./routes/monitoring/history-route.ts";
import * as incidents from "./routes/monitoring/incidents-route.ts";
import { forwardToOwner } from "./routes/partition-routing.ts";
import { handleQuery, search } from "./routes/queries/query-route.ts";
import {
  withInspection,
  type AdminExchange,
  type AdminRoute,
  type AdminScope,
  requireRole,
  requiredRole,
  type RouteOptions,
  type RouteDeclaration,
  routingOf,
} from "./routes/request-context.ts";
import { getBackup } from "./routes/server/backup-route.ts";
import { isConsoleRequest, sendConsole } from "./routes/server/console-page.ts";
import * as server from "./routes/server/server-info.ts";
import { getCluster, handOver } from "./routes/server/server-info.ts";
import { deleteList, getListItems, listLists } from "./routes/state/lists.ts";
import { completePromise, getPromise, listPromises } from "./routes/state/promises.ts";
import {
  getQueue,
  listObjects,
  clearState,
  getState,
  listState,
  patchState,
  putState,
} from "./routes/state/state.ts";
import { deleteStreams, listStreams } from "./routes/state/streams.ts";
import { deleteEvents, listEvents, redeliverEvents } from "./routes/triggers/event-routes.ts";
import * as kafka from "./routes/triggers/kafka-routes.ts";
import { scheduleRoutes } from "./routes/triggers/schedule-routes.ts";
import * as webhookQueue from "./routes/triggers/webhook-queue-routes.ts";

/** Responses for paths with these prefixes may be streamed, which only Node's HTTP server supports. */
export const STREAMED_PATHS: readonly string[] = ["/backup", "/changes", "/journals", "/services/"];

type Row = readonly [methods: string, pattern: string, Role, AdminRoute, RouteOptions?];

const PARSES_BODY: RouteOptions = { parsesBody: true };
const purgeJournal = asAdminRoute(patchInvocationRoute("purge-journal"));
const restartAsNew = asAdminRoute(patchInvocationRoute("restart-as-new"));

/** If two routes match, the first one wins. */
const ROUTES: readonly Row[] = [
  ["GET", "/health", "viewer", server.getHealth],
  ["GET", "/counts", "viewer", server.getCounts],
  ["GET", "/search", "viewer", search],
  ["GET", "/metrics", "viewer", server.getMetrics],
  ["GET", "/incidents", "viewer", incidents.getIncidents],
  ["GET", "/incidents/:id", "viewer", incidents.getIncident],
  ["POST", "/incidents/:id/acknowledge", "operator", incidents.acknowledgeIncident],
  ["POST", "/incidents/:id/unacknowledge", "operator", incidents.unacknowledgeIncident],
  ["POST", "/alerts/test", "operator", incidents.testAlerts],
  ["GET", "/history", "viewer", getHistory],
  ["GET", "/version", "viewer", getVersion],
  ["GET", "/whoami", "viewer", server.getIdentity],
  ["GET", "/cluster", "viewer", getCluster],
  ["POST", "/cluster/hand-over", "operator", handOver],
  ["GET", "/limits", "viewer", server.getLimits],
  ["GET", "/limits/rules", "viewer", rules.listLimitRules],
  ["PUT", "/limits/rules", "operator", putRulesInEitherApi],
  ["DELETE", "/limits/rules", "operator", rules.deleteLimitRule],
  ["POST", "/limits/rules/pause", "operator", rules.pauseLimitRule],
  ["POST", "/limits/rules/resume", "operator", rules.resumeLimitRule],
  ["POST", "/query", "viewer", handleQuery],
  ...API_VERSIONS.map((version): Row => ["POST", `/v${version}/query`, "viewer", handleQuery]),
  ["GET", "/config", "viewer", server.getConfig],
  ["GET", "/audit", "viewer", listAudit],
  // A backup contains every payload, and the key that signs requests to handlers.
  ["GET", "/backup", "admin", getBackup],
  ["GET", "/changes", "viewer", getChangeFeed],
  ["GET", "/deployments", "viewer", deployments.listDeployments],
  ["POST", "/deployments", "operator", registerInEitherApi],
  ["GET", "/deployments/since", "viewer", deployments.listSinceNames],
  ["GET", "/deployments/unserved", "viewer", deployments.getUnserved],
  ["GET", "/deployments/:id", "viewer", deployments.getDeployment],
  ["PATCH", "/deployments/:id", "operator", updateInEitherApi],
  // With `force`, in-flight invocations can lose their deployment.
  ["DELETE", "/deployments/:id", "operator", deployments.removeDeployment, { roleIfForced: "admin" }],
  // A compatibility check needs the operator role, because it sends journals to an address that the caller chooses.
  ["POST", "/check", "operator", checkCompatibility],
  ["POST", "/check/triggers", "operator", checkTriggers],
  ["POST", "/journals", "operator", sendJournals],
  ["GET", "/services", "viewer", listServices],
  ["GET", "/services/:service", "viewer", getService],
  ["GET", "/services/:service/releases", "viewer", listReleases],
  ["POST", "/deployments/:id/activate", "operator", deployments.activateDeployment],
  ["POST", "/services/:service/roll-back", "operator", deployments.rollBackService],
  // This route forwards the request itself.
  ["POST", "/services/:service/handlers/:handler/send", "operator", sendToHandler, PARSES_BODY],
  ["GET", "/schedules", "viewer", scheduleRoutes.list],
  ["POST", "/schedules", "operator", scheduleRoutes.create],
  ["GET", "/schedules/:name", "viewer", scheduleRoutes.get],
  ["PATCH", "/schedules/:name", "operator", scheduleRoutes.update],
  ["DELETE", "/schedules/:name", "operator", scheduleRoutes.delete],
  ["POST", "/schedules/:name/pause", "operator", scheduleRoutes.pause],
  ["POST", "/schedules/:name/resume", "operator", scheduleRoutes.resume],
  ["POST", "/schedules/:name/run", "operator", scheduleRoutes.run],
  ["POST", "/schedules/:name/backfill", "operator", scheduleRoutes.backfill],
  ["GET", "/events", "viewer", listEvents],
  ["DELETE", "/events", "operator", deleteEvents],
  ["POST", "/events/redeliver", "operator", redeliverEvents],
  ["GET", "/subscriptions", "viewer", kafka.listSubscriptions],
  ["POST", "/subscriptions", "operator", kafka.createSubscription],
  ["GET", "/subscriptions/:id", "viewer", kafka.getSubscription],
  ["PATCH", "/subscriptions/:id", "operator", kafka.updateSubscription],
  ["DELETE", "/subscriptions/:id", "operator", kafka.deleteSubscription],
  ["GET", "/kafka-clusters", "viewer", kafka.listKafkaClusters],
  // A cluster determines where stored credentials are sent, and which certificate files the server reads.
  ["POST", "/kafka-clusters", "admin", kafka.createKafkaCluster],
  ["GET", "/kafka-clusters/:name", "viewer", kafka.getKafkaCluster],
  ["PATCH", "/kafka-clusters/:name", "admin", kafka.updateKafkaCluster],
  ["DELETE", "/kafka-clusters/:name", "admin", kafka.deleteKafkaCluster],
  ["GET", "/webhook-queue", "viewer", webhookQueue.listQueuedDeliveries],
  ["DELETE", "/webhook-queue", "operator", webhookQueue.deleteQueuedDeliveries],
  ["POST", "/webhook-queue/retry", "operator", webhookQueue.retryQueuedDeliveries],
  ["GET", "/tags", "viewer", listTags],
  ["PUT", "/tags", "operator", putTags],
  ["DELETE", "/tags", "operator", deleteTag],
  ["GET", "/objects", "viewer", listObjects],
  ["GET", "/decisions", "viewer", invocations.listDecisions],
  ["POST", "/awakeables/:id/:verb", "operator", invocations.settleAwakeable, PARSES_BODY],
  ["GET", "/invocations", "viewer", invocations.listInvocations],
  ["GET", "/invocations/count", "viewer", invocations.getInvocationCounts],
  ["GET", "/invocations/failures", "viewer", invocations.getFailures],
  ["GET", "/invocations/bulk", "viewer", actions.listBulk],
  // An action's entry in the action table may require a higher role.
  ["POST", "/invocations/bulk", "operator", actions.startBulk],
  ["GET", "/invocations/bulk/:id", "viewer", actions.getBulk],
  ["DELETE", "/invocations/bulk/:id", "operator", actions.stopBulk],
  ["GET", "/invocations/:id", "viewer", invocations.getInvocation],
  ["GET", "/invocations/:id/tree", "viewer", invocations.getCallTree, { routing: "coordinator" }],
  ["GET", "/invocations/:id/step-output", "operator", invocations.getStepOutput],
  ["GET", "/invocations/:id/journal", "viewer", invocations.getJournal],
  ["GET", "/invocations/:id/journal/:index", "operator", invocations.getPayload],
  ["PATCH", "/invocations/:id/purge-journal", "operator", purgeJournal],
  ["PATCH", "/invocations/:id/restart-as-new", "operator", restartAsNew],
  ["POST PATCH", "/invocations/:id/:action", "operator", actions.actOnInvocation],
  ["GET", "/services/:service/state", "viewer", listState],
  ["GET", "/services/:service/state/:key", "viewer", getState],
  ["PUT", "/services/:service/state/:key", "operator", putState, PARSES_BODY],
  ["PATCH", "/services/:service/state/:key", "operator", patchState, PARSES_BODY],
  ["DELETE", "/services/:service/state/:key", "operator", clearState],
  ["GET", "/lists", "viewer", listLists],
  ["GET", "/services/:service/lists/:key", "viewer", getListItems],
  ["DELETE", "/services/:service/lists/:key", "operator", deleteList],
  ["GET", "/streams", "viewer", listStreams],
  ["POST", "/streams/bulk-delete", "operator", deleteStreams],
  ["GET", "/services/:service/queue/:key", "viewer", getQueue],
  ["GET", "/services/:service/promises/:key", "viewer", listPromises],
  ["GET", "/services/:service/promises/:key/:name", "viewer", getPromise],
  ["POST", "/services/:service/promises/:key/:name/:verb", "operator", completePromise, PARSES_BODY],
];

export const adminRoutes: Router<RouteDeclaration> = new Router();
for (const [methods, pattern, role, handler, options] of ROUTES)
  adminRoutes.on(methods, pattern, { role, routing: routingOf(pattern), handler, ...options });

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
      const requestEngine = isWriteRequest(method, segments)
        ? auditedEngine(engine, scope.audit, known, (entry) => settings.onAction?.(changeLogEntry(entry)))
        : engine;
      const limit = { bytesMax: settings.bodyBytesMax, name: "admin.bodyBytesMax", budget: settings.budget };
      const withBody = (body: Uint8Array): void => {
        const who = { engine: requestEngine, operator: known, onRejected };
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
  const own = adminRoutes.peek(method, segments);
  if (own !== undefined) return { ...own, api: "holdfast" };
  const versioned = versionedPath(segments);
  if (versioned !== undefined) {
    if (versioned.apiVersion === undefined) {
      const known = API_VERSIONS.map((number) => `v${number}`).join(", ");
      throw new RestateRefusal(
        400,
        `Unsupported admin API version ${segments[0]}; supported versions: ${known}`,
      );
    }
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
