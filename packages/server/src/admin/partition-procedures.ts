/** Serves this partition's part of the admin requests that involve several partitions. */

import {
  callPartition,
  type EngineAccess,
  type PartitionJob,
  PING_RPC,
  type Rpc,
  serveRemoteJob,
  serveRemoteJobs,
  serveRpcs,
  serveRemoteReads,
} from "../runtime/index.ts";
import { auditToLogEntry } from "./operations/access/operator-action-log.ts";
import type { OperatorInfo } from "./operations/access/operator-auth.ts";
import { auditedEngine } from "./operations/audit/audited-engine.ts";
import { FIND_AUDIT_LINKS_RPC } from "./operations/audit/invocation-audit-links.ts";
import { serveActivation } from "./operations/backup/activation.ts";
import { FIND_BULK_MATCHES_RPC, RUN_BULK_SLICE_RPC } from "./operations/bulk/bulk-slice.ts";
import { CALL_GRAPH_RPC, FIND_RESTART_EXCLUSION_RPC, READ_SENDS_RPC } from "./operations/bulk/call-graph.ts";
import { READ_CALL_TREE_NODES_RPC, SEARCH_CALLEES_RPC } from "./operations/call-tree/call-tree.ts";
import { READ_CALLEES_RPC, READ_CALL_TREE_ROWS_RPC } from "./operations/call-tree/callees.ts";
import { COMPATIBILITY_JOB } from "./operations/check/compatibility-check.ts";
import { EXPORT_JOURNALS_JOB } from "./operations/check/journal-export.ts";
import { IGNORES_CANCEL_EVENT_RPC } from "./operations/declarations/cancel-on-changes.ts";
import {
  DEPLOYMENT_USAGE_PARTITION_JOB,
  localDeploymentUsage,
} from "./operations/deployments/deployment-usage.ts";
import { CALL_COUNTS_RPC, HEALTH_RPC, METRICS_RPC } from "./operations/health/server-status.ts";
import { EXPECTED_FAILURES_RPC } from "./operations/incidents/expected-failures.ts";
import { READ_BLOCKER_RPC } from "./operations/invocations/blocking-chain.ts";
import { DELAYED_CALLS_RPC } from "./operations/invocations/delayed-invocations.ts";
import { GROUP_FAILURES_RPC } from "./operations/invocations/failure-groups.ts";
import { COUNT_GROUPS_RPC, COUNT_BY_TAG_RPC } from "./operations/invocations/invocation-counts.ts";
import {
  FIND_ID_PREFIX_MATCHES_RPC,
  USED_DEPLOYMENTS_RPC,
  EXPAND_ID_RPC,
} from "./operations/invocations/invocation-lookup.ts";
import { LIST_DECISIONS_RPC } from "./operations/invocations/pending-decisions.ts";
import { STEP_OUTPUT_RPC } from "./operations/invocations/step-output.ts";
import { READ_LIMIT_RULE_USAGE_RPC } from "./operations/limits/limit-rule-usage.ts";
import { FIND_LATER_CALLS_RPC, READ_LINEAGE_RPC } from "./operations/repair/later-calls.ts";
import { FIND_REPAIR_CASES_RPC, READ_REPAIR_CASES_RPC } from "./operations/repair/repair-cases.ts";
import { PREVIEW_REPAIR_RESTARTS_RPC } from "./operations/repair/repair-plan.ts";
import { RUN_REPAIR_SLICE_RPC } from "./operations/repair/repair-slice.ts";
import { READ_REPEATED_CALLEES_RPC } from "./operations/repair/repeated-calls.ts";
import { serveCalleeRestarts } from "./operations/restart/perform-restart.ts";
import {
  RELEASE_FAILURES_JOB,
  FIND_FAILED_CALLERS_JOB,
  FIND_FAILED_CALLEES_JOB,
} from "./operations/rollback/failed-since-release.ts";
import { ROLLBACK_ROUND_JOB, PREVIEW_ROLLBACK_JOB } from "./operations/rollback/rollback-executor.ts";
import { COUNT_UNSTARTED_JOB } from "./operations/rollback/rollback.ts";
import { FIND_OBJECTS_RPC } from "./operations/search/object-search.ts";
import { SEARCH_PARTITION_RPC } from "./operations/search/partition-search.ts";
import { VERSION_MARKER_USAGE_JOB } from "./operations/versions/version-markers.ts";
import { RESTATE_BULK_ACTION_RPC } from "./restate/invocations.ts";
import { unservedCallsJob } from "./routes/deployments/deployments.ts";
import { LIST_CALLS_RPC } from "./routes/invocations/invocations.ts";
import { READ_STATE_FINGERPRINTS_RPC } from "./routes/monitoring/change-feed.ts";
import { exportPartitionQueryRows, SQL_QUERY_ROWS_RPC } from "./routes/queries/sql-query-route.ts";
import type { AdminDeps } from "./routes/request-context.ts";
import { partitionMetrics, localPartitionHealth } from "./routes/server/server-info.ts";
import { SCAN_LISTS_RPC } from "./routes/state/lists.ts";
import { LIST_STATE_KEYS_RPC } from "./routes/state/object-state.ts";
import { STREAM_ENTRIES_RPC } from "./routes/state/stream-entries.ts";
import { DELETE_STREAMS_RPC, LIST_STREAMS_RPC } from "./routes/state/streams.ts";
import { PURGE_EXPIRED_EVENTS_RPC } from "./routes/triggers/event-routes.ts";
import { listWebhookQueueRpc, changeWebhookQueueRpc } from "./routes/triggers/webhook-queue-routes.ts";

