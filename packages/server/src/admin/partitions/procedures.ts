/** Serves this partition's part of the admin requests that involve several partitions. */

import type { EngineAccess } from "../../engine/engine-access.ts";
import { serveRemoteReads } from "../../engine/remote-invocations.ts";
import { BULK_MATCHES, BULK_STEPS } from "../actions/bulk-steps.ts";
import { CALL_NODES, CALLED_OFF, SENT } from "../actions/call-graph.ts";
import { LINKS_OF } from "../audit/audit-links.ts";
import { AUDIT_ENTRIES } from "../audit/audit-log.ts";
import { auditedEngine } from "../audit/audited-engine.ts";
import { CALLEE_SEARCH } from "../call-tree/callee-ranker.ts";
import { CALLEES } from "../call-tree/callees.ts";
import { TREE_NODES } from "../call-tree/tree-route.ts";
import { TREE_ROWS } from "../call-tree/tree-rows.ts";
import { PULSE } from "../changes.ts";
import { FORGET_EVENTS } from "../events/event-routes.ts";
import type { AdminScope } from "../exchange.ts";
import { BLOCKER } from "../invocations/blocking-chain.ts";
import { DECISIONS } from "../invocations/decisions.ts";
import { FAILURES } from "../invocations/failures.ts";
import { GROUPS, TAG_COUNTS } from "../invocations/invocation-counts.ts";
import { CANDIDATES, USED_DEPLOYMENTS, WHOLE_ID } from "../invocations/invocation-lookup.ts";
import { INVOCATIONS } from "../invocations/invocations.ts";
import { NEXT_STARTS } from "../invocations/next-starts.ts";
import { RULE_USES, usesOf } from "../limit-rules.ts";
import { LISTS } from "../lists.ts";
import { ownSamples } from "../metrics-route.ts";
import { OBJECTS } from "../objects.ts";
import { changeAction } from "../operator-actions.ts";
import { exportQueryRows } from "../query-route.ts";
import { serveCalleeRestarts } from "../restart/perform-restart.ts";
import { CHANGE, changeTogether } from "../restate/invocations.ts";
import { MATCHES } from "../search/search-route.ts";
import { COUNTS } from "../server-counts.ts";
import { ownHealth } from "../server-info.ts";
import { STATE_KEYS } from "../state.ts";
import { DELETE_STREAMS, deleteOwnStreams, STREAMS } from "../streams.ts";
import { PING, type Part } from "./gather.ts";
import { QUERY_ROWS } from "./query-rows.ts";
import { HEALTH, SAMPLES } from "./server-status.ts";

const PARTS: ReadonlyArray<Part<never, unknown>> = [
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
];

export function servePartition(scope: AdminScope & { readonly engine: EngineAccess }): void {
  const { engine, audit, settings } = scope;
  const { partitions } = engine;
  if (partitions === undefined) return;
  for (const part of PARTS) partitions.serve<never, unknown>(part, (input) => part.run(engine, input));
  serveRemoteReads(engine);
  serveCalleeRestarts(engine);
  partitions.serve(DELETE_STREAMS, ({ keys, operator }) => {
    const audited = auditedEngine(engine, audit, operator, (entry) =>
      settings.onAction?.(changeAction(entry)),
    );
    return deleteOwnStreams(audited, keys);
  });
  partitions.serve(RULE_USES, () => usesOf(engine.tables));
  partitions.serve(QUERY_ROWS, (request) =>
    request === undefined ? [] : exportQueryRows(engine, settings, request),
  );
  partitions.serve(HEALTH, () => ownHealth(scope));
  partitions.serve(SAMPLES, () => ownSamples(scope));
  partitions.serve(AUDIT_ENTRIES, (query) => audit.listOwn(query));
  partitions.serve(CHANGE, (request) => {
    const audited = auditedEngine(engine, audit, request.operator, (entry) =>
      settings.onAction?.(changeAction(entry)),
    );
    return changeTogether(audited, request);
  });
}
