/**
 * Defines which partition serves each route of Holdfast's and Restate's admin API, if there are several. Partition 0 receives
 * every request. A test verifies that every route is listed.
 */

export type Routing =
  /** Forwarded to the owner of the invocation or awakeable in the parameter `id`. */
  | "invocation"
  | "awakeable"
  /** Forwarded to the owner of the object or workflow key in the path, or in the body. */
  | "key"
  | "key-in-body"
  /** Served by partition 0, which has all of the data. */
  | "coordinator"
  /** Served by partition 0, and the route itself involves the other partitions. */
  | "merged"
  /** Rejected, because partition 0 alone would give a wrong or partial response. */
  | "unavailable";

const ROUTINGS: Readonly<Record<string, Routing>> = {
  // The server
  "GET /health": "merged",
  "GET /metrics": "merged",
  "GET /counts": "merged",
  "GET /changes": "merged",
  "GET /search": "merged",
  "GET /audit": "merged",
  "GET /config": "coordinator",
  "GET /limits": "coordinator",
  "GET /version": "coordinator",
  "GET /whoami": "coordinator",
  "GET /openapi": "coordinator",

  // Invocations
  "GET /invocations": "merged",
  "GET /invocations/count": "merged",
  "GET /invocations/failures": "merged",
  "GET /decisions": "merged",
  "GET /invocations/bulk": "merged",
  "POST /invocations/bulk": "merged",
  "GET /invocations/bulk/{id}": "merged",
  "DELETE /invocations/bulk/{id}": "merged",
  "POST /internal/invocations_batch_operations/{change}": "merged",
  "GET /invocations/{id}/tree": "merged",
  "GET /invocations/{id}": "invocation",
  "GET /invocations/{id}/step-output": "invocation",
  "GET /invocations/{id}/journal": "invocation",
  "GET /invocations/{id}/journal/{index}": "invocation",
  "DELETE /invocations/{id}": "invocation",
  "POST /invocations/{id}/{action}": "invocation",
  "PATCH /invocations/{id}/{action}": "invocation",
  "PATCH /invocations/{id}/cancel": "invocation",
  "PATCH /invocations/{id}/kill": "invocation",
  "PATCH /invocations/{id}/purge": "invocation",
  "PATCH /invocations/{id}/purge-journal": "invocation",
  "PATCH /invocations/{id}/pause": "invocation",
  "PATCH /invocations/{id}/resume": "invocation",
  "PATCH /invocations/{id}/restart-as-new": "invocation",
  "POST /awakeables/{id}/{verb}": "awakeable",

  // Objects and workflows
  "GET /objects": "merged",
  "GET /services/{service}/state": "merged",
  "POST /services/{service}/state": "key-in-body",
  "GET /services/{service}/state/{key}": "key",
  "PUT /services/{service}/state/{key}": "key",
  "PATCH /services/{service}/state/{key}": "key",
  "DELETE /services/{service}/state/{key}": "key",
  "GET /services/{service}/queue/{key}": "key",
  "GET /services/{service}/promises/{key}": "key",
  "GET /services/{service}/promises/{key}/{name}": "key",
  "POST /services/{service}/promises/{key}/{name}/{verb}": "key",

  // Lists and streams
  "GET /lists": "merged",
  "GET /services/{service}/lists/{key}": "key",
  "DELETE /services/{service}/lists/{key}": "key",
  "GET /streams": "merged",
  "POST /streams/bulk-delete": "merged",

  // Operator sends. The route forwards the request itself.
  "POST /services/{service}/handlers/{handler}/send": "coordinator",

  // Tags and service definitions
  "GET /tags": "coordinator",
  "PUT /tags": "coordinator",
  "DELETE /tags": "coordinator",
  "PATCH /services/{service}": "coordinator",
  "GET /services/{service}/openapi": "coordinator",
  "GET /services/{service}/handlers": "coordinator",
  "GET /services/{service}/handlers/{handler}": "coordinator",
  "POST /internal/services/{service}/serdes/{direction}/{serde}": "coordinator",

  // Deployments and releases
  "POST /deployments": "merged",
  "POST /deployments/{id}/activate": "merged",
  "GET /deployments": "merged",
  "GET /deployments/since": "merged",
  "GET /deployments/unserved": "merged",
  "GET /deployments/{id}": "merged",
  "PATCH /deployments/{id}": "merged",
  "DELETE /deployments/{id}": "merged",
  "POST /deployments/bulk-delete": "merged",
  "GET /services": "merged",
  "GET /services/{service}": "merged",
  "GET /services/{service}/releases": "merged",
  "POST /services/{service}/roll-back": "merged",
  "POST /check": "merged",
  "POST /check/triggers": "coordinator",
  "POST /journals": "merged",

  // Incidents and history
  "GET /incidents": "merged",
  "GET /incidents/{id}": "merged",
  "POST /incidents/{id}/acknowledge": "merged",
  "POST /incidents/{id}/unacknowledge": "merged",
  "POST /alerts/test": "coordinator",
  "GET /history": "merged",

  // Limit rules
  "GET /limits/rules": "coordinator",
  "PUT /limits/rules": "coordinator",
  "DELETE /limits/rules": "coordinator",
  "POST /limits/rules/pause": "coordinator",
  "POST /limits/rules/resume": "coordinator",
  "POST /limits/rules/bulk-delete": "coordinator",

  // SQL
  "POST /query": "coordinator",

  // Backups
  "GET /backup": "coordinator",

  // The cluster
  "GET /cluster": "merged",
  "POST /cluster/hand-over": "merged",
  "GET /cluster-health": "coordinator",

  // Schedules
  "GET /schedules": "coordinator",
  "POST /schedules": "coordinator",
  "GET /schedules/{name}": "coordinator",
  "PATCH /schedules/{name}": "coordinator",
  "DELETE /schedules/{name}": "coordinator",
  "POST /schedules/{name}/pause": "coordinator",
  "POST /schedules/{name}/resume": "coordinator",
  "POST /schedules/{name}/run": "coordinator",
  "POST /schedules/{name}/backfill": "coordinator",

  // Events
  "GET /events": "coordinator",
  "DELETE /events": "coordinator",
  "POST /events/redeliver": "coordinator",

  // Kafka
  "GET /subscriptions": "coordinator",
  "POST /subscriptions": "coordinator",
  "GET /subscriptions/{id}": "coordinator",
  "PATCH /subscriptions/{id}": "coordinator",
  "DELETE /subscriptions/{id}": "coordinator",
  "GET /kafka-clusters": "coordinator",
  "POST /kafka-clusters": "coordinator",
  "GET /kafka-clusters/{name}": "coordinator",
  "PATCH /kafka-clusters/{name}": "coordinator",
  "DELETE /kafka-clusters/{name}": "coordinator",

  // The webhook queue
  "GET /webhook-queue": "merged",
  "DELETE /webhook-queue": "merged",
  "POST /webhook-queue/retry": "merged",

  // Routes that reject every request
  "POST /vqueues/{id}/pause": "coordinator",
  "POST /vqueues/{id}/resume": "coordinator",
};

/** Returns undefined if the route is not listed. `operation` has the format of `Router.operations`. */
export function routingOf(operation: string): Routing | undefined {
  return ROUTINGS[operation.replace(/ \/v\d+(?=\/)/, " ")];
}
