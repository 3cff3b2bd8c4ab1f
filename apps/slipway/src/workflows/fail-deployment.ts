import { CancelledError, TerminalError } from "@holdfast/sdk";

import { dispatch } from "../database/environment-state.ts";
import { findRow } from "../database/queries.ts";
import type { DeploymentFailure } from "../model/environment-state.ts";
import { isFailureCode } from "../model/failure-codes.ts";
import { describeFailure } from "../model/failure.ts";
import type { Dependencies } from "./dependencies.ts";

/**
 * Fails a deployment that cannot continue, and stops all its instances. A deployment that has been live is only stopped, so
 * it can be started again. Does nothing if the deployment has already ended, for example because it was cancelled.
 */
export async function failDeployment(
  deps: Pick<Dependencies, "database" | "clock" | "desired">,
  deployment: string,
  failure: DeploymentFailure,
): Promise<void> {
  const at = deps.clock.now();
  await deps.database.change(async (change) => {
    const row = await findRow(change, "deployment", deployment, ["environmentId"]);
    if (row !== undefined) await dispatch(change, row.environmentId, "fail", { deployment, failure }, at);
  });
  await deps.desired.apply();
}

export function toDeploymentFailure(error: unknown): DeploymentFailure {
  const { message, lines } = describeFailure(error);
  if (error instanceof CancelledError) return { code: "engine_killed", message };
  const code = error instanceof TerminalError && isFailureCode(error.code) ? error.code : "internal";
  return { code, message, lines };
}
