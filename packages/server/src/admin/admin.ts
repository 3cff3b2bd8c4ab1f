/**
 * The HTTP API for operators. Each route is a function from a request to a response. This file connects the routes to the
 * server.
 */

import { HoldfastError, stringifyExactJson } from "@holdfast/protocol";

import type { EngineAccess } from "../engine/engine-access.ts";
import { checkAccess, refuseSimplePost, type AccessRules } from "../http/access.ts";
import type { HttpHandler } from "../http/exchange.ts";
import { readBody } from "../http/request-body.ts";
import { pathNotFound, readPath } from "../http/request-path.ts";
import { sendError, sendJsonText } from "../http/response.ts";
import { refusalOfPath, Router, type Found } from "../http/router.ts";
import { actOnInvocation, getBulk, listBulk, startBulk, stopBulk } from "./actions/action-routes.ts";
import { BulkActions, type BulkDeps } from "./actions/bulk-actions.ts";
import type { AdminSettings } from "./admin-settings.ts";
import { testAlerts } from "./alerts-route.ts";
import { AuditLog, type AuditLimits } from "./audit/audit-log.ts";
import { listAudit } from "./audit/audit-route.ts";
import { auditedEngine } from "./audit/audited-engine.ts";
import { getBackup } from "./backup-route.ts";
import { getCallTree } from "./call-tree/tree-route.ts";
import { getChanges } from "./changes.ts";
import { checkCode } from "./check/check-route.ts";
import { sendJournals } from "./check/journals-route.ts";
import { getCluster, handOver } from "./cluster-routes.ts";
import { asksForConsole, sendConsole } from "./console-page.ts";
import { DeploymentChanges } from "./deployments/deployment-changes.ts";
import {
  activateDeployment,
  getDeployment,
  listDeployments,
  removeDeployment,
} from "./deployments/deployments.ts";
import { listReleases } from "./deployments/releases.ts";
import { getService, listServices } from "./deployments/services.ts";
import { deleteEvents, listEvents, redeliverEvents } from "./events/event-routes.ts";
import { withInspection, type AdminExchange, type AdminRoute, type AdminScope } from "./exchange.ts";
import { getHistory } from "./history-route.ts";
import { acknowledgeIncident, getIncident, getIncidents, unacknowledgeIncident } from "./incidents-route.ts";
import { listDecisions, settleAwakeable } from "./invocations/decisions.ts";
import { getFailures } from "./invocations/failures.ts";
import { getInvocationCounts } from "./invocations/invocation-counts.ts";
import { getInvocation, getJournal, getPayload, listInvocations } from "./invocations/invocations.ts";
import { getStepOutput } from "./invocations/step-output.ts";
import * as kafka from "./kafka-routes.ts";
import { deleteLimitRule, listLimitRules, pauseLimitRule, resumeLimitRule } from "./limit-rules.ts";
import { deleteList, getListItems, listLists } from "./lists.ts";
import { getMetrics } from "./metrics-route.ts";
import { getQueue, listObjects } from "./objects.ts";
import { changeAction, mayChange, refusedAction } from "./operator-actions.ts";
import { sendToHandler } from "./operator-sends.ts";
import { addressOf, identifier, reasonOf, type Operator } from "./operators.ts";
import { servePartition } from "./partitions/procedures.ts";
import { forwardToOwner } from "./partitions/routing.ts";
import { completePromise, getPromise, listPromises } from "./promises.ts";
import { answerQuery } from "./query-route.ts";
import { resumeRestarts } from "./restart/sliced-restart.ts";
import { registerInEitherForm, updateInEitherForm } from "./restate/either-form.ts";
import { asAdminRoute, API_VERSIONS, versionedPath } from "./restate/exchange.ts";
import { patchesInvocation } from "./restate/invocations.ts";
import { putRulesInEitherForm } from "./restate/limit-rules.ts";
import { RestateRefusal, sendRefusal } from "./restate/refusal.ts";
import { restateRoutes } from "./restate/routes.ts";
import { requireRole, roleFor } from "./route-roles.ts";
import { scheduleRoutes } from "./schedules/schedule-routes.ts";
import { search } from "./search/search-route.ts";
import { getCounts } from "./server-counts.ts";
import { getConfig, getHealth, getIdentity, getLimits, getVersion } from "./server-info.ts";
import { clearState, getState, listState, patchState, putState } from "./state.ts";
import { deleteStreams, listStreams } from "./streams.ts";
import { deleteTag, listTags, putTags } from "./tags.ts";
import { checkTriggers } from "./triggers/triggers-route.ts";
import { rollBackService } from "./versions/roll-back.ts";
import { RollBacks } from "./versions/roll-backs.ts";
import { getUnserved, listSinceNames } from "./versions/routes.ts";
import * as webhookQueue from "./webhook-queue-routes.ts";

