/** Serves this partition's part of the admin requests that involve several partitions. */

import {
  callPartition,
  type EngineAccess,
  type PartitionJob,
  PING,
  type Procedure,
  serveJob,
  serveJobs,
  serveProcedures,
  serveRemoteReads,
} from "../runtime/index.ts";
import { changeLogEntry } from "./operations/access/operator-action-log.ts";
import type { Operator } from "./operations/access/operator-auth.ts";
import { FIND_AUDIT_LINKS } from "./operations/audit/audit-links.ts";
import { auditedEngine } from "./operations/audit/audited-engine.ts";
import { FIND_BULK_MATCHES, RUN_BULK_STEPS } from "./operations/bulk/bulk-steps.ts";
import { READ_CALL_NODES, FIND_CANCELLED, READ_SENDS } from "./operations/bulk/call-graph.ts";
import { READ_TREE_NODES, CALLEE_SEARCH } from "./operations/call-tree/call-tree.ts";
import { READ_CALLEES, READ_TREE_ROWS } from "./operations/call-tree/callees.ts";
import { COMPATIBILITY_JOB } from "./operations/check/compatibility-check.ts";
import { EXPORT_JOURNALS_JOB } from "./operations/check/journal-export.ts";
import { READ_DEPLOYMENT_USAGE, localDeploymentUsage } from "./operations/deployments/deployment-usage.ts";
import { READ_COUNTS, READ_HEALTH, READ_METRICS } from "./operations/health/server-status.ts";
import { READ_BLOCKER } from "./operations/invocations/blocking-chain.ts";
import { LIST_NEXT_STARTS } from "./operations/invocations/delayed-invocations.ts";
import { GROUP_FAILURES } from "./operations/invocations/failure-groups.ts";
import { COUNT_GROUPS, COUNT_TAGS } from "./operations/invocations/invocation-counts.ts";
import { FIND_ID_MATCHES, USED_DEPLOYMENTS, EXPAND_ID } from "./operations/invocations/invocation-lookup.ts";
import { LIST_DECISIONS } from "./operations/invocations/pending-decisions.ts";
import { READ_STEP_OUTPUT } from "./operations/invocations/step-output.ts";
import { READ_RULE_USAGE } from "./operations/limits/limit-rule-usage.ts";
import { serveCalleeRestarts } from "./operations/restart/perform-restart.ts";
import {
  RELEASE_FAILURES_JOB,
  FAILURE_CALLERS_JOB,
  FAILURE_CALLEES_JOB,
} from "./operations/rollback/failed-since-release.ts";
import { ROLLBACK_ROUND_JOB, PREVIEW_ROLLBACK_JOB } from "./operations/rollback/rollback-executor.ts";
import { COUNT_UNSTARTED_JOB } from "./operations/rollback/rollback.ts";
import { FIND_OBJECTS } from "./operations/search/object-search.ts";
import { SEARCH_PARTITION } from "./operations/search/partition-search.ts";
import { MARKER_USAGE_JOB } from "./operations/versions/version-markers.ts";
import { CHANGE_INVOCATIONS } from "./restate/invocations.ts";
import { unservedJob } from "./routes/deployments/deployments.ts";
import { LIST_INVOCATIONS } from "./routes/invocations/invocations.ts";
import { READ_FINGERPRINTS } from "./routes/monitoring/change-feed.ts";
import { exportQueryRows, QUERY_ROWS } from "./routes/queries/query-route.ts";
import type { AdminScope } from "./routes/request-context.ts";
import { localMetrics, localHealth } from "./routes/server/server-info.ts";
import { SCAN_LISTS } from "./routes/state/lists.ts";
import { LIST_STATE_KEYS } from "./routes/state/state.ts";
import { DELETE_STREAMS, LIST_STREAMS } from "./routes/state/streams.ts";
import { FORGET_EVENTS } from "./routes/triggers/event-routes.ts";
import { queueListProcedure, queueChangeProcedure } from "./routes/triggers/webhook-queue-routes.ts";

const PROCEDURES: ReadonlyArray<Procedure<never, unknown>> = [
  PING,
  READ_FINGERPRINTS,
  READ_COUNTS,
  FIND_ID_MATCHES,
  USED_DEPLOYMENTS,
  EXPAND_ID,
  FIND_AUDIT_LINKS,
  LIST_INVOCATIONS,
  LIST_NEXT_STARTS,
  LIST_DECISIONS,
  COUNT_GROUPS,
  COUNT_TAGS,
  GROUP_FAILURES,
  SEARCH_PARTITION,
  FIND_OBJECTS,
  LIST_STATE_KEYS,
  SCAN_LISTS,
  LIST_STREAMS,
  READ_BLOCKER,
  READ_TREE_ROWS,
  READ_TREE_NODES,
  READ_CALLEES,
  CALLEE_SEARCH,
  FIND_BULK_MATCHES,
  RUN_BULK_STEPS,
  READ_CALL_NODES,
  FIND_CANCELLED,
  READ_SENDS,
  FORGET_EVENTS,
  READ_RULE_USAGE,
  READ_STEP_OUTPUT,
];

const JOBS: ReadonlyArray<PartitionJob<never, unknown>> = [
  COMPATIBILITY_JOB,
  EXPORT_JOURNALS_JOB,
  MARKER_USAGE_JOB,
  PREVIEW_ROLLBACK_JOB,
  ROLLBACK_ROUND_JOB,
  COUNT_UNSTARTED_JOB,
  RELEASE_FAILURES_JOB,
  FAILURE_CALLERS_JOB,
  FAILURE_CALLEES_JOB,
];

export function serveAdminProcedures(scope: AdminScope & { readonly engine: EngineAccess }): void {
  const { engine, audit, settings } = scope;
  const { partitions } = engine;
  if (partitions === undefined) return;
  serveProcedures(engine, PROCEDURES);
  serveProcedures(engine, [audit.listProcedure, queueListProcedure(scope), queueChangeProcedure(scope)]);
  serveJobs(engine, settings.closing, [...JOBS, unservedJob(settings)]);
  serveJob(engine, settings.closing, READ_DEPLOYMENT_USAGE, (withReleases) =>
    localDeploymentUsage(engine, settings.versions?.away(), withReleases),
  );
  serveRemoteReads(engine);
  serveCalleeRestarts(engine);
  partitions.serve(QUERY_ROWS, (request) =>
    request === undefined ? [] : exportQueryRows(engine, settings, request),
  );
  partitions.serve(READ_HEALTH, () => localHealth(scope));
  partitions.serve(READ_METRICS, () => localMetrics(scope));
  const audited = ({ operator }: { readonly operator: Operator }): EngineAccess =>
    auditedEngine(engine, audit, operator, (entry) => settings.onAction?.(changeLogEntry(entry)));
  partitions.serve(DELETE_STREAMS, (input) =>
    callPartition(audited(input), undefined, DELETE_STREAMS, input),
  );
  partitions.serve(CHANGE_INVOCATIONS, (input) =>
    callPartition(audited(input), undefined, CHANGE_INVOCATIONS, input),
  );
}
