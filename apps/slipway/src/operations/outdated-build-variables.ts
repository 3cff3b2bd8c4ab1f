/** Compares the variables that an artifact's build was given against the current variables of an environment. */

import { changedBuildVariables } from "../model/build-record.ts";
import type { DeploymentSource } from "../model/deployment-source.ts";
import { parseRunPlan } from "../model/run-plan.ts";
import { readBuildVariables } from "../workflows/app-identity.ts";
import type { OperationDeps } from "./dependencies.ts";

export interface OutdatedBuildVariables {
  /** The sorted names of the variables that a new build would gain, lose or get with another value. Absent if unknown. */
  readonly outdatedBuildVariables?: readonly string[];
}

export async function readOutdatedBuildVariables(
  deps: Pick<OperationDeps, "database" | "secrets" | "addresses" | "publicDomains">,
  row: { readonly environmentId: string; readonly source: string; readonly plan: string | null },
): Promise<OutdatedBuildVariables> {
  if ((JSON.parse(row.source) as DeploymentSource).kind === "image") return { outdatedBuildVariables: [] };
  const build = parseRunPlan(row.plan)?.build;
  if (build === undefined) return {};
  try {
    const current = await readBuildVariables(deps, deps.database.read, row.environmentId);
    return { outdatedBuildVariables: changedBuildVariables(deps.secrets, build, current) };
  } catch {
    return {}; // The variables are unreadable, for example without the encryption key. Operations that need them report that.
  }
}