/** Responses for paths with these prefixes may be streamed, which only Node's HTTP server supports. */
export const STREAMED_PATHS: readonly string[] = ["/backup", "/changes", "/journals", "/services/"];

export const adminRoutes: Router<AdminRoute> = new Router<AdminRoute>()
  .on("GET", "/health", getHealth)
  .on("GET", "/counts", getCounts)
  .on("GET", "/search", search)
  .on("GET", "/metrics", getMetrics)
  .on("GET", "/incidents", getIncidents)
  .on("GET", "/incidents/:id", getIncident)
  .on("POST", "/incidents/:id/acknowledge", acknowledgeIncident)
  .on("POST", "/incidents/:id/unacknowledge", unacknowledgeIncident)
  .on("POST", "/alerts/test", testAlerts)
  .on("GET", "/history", getHistory)
  .on("GET", "/version", getVersion)
  .on("GET", "/whoami", getIdentity)
  .on("GET", "/cluster", getCluster)
  .on("POST", "/cluster/hand-over", handOver)
  .on("GET", "/limits", getLimits)
  .on("GET", "/limits/rules", listLimitRules)
  .on("PUT", "/limits/rules", putRulesInEitherForm)
  .on("DELETE", "/limits/rules", deleteLimitRule)
  .on("POST", "/limits/rules/pause", pauseLimitRule)
  .on("POST", "/limits/rules/resume", resumeLimitRule)
  .on("POST", "/query", answerQuery)
  .on("POST", "/v2/query", answerQuery)
  .on("POST", "/v3/query", answerQuery)
  .on("POST", "/v4/query", answerQuery)
  .on("POST", "/v5/query", answerQuery)
  .on("GET", "/config", getConfig)
  .on("GET", "/audit", listAudit)
  .on("GET", "/backup", getBackup)
  .on("GET", "/changes", getChanges)
  .on("GET", "/deployments", listDeployments)
  .on("POST", "/deployments", registerInEitherForm)
  .on("GET", "/deployments/since", listSinceNames)
  .on("GET", "/deployments/unserved", getUnserved)
  .on("GET", "/deployments/:id", getDeployment)
  .on("PATCH", "/deployments/:id", updateInEitherForm)
  .on("DELETE", "/deployments/:id", removeDeployment)
  .on("POST", "/check", checkCode)
  .on("POST", "/check/triggers", checkTriggers)
  .on("POST", "/journals", sendJournals)
  .on("GET", "/services", listServices)
  .on("GET", "/services/:service", getService)
  .on("GET", "/services/:service/releases", listReleases)
  .on("POST", "/deployments/:id/activate", activateDeployment)
  .on("POST", "/services/:service/roll-back", rollBackService)
  .on("POST", "/services/:service/handlers/:handler/send", sendToHandler)
  .on("GET", "/schedules", scheduleRoutes.list)
  .on("POST", "/schedules", scheduleRoutes.create)
  .on("GET", "/schedules/:name", scheduleRoutes.get)
  .on("PATCH", "/schedules/:name", scheduleRoutes.update)
  .on("DELETE", "/schedules/:name", scheduleRoutes.delete)
  .on("POST", "/schedules/:name/pause", scheduleRoutes.pause)
  .on("POST", "/schedules/:name/resume", scheduleRoutes.resume)
  .on("POST", "/schedules/:name/run", scheduleRoutes.run)
  .on("POST", "/schedules/:name/backfill", scheduleRoutes.backfill)
  .on("GET", "/events", listEvents)
  .on("DELETE", "/events", deleteEvents)
  .on("POST", "/events/redeliver", redeliverEvents)
  .on("GET", "/subscriptions", kafka.listSubscriptions)
  .on("POST", "/subscriptions", kafka.createSubscription)
  .on("GET", "/subscriptions/:id", kafka.getSubscription)
  .on("PATCH", "/subscriptions/:id", kafka.updateSubscription)
  .on("DELETE", "/subscriptions/:id", kafka.deleteSubscription)
  .on("GET", "/kafka-clusters", kafka.listKafkaClusters)
  .on("POST", "/kafka-clusters", kafka.createKafkaCluster)
  .on("GET", "/kafka-clusters/:name", kafka.getKafkaCluster)
  .on("PATCH", "/kafka-clusters/:name", kafka.updateKafkaCluster)
  .on("DELETE", "/kafka-clusters/:name", kafka.deleteKafkaCluster)
  .on("GET", "/webhook-queue", webhookQueue.listQueuedDeliveries)
  .on("DELETE", "/webhook-queue", webhookQueue.deleteQueuedDeliveries)
  .on("POST", "/webhook-queue/retry", webhookQueue.retryQueuedDeliveries)
  .on("GET", "/tags", listTags)
  .on("PUT", "/tags", putTags)
  .on("DELETE", "/tags", deleteTag)
  .on("GET", "/objects", listObjects)
  .on("GET", "/decisions", listDecisions)
  .on("POST", "/awakeables/:id/:verb", settleAwakeable)
  .on("GET", "/invocations", listInvocations)
  .on("GET", "/invocations/count", getInvocationCounts)
  .on("GET", "/invocations/failures", getFailures)
  .on("GET", "/invocations/bulk", listBulk)
  .on("POST", "/invocations/bulk", startBulk)
  .on("GET", "/invocations/bulk/:id", getBulk)
  .on("DELETE", "/invocations/bulk/:id", stopBulk)
  .on("GET", "/invocations/:id", getInvocation)
  .on("GET", "/invocations/:id/tree", getCallTree)
  .on("GET", "/invocations/:id/step-output", getStepOutput)
  .on("GET", "/invocations/:id/journal", getJournal)
  .on("GET", "/invocations/:id/journal/:index", getPayload)
  .on("PATCH", "/invocations/:id/purge-journal", asAdminRoute(patchesInvocation("purge-journal")))
  .on("PATCH", "/invocations/:id/restart-as-new", asAdminRoute(patchesInvocation("restart-as-new")))
  .on("POST PATCH", "/invocations/:id/:action", actOnInvocation)
  .on("GET", "/services/:service/state", listState)
  .on("GET", "/services/:service/state/:key", getState)
  .on("PUT", "/services/:service/state/:key", putState)
  .on("PATCH", "/services/:service/state/:key", patchState)
  .on("DELETE", "/services/:service/state/:key", clearState)
  .on("GET", "/lists", listLists)
  .on("GET", "/services/:service/lists/:key", getListItems)
  .on("DELETE", "/services/:service/lists/:key", deleteList)
  .on("GET", "/streams", listStreams)
  .on("POST", "/streams/bulk-delete", deleteStreams)
  .on("GET", "/services/:service/queue/:key", getQueue)
  .on("GET", "/services/:service/promises/:key", listPromises)
  .on("GET", "/services/:service/promises/:key/:name", getPromise)
  .on("POST", "/services/:service/promises/:key/:name/:verb", completePromise);