const PROCEDURES: ReadonlyArray<Rpc<never, unknown>> = [
  PING_RPC,
  READ_STATE_FINGERPRINTS_RPC,
  CALL_COUNTS_RPC,
  FIND_ID_PREFIX_MATCHES_RPC,
  USED_DEPLOYMENTS_RPC,
  EXPAND_ID_RPC,
  FIND_AUDIT_LINKS_RPC,
  LIST_CALLS_RPC,
  DELAYED_CALLS_RPC,
  LIST_DECISIONS_RPC,
  COUNT_GROUPS_RPC,
  IGNORES_CANCEL_EVENT_RPC,
  COUNT_BY_TAG_RPC,
  GROUP_FAILURES_RPC,
  EXPECTED_FAILURES_RPC,
  SEARCH_PARTITION_RPC,
  FIND_OBJECTS_RPC,
  LIST_STATE_KEYS_RPC,
  SCAN_LISTS_RPC,
  LIST_STREAMS_RPC,
  STREAM_ENTRIES_RPC,
  READ_BLOCKER_RPC,
  READ_CALL_TREE_ROWS_RPC,
  READ_CALL_TREE_NODES_RPC,
  READ_CALLEES_RPC,
  SEARCH_CALLEES_RPC,
  FIND_BULK_MATCHES_RPC,
  RUN_BULK_SLICE_RPC,
  CALL_GRAPH_RPC,
  FIND_RESTART_EXCLUSION_RPC,
  READ_SENDS_RPC,
  FIND_REPAIR_CASES_RPC,
  READ_REPAIR_CASES_RPC,
  PREVIEW_REPAIR_RESTARTS_RPC,
  READ_REPEATED_CALLEES_RPC,
  FIND_LATER_CALLS_RPC,
  READ_LINEAGE_RPC,
  RUN_REPAIR_SLICE_RPC,
  PURGE_EXPIRED_EVENTS_RPC,
  READ_LIMIT_RULE_USAGE_RPC,
  STEP_OUTPUT_RPC,
];

const JOBS: ReadonlyArray<PartitionJob<never, unknown>> = [
  COMPATIBILITY_JOB,
  EXPORT_JOURNALS_JOB,
  VERSION_MARKER_USAGE_JOB,
  PREVIEW_ROLLBACK_JOB,
  ROLLBACK_ROUND_JOB,
  COUNT_UNSTARTED_JOB,
  RELEASE_FAILURES_JOB,
  FIND_FAILED_CALLERS_JOB,
  FIND_FAILED_CALLEES_JOB,
];

export function serveAdminProcedures(scope: AdminDeps & { readonly engine: EngineAccess }): void {
  const { engine, audit, settings } = scope;
  const { partitions } = engine;
  if (partitions === undefined) return;
  serveRpcs(engine, PROCEDURES);
  serveRpcs(engine, [audit.listProcedure, listWebhookQueueRpc(scope), changeWebhookQueueRpc(scope)]);
  serveRemoteJobs(engine, settings.closing, [...JOBS, unservedCallsJob(settings)]);
  serveRemoteJob(engine, settings.closing, DEPLOYMENT_USAGE_PARTITION_JOB, (details) =>
    localDeploymentUsage(engine, settings.versions?.away(), details),
  );
  serveRemoteReads(engine);
  serveCalleeRestarts(engine);
  serveActivation(engine, settings.closing);
  partitions.serve(SQL_QUERY_ROWS_RPC, (request) =>
    request === undefined ? [] : exportPartitionQueryRows(engine, settings, request),
  );
  partitions.serve(HEALTH_RPC, () => localPartitionHealth(scope));
  partitions.serve(METRICS_RPC, () => partitionMetrics(scope));
  const audited = ({ operator }: { readonly operator: OperatorInfo }): EngineAccess =>
    auditedEngine(engine, audit, operator, (entry) => settings.onAction?.(auditToLogEntry(entry)));
  partitions.serve(DELETE_STREAMS_RPC, (input) =>
    callPartition(audited(input), undefined, DELETE_STREAMS_RPC, input),
  );
  partitions.serve(RESTATE_BULK_ACTION_RPC, (input) =>
    callPartition(audited(input), undefined, RESTATE_BULK_ACTION_RPC, input),
  );
}
