/**
 * Defines the role that each route requires, in both Holdfast's and Restate's API, with any version prefix. An unlisted
 * route defaults to the admin role. A test verifies that every route is listed.
 */

import { HoldfastError, roleCovers, type Identity, type Role } from "@holdfast/protocol";

/** These routes hide payloads from viewers. See `payloads.ts`, and `hidesPayloads` for queries. */
const VIEWER = [
  "GET /health",
  "GET /counts",
  "GET /search",
  "GET /metrics",
  "GET /version",
  "GET /whoami",
  "GET /cluster",
  "GET /limits",
  "GET /limits/rules",
  "GET /config",
  "GET /changes",
  "GET /audit",
  "POST /query",
  "GET /deployments",
  "GET /deployments/since",
  "GET /deployments/unserved",
  "GET /deployments/{id}",
  "GET /services",
  "GET /services/{service}",
  "GET /services/{service}/releases",
  "GET /services/{service}/openapi",
  "GET /services/{service}/handlers",
  "GET /services/{service}/handlers/{handler}",
  "GET /services/{service}/queue/{key}",
  "GET /services/{service}/state",
  "GET /services/{service}/state/{key}",
  "GET /lists",
  "GET /services/{service}/lists/{key}",
  "GET /streams",
  "GET /services/{service}/promises/{key}",
  "GET /services/{service}/promises/{key}/{name}",
  "GET /schedules",
  "GET /schedules/{name}",
  "GET /events",
  "GET /incidents",
  "GET /incidents/{id}",
  "GET /history",
  "GET /tags",
  "GET /objects",
  "GET /decisions",
  "GET /invocations",
  "GET /invocations/count",
  "GET /invocations/failures",
  "GET /invocations/bulk",
  "GET /invocations/bulk/{id}",
  "GET /invocations/{id}",
  "GET /invocations/{id}/tree",
  "GET /invocations/{id}/journal",
  "GET /cluster-health",
  "GET /openapi",
  "GET /subscriptions",
  "GET /subscriptions/{id}",
  "GET /kafka-clusters",
  "GET /kafka-clusters/{name}",
  "GET /webhook-queue",
] as const;

const OPERATOR = [
  "GET /invocations/{id}/journal/{index}",
  "GET /invocations/{id}/step-output",
  "POST /cluster/hand-over",
  "POST /incidents/{id}/acknowledge",
  "POST /incidents/{id}/unacknowledge",
  "POST /alerts/test",
  "PUT /limits/rules",
  "DELETE /limits/rules",
  "POST /limits/rules/pause",
  "POST /limits/rules/resume",
  "POST /limits/rules/bulk-delete",
  // A compatibility check needs the operator role, because it sends journals to an address that the caller chooses.
  "POST /check",
  "POST /check/triggers",
  "POST /journals",
  "PUT /tags",
  "DELETE /tags",
  "POST /services/{service}/roll-back",
  "POST /deployments",
  "POST /deployments/{id}/activate",
  "PATCH /deployments/{id}",
  "DELETE /deployments/{id}",
  "PUT /services/{service}/state/{key}",
  "PATCH /services/{service}/state/{key}",
  "DELETE /services/{service}/state/{key}",
  "DELETE /services/{service}/lists/{key}",
  "POST /streams/bulk-delete",
  "POST /services/{service}/state",
  "POST /services/{service}/handlers/{handler}/send",
  "POST /schedules",
  "PATCH /schedules/{name}",
  "DELETE /schedules/{name}",
  "POST /schedules/{name}/pause",
  "POST /schedules/{name}/resume",
  "POST /schedules/{name}/run",
  "POST /schedules/{name}/backfill",
  "DELETE /events",
  "POST /events/redeliver",
  "POST /awakeables/{id}/{verb}",
  "POST /services/{service}/promises/{key}/{name}/{verb}",
  "POST /internal/services/{service}/serdes/{direction}/{serde}",
  // An action's entry in the action table may require a higher role.
  "POST /invocations/bulk",
  "DELETE /invocations/bulk/{id}",
  "POST /invocations/{id}/{action}",
  "PATCH /invocations/{id}/{action}",
  "PATCH /invocations/{id}/cancel",
  "PATCH /invocations/{id}/kill",
  "PATCH /invocations/{id}/purge",
  "PATCH /invocations/{id}/purge-journal",
  "PATCH /invocations/{id}/pause",
  "PATCH /invocations/{id}/resume",
  "PATCH /invocations/{id}/restart-as-new",
  "DELETE /invocations/{id}",
  "POST /internal/invocations_batch_operations/{change}",
  "POST /subscriptions",
  "PATCH /subscriptions/{id}",
  "DELETE /subscriptions/{id}",
  "DELETE /webhook-queue",
  "POST /webhook-queue/retry",
  "POST /vqueues/{id}/pause",
  "POST /vqueues/{id}/resume",
] as const;

const ADMIN = [
  // A backup contains every payload, and the key that signs requests to handlers.
  "GET /backup",
  // This route sets retention periods, and whether a service is public.
  "PATCH /services/{service}",
  // This route takes `force` in the body, which the role check cannot see, so it always needs the admin role.
  "POST /deployments/bulk-delete",
  // A cluster determines where stored credentials are sent, and which certificate files the server reads.
  "POST /kafka-clusters",
  "PATCH /kafka-clusters/{name}",
  "DELETE /kafka-clusters/{name}",
] as const;

const ROLES_OF: ReadonlyMap<string, Role> = new Map<string, Role>([
  ...VIEWER.map((operation) => [operation, "viewer"] as const),
  ...OPERATOR.map((operation) => [operation, "operator"] as const),
  ...ADMIN.map((operation) => [operation, "admin"] as const),
]);

/** This route needs the admin role when `force` is set, because in-flight invocations can then lose their deployment. */
const NEEDS_ADMIN_BY_FORCE = "DELETE /deployments/{id}";

/**
 * Returns the role that a route requires, or undefined if the route is not listed. `operation` has the format of
 * `Router.operations`.
 */
export function decidedRole(operation: string): Role | undefined {
  // Ignore the version prefix, as in "POST /v3/query". The required role is the same in every version.
  return ROLES_OF.get(operation.replace(/ \/v\d+(?=\/)/, " "));
}

/** Returns the role that a request requires. `query` is the request's query string. */
export function roleFor(operation: string, query: string): Role {
  const isForced =
    operation === NEEDS_ADMIN_BY_FORCE &&
    new URLSearchParams(query).getAll("force").some((value) => value !== "false");
  return isForced ? "admin" : (decidedRole(operation) ?? "admin");
}

export function requireRole({ role }: Identity, needed: Role): void {
  if (!roleCovers(role, needed)) throw new HoldfastError("role-required", { needed, role });
}