/** The routes that run their own body task, and therefore need no inspection. */
const PAYLOAD_ROUTES = new Set<AdminRoute>([
  sendToHandler,
  settleAwakeable,
  completePromise,
  putState,
  patchState,
]);

/** The default retention limits of the audit log. */
const KEPT: AuditLimits = { keptMs: 365 * 86_400_000, entriesMax: 10_000 };

/** `onDefect` receives every internal server error. */
export function createAdmin(
  engine: EngineAccess,
  settings: AdminSettings,
  onDefect: (error: unknown) => void = console.error,
): HttpHandler {
  const rules: AccessRules = { hosts: settings.hosts, refuseCrossSite: true, origins: [] };
  const audit = new AuditLog(engine, settings.audit ?? KEPT);
  const deps: BulkDeps = { engine, audit, onDefect, onAction: (action) => settings.onAction?.(action) };
  const scope: AdminScope = {
    settings,
    audit,
    bulk: new BulkActions(deps),
    rollBacks: new RollBacks(deps, settings.closing),
    deployments: new DeploymentChanges(),
    onDefect,
  };
  settings.hourly?.(() => audit.sweep((entryId) => scope.bulk.isRunning(entryId)));
  resumeRestarts(engine, onDefect);
  servePartition({ ...scope, engine });
  const identify = identifier(settings.token, settings.tokens ?? []);
  return (req, res) => {
    let form: Form = "ours";
    let path: readonly string[] = [];
    let operator: Partial<Operator> = addressOf(req);
    const { method = "GET" } = req;
    const onRefused = (error: unknown): void => {
      if (mayChange(method, path)) settings.onAction?.(refusedAction(operator, method, path, error));
    };
    const refuse = (error: unknown): void => {
      onRefused(error);
      // Do not report internal errors during shutdown, because a request that is still in flight may find the store closed.
      const report = settings.closing?.aborted === true ? () => {} : onDefect;
      if (form === "ours") sendError(res, error, "admin", report);
      else sendRefusal(res, error, report);
    };
    try {
      if (asksForConsole(req)) {
        sendConsole(rules, req, res).catch(refuse);
        return;
      }
      checkAccess(rules, req);
      const identity = identify(req.headers.authorization);
      if (identity === undefined) throw new HoldfastError("unauthorized");
      const known: Operator = { ...identity, ...operator, ...reasonOf(req) };
      operator = known;
      refuseSimplePost(req);
      const { segments, query } = readPath(req.url ?? "/");
      path = segments;
      if (versionedPath(segments) !== undefined) form = "restate";
      const found = findRoute(method, segments);
      const { params } = found;
      form = found.form;
      requireRole(identity, roleFor(found.operation, query));
      const theirs = mayChange(method, segments)
        ? auditedEngine(engine, audit, known, (entry) => settings.onAction?.(changeAction(entry)))
        : engine;
      const limit = { bytesMax: settings.bodyBytesMax, name: "admin.bodyBytesMax", budget: settings.budget };
      const withBody = (body: Uint8Array): void => {
        const who = { engine: theirs, operator: known, onRefused };
        answer(found, { ...scope, ...who, req, res, params, query, body }).catch(refuse);
      };
      readBody(req, limit, withBody, refuse);
    } catch (error) {
      refuse(error);
    }
  };
}

