import type { Contender, ContenderName } from "./contender.ts";
import { createDbosContender } from "./dbos.ts";
import { holdfastGo, restateTunedGo } from "./go.ts";
import { holdfastClusters } from "./holdfast-clusters.ts";
import { holdfast, holdfastRestateSdk } from "./holdfast.ts";
import { openworkflow } from "./openworkflow.ts";
import { restate, restateCluster, restateTuned } from "./restate.ts";

/**
 * Returns the named contenders in the order of the results table. `postgres` is the URL of an existing PostgreSQL server to
 * use, if any.
 */
export function contendersNamed(
  names: readonly ContenderName[],
  postgres: string | undefined,
): readonly Contender[] {
  const alone = [
    holdfast,
    holdfastRestateSdk,
    restate,
    restateTuned,
    createDbosContender(postgres),
    openworkflow,
  ];
  return [...alone, ...holdfastClusters, restateCluster, holdfastGo, restateTunedGo].filter(({ name }) =>
    names.includes(name),
  );
}
