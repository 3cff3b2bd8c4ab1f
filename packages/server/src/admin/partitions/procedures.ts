/** Serves this partition's part of the admin requests that involve several partitions. */

import type { EngineAccess } from "../../engine/engine-access.ts";
import { serveRemoteReads } from "../../engine/remote-invocations.ts";
import type { AdminScope } from "../exchange.ts";
import { CANDIDATES, candidatesOf } from "../invocations/invocation-lookup.ts";
import { RULE_USES, usesOf } from "../limit-rules.ts";
import { exportQueryRows } from "../query-route.ts";
import { serveCalleeRestarts } from "../restart/perform-restart.ts";
import { QUERY_ROWS } from "./query-rows.ts";

export function servePartition({ engine, settings }: AdminScope & { readonly engine: EngineAccess }): void {
  engine.partitions?.serve(CANDIDATES, (prefix) => candidatesOf(engine, prefix));
  serveRemoteReads(engine);
  serveCalleeRestarts(engine);
  engine.partitions?.serve(RULE_USES, () => usesOf(engine.tables));
  engine.partitions?.serve(QUERY_ROWS, (request) =>
    request === undefined ? [] : exportQueryRows(engine, settings, request),
  );
}