/** The API that a route belongs to: Holdfast's own, or Restate's. */
type Form = "ours" | "restate";
type FoundRoute = Found<AdminRoute> & { readonly form: Form };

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
    const found = restateRoutes.find(method, versioned.segments);
    return { ...found, form: "restate", handler: asAdminRoute(found.handler, versioned.apiVersion) };
  }
  const restates = restateRoutes.peek(method, segments);
  if (restates !== undefined)
    return { ...restates, form: "restate", handler: asAdminRoute(restates.handler) };
  const allowed = [...adminRoutes.methodsOf(segments), ...restateRoutes.methodsOf(segments)];
  if (allowed.length > 0) throw refusalOfPath(method, segments, allowed);
  throw pathNotFound(segments, {
    hint:
      "This is the admin API. Send calls to the ingress (port 8080 by default). " +
      "See docs/reference/admin-api.md for the paths of the admin API.",
  });
}

function unknownVersion(version: string | undefined): RestateRefusal {
  const known = API_VERSIONS.map((number) => `v${number}`).join(", ");
  return new RestateRefusal(400, `Unsupported admin API version ${version}; supported versions: ${known}`);
}

async function answer({ handler: route, operation }: FoundRoute, exchange: AdminExchange): Promise<void> {
  if (exchange.engine.partitions !== undefined && (await forwardToOwner(operation, exchange))) return;
  const needsInspection = exchange.engine.bodies.isLarge(exchange.body.length) && !PAYLOAD_ROUTES.has(route);
  const answered = await route(needsInspection ? await withInspection(exchange) : exchange);
  // The route has written the response itself.
  if (answered === undefined) return;
  const { status = 200, body, headers = [] } = answered;
  sendJsonText(exchange.res, status, stringifyExactJson(body), ["cache-control", "no-store", ...headers]);
}
