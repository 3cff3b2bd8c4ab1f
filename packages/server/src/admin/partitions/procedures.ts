/** Serves this partition's part of the admin requests that involve several partitions. */

import type { EngineAccess, Procedure } from "../../engine/engine-access.ts";
import { PING, serveProcedures, callPartition } from "../../engine/partition-calls.ts";
import { type PartitionJob, serveJobs, serveJob } from "../../engine/partition-jobs.ts";
import { serveRemoteReads } from "../../engine/remote-invocations.ts";
import { FIND_BULK_MATCHES, RUN_BULK_STEPS } from "../actions/bulk-steps.ts";
import { READ_CALL_NODES, FIND_CANCELLED, READ_SENDS } from "../actions/call-graph.ts";
import { FIND_AUDIT_LINKS } from "../audit/audit-links.ts";
import { auditedEngine } from "../audit/audited-engine.ts";
import { READ_TREE_NODES } from "../call-tree/call-tree.ts";
import { CALLEE_SEARCH } from "../call-tree/callee-ranker.ts";
import { READ_CALLEES } from "../call-tree/callees.ts";
import { READ_TREE_ROWS } from "../call-tree/tree-rows.ts";
import { READ_FINGERPRINTS } from "../changes.ts";
import { COMPATIBILITY_JOB } from "../check/check.ts";
import { EXPORT_JOURNALS_JOB } from "../check/journal-export.ts";
import { READ_DEPLOYMENT_USAGE, localDeploymentUsage } from "../deployments/deployment-use.ts";
import { FORGET_EVENTS } from "../events/event-routes.ts";
import type { AdminScope } from "../exchange.ts";
import { READ_BLOCKER } from "../invocations/blocking-chain.ts";
import { LIST_DECISIONS } from "../invocations/decisions.ts";
import { GROUP_FAILURES } from "../invocations/failures.ts";
import { COUNT_GROUPS, COUNT_TAGS } from "../invocations/invocation-counts.ts";
import { FIND_ID_CANDIDATES, USED_DEPLOYMENTS, EXPAND_ID } from "../invocations/invocation-lookup.ts";
import { LIST_INVOCATIONS } from "../invocations/invocations.ts";
import { LIST_NEXT_STARTS } from "../invocations/next-starts.ts";
import { READ_STEP_OUTPUT } from "../invocations/step-output.ts";
import { READ_RULE_USAGE } from "../limit-rule-usage.ts";
import { SCAN_LISTS } from "../lists.ts";
import { FIND_OBJECTS } from "../object-search.ts";
import { changeAction } from "../operator-actions.ts";
import type { Operator } from "../operators.ts";
import { exportQueryRows, QUERY_ROWS } from "../query-route.ts";
import { serveCalleeRestarts } from "../restart/perform-restart.ts";
import { CHANGE_INVOCATIONS } from "../restate/invocations.ts";
import { SEARCH_PARTITION } from "../search/partition-search.ts";
import { localMetrics, localHealth } from "../server-info.ts";
import { LIST_STATE_KEYS } from "../state.ts";
import { DELETE_STREAMS, LIST_STREAMS } from "../streams.ts";
import {
  RELEASE_FAILURES_JOB,
  FAILURE_CALLERS_JOB,
  FAILURE_CALLEES_JOB,
} from "../versions/failed-since-release.ts";
import { COUNT_UNSTARTED_JOB } from "../versions/roll-back.ts";
import { ROLLBACK_ROUND_JOB, PREVIEW_ROLLBACK_JOB } from "../versions/roll-backs.ts";
import { unservedJob } from "../versions/routes.ts";
import { SINCE_USES_JOB } from "../versions/since-names.ts";
import { queueListProcedure, queueChangeProcedure } from "../webhook-queue-routes.ts";
import { READ_COUNTS, READ_HEALTH, READ_METRICS } from "./server-status.ts";

const PROCEDURES: ReadonlyArray<Procedure<never, unknown>> = [
  PING,
  READ_FINGERPRINTS,
  READ_COUNTS,
  FIND_ID_CANDIDATES,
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
  SINCE_USES_JOB,
  PREVIEW_ROLLBACK_JOB,
  ROLLBACK_ROUND_JOB,
  COUNT_UNSTARTED_JOB,
  RELEASE_FAILURES_JOB,
  FAILURE_CALLERS_JOB,
  FAILURE_CALLEES_JOB,
];

export function servePartition(scope: AdminScope & { readonly engine: EngineAccess }): void {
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
    auditedEngine(engine, audit, operator, (entry) => settings.onAction?.(changeAction(entry)));
  partitions.serve(DELETE_STREAMS, (input) =>
    callPartition(audited(input), undefined, DELETE_STREAMS, input),
  );
  partitions.serve(CHANGE_INVOCATIONS, (input) =>
    callPartition(audited(input), undefined, CHANGE_INVOCATIONS, input),
  );
}
