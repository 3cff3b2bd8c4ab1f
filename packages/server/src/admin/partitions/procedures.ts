/** Serves this partition's part of the admin requests that involve several partitions. */

import type { EngineAccess, Procedure } from "../../engine/engine-access.ts";
import { PING, serveProcedures, callPartition } from "../../engine/partition-calls.ts";
import { type Job, serveJobs, serveJob } from "../../engine/partition-jobs.ts";
import { serveRemoteReads } from "../../engine/remote-invocations.ts";
import { BULK_MATCHES, BULK_STEPS } from "../actions/bulk-steps.ts";
import { CALL_NODES, CALLED_OFF, SENT } from "../actions/call-graph.ts";
import { LINKS_OF } from "../audit/audit-links.ts";
import { auditedEngine } from "../audit/audited-engine.ts";
import { TREE_NODES } from "../call-tree/call-tree.ts";
import { CALLEE_SEARCH } from "../call-tree/callee-ranker.ts";
import { CALLEES } from "../call-tree/callees.ts";
import { TREE_ROWS } from "../call-tree/tree-rows.ts";
import { PULSE } from "../changes.ts";
import { CHECK } from "../check/check.ts";
import { JOURNALS } from "../check/journal-export.ts";
import { USE, ownUse } from "../deployments/deployment-use.ts";
import { FORGET_EVENTS } from "../events/event-routes.ts";
import type { AdminScope } from "../exchange.ts";
import { BLOCKER } from "../invocations/blocking-chain.ts";
import { DECISIONS } from "../invocations/decisions.ts";
import { FAILURES } from "../invocations/failures.ts";
import { GROUPS, TAG_COUNTS } from "../invocations/invocation-counts.ts";
import { CANDIDATES, USED_DEPLOYMENTS, WHOLE_ID } from "../invocations/invocation-lookup.ts";
import { INVOCATIONS } from "../invocations/invocations.ts";
import { NEXT_STARTS } from "../invocations/next-starts.ts";
import { STEP_OUTPUT } from "../invocations/step-output.ts";
import { RULE_USES } from "../limit-rule-usage.ts";
import { LISTS } from "../lists.ts";
import { OBJECTS } from "../object-search.ts";
import { changeAction } from "../operator-actions.ts";
import type { Operator } from "../operators.ts";
import { exportQueryRows, QUERY_ROWS } from "../query-route.ts";
import { serveCalleeRestarts } from "../restart/perform-restart.ts";
import { CHANGE } from "../restate/invocations.ts";
import { MATCHES } from "../search/partition-search.ts";
import { ownSamples, ownHealth } from "../server-info.ts";
import { STATE_KEYS } from "../state.ts";
import { DELETE_STREAMS, STREAMS } from "../streams.ts";
import { RELEASE_FAILURES, FAILURE_CALLERS, FAILURE_CALLEES } from "../versions/failed-since-release.ts";
import { NOT_BEGUN } from "../versions/roll-back.ts";
import { ROUND, JUDGE_BACK } from "../versions/roll-backs.ts";
import { unservedJob } from "../versions/routes.ts";
import { SINCE_USES } from "../versions/since-names.ts";
import { queueListProcedure, queueChangeProcedure } from "../webhook-queue-routes.ts";
import { COUNTS, HEALTH, SAMPLES } from "./server-status.ts";

const PROCEDURES: ReadonlyArray<Procedure<never, unknown>> = [
  PING,
  PULSE,
  COUNTS,
  CANDIDATES,
  USED_DEPLOYMENTS,
  WHOLE_ID,
  LINKS_OF,
  INVOCATIONS,
  NEXT_STARTS,
  DECISIONS,
  GROUPS,
  TAG_COUNTS,
  FAILURES,
  MATCHES,
  OBJECTS,
  STATE_KEYS,
  LISTS,
  STREAMS,
  BLOCKER,
  TREE_ROWS,
  TREE_NODES,
  CALLEES,
  CALLEE_SEARCH,
  BULK_MATCHES,
  BULK_STEPS,
  CALL_NODES,
  CALLED_OFF,
  SENT,
  FORGET_EVENTS,
  RULE_USES,
  STEP_OUTPUT,
];

const JOBS: ReadonlyArray<Job<never, unknown>> = [
  CHECK,
  JOURNALS,
  SINCE_USES,
  JUDGE_BACK,
  ROUND,
  NOT_BEGUN,
  RELEASE_FAILURES,
  FAILURE_CALLERS,
  FAILURE_CALLEES,
];

export function servePartition(scope: AdminScope & { readonly engine: EngineAccess }): void {
  const { engine, audit, settings } = scope;
  const { partitions } = engine;
  if (partitions === undefined) return;
  serveProcedures(engine, PROCEDURES);
  serveProcedures(engine, [audit.listProcedure, queueListProcedure(scope), queueChangeProcedure(scope)]);
  serveJobs(engine, settings.closing, [...JOBS, unservedJob(settings)]);
  serveJob(engine, settings.closing, USE, (withReleases) =>
    ownUse(engine, settings.versions?.away(), withReleases),
  );
  serveRemoteReads(engine);
  serveCalleeRestarts(engine);
  partitions.serve(QUERY_ROWS, (request) =>
    request === undefined ? [] : exportQueryRows(engine, settings, request),
  );
  partitions.serve(HEALTH, () => ownHealth(scope));
  partitions.serve(SAMPLES, () => ownSamples(scope));
  const audited = ({ operator }: { readonly operator: Operator }): EngineAccess =>
    auditedEngine(engine, audit, operator, (entry) => settings.onAction?.(changeAction(entry)));
  partitions.serve(DELETE_STREAMS, (input) =>
    callPartition(audited(input), undefined, DELETE_STREAMS, input),
  );
  partitions.serve(CHANGE, (input) => callPartition(audited(input), undefined, CHANGE, input));
}
