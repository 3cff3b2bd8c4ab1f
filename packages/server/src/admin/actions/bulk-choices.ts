/**
 * Applies the step names in `keep` and `rerun` to a group. A single restart rejects a name that matches nothing. In a group, a
 * name only has to match in one invocation.
 */
import { HoldfastError } from "@holdfast/protocol";

import { listed } from "../../base/shown-length.ts";
import type { EngineAccess } from "../../engine/engine-access.ts";
import { checkRestart } from "../restart/perform-restart.ts";
import type { ActionRequest } from "./action-request.ts";

export function namedSteps({
  keep = [],
  rerun = [],
  repeatSteps = [],
}: ActionRequest): ReadonlyArray<string | number> {
  return [...keep, ...rerun, ...repeatSteps];
}

/** Removes the names that match nothing in this invocation or its callees. Throws if the restart would be rejected. */
export async function withOwnChoices(
  engine: EngineAccess,
  id: string,
  request: ActionRequest,
): Promise<ActionRequest> {
  if (namedSteps(request).length === 0) return request;
  const { unused } = await checkRestart(engine, id, { ...request, dryRun: false });
  const { keep = [], rerun = [], repeatSteps = [] } = request;
  const isUsed = (step: string | number): boolean => !unused.has(step);
  return {
    ...request,
    keep: keep.filter(isUsed),
    rerun: rerun.filter(isUsed),
    repeatSteps: repeatSteps.filter(isUsed),
  };
}

/** Throws if there is an unmatched name, because a misspelled name would leave its step to the default or to `others`. */
export function requireMatches([name]: ReadonlySet<string | number>): void {
  if (name === undefined) return;
  throw new HoldfastError(
    "restart-point-invalid",
    {},
    {
      message: `Nothing was restarted, because a choice names ${listed(JSON.stringify(name))}, but no invocation that is ready to restart has such a step or question. To repeat a successful step, use --repeat-step`,
    },
  );
}
