/** Serves this partition's part of the admin requests that involve several partitions. */

import type { EngineAccess } from "../../engine/engine-access.ts";
import { serveRemoteReads } from "../../engine/remote-invocations.ts";
import type { AdminScope } from "../exchange.ts";
import { CANDIDATES, candidatesOf } from "../invocations/invocation-lookup.ts";
import { serveCalleeRestarts } from "../restart/perform-restart.ts";

export function servePartition({ engine }: AdminScope & { readonly engine: EngineAccess }): void {
  engine.partitions?.serve(CANDIDATES, (prefix) => candidatesOf(engine, prefix));
  serveRemoteReads(engine);
  serveCalleeRestarts(engine);
}
