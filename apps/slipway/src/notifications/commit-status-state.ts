/**
 * Derives a commit's status from the current row of its deployment, so that no failure path has to report itself.
 * Descriptions are fixed texts, because a repository may be public, and a failure's message may quote logs or variables.
 */

import type { CommitStatusRecord } from "../database/commit-statuses.ts";
import type { DbReader } from "../database/database.ts";
import { deploymentQuery } from "../database/queries.ts";
import { sourceWarnings, type DeploymentSource } from "../model/deployment-source.ts";
import type { DeploymentStatus } from "../model/deployment-status.ts";
import { DEPLOY_FAILURES, isDeployFailureCode } from "../model/failure-codes.ts";
import type { CommitStatus } from "../model/interfaces/git-host.ts";

export interface CommitState extends Pick<CommitStatus, "state" | "description" | "isCancelled"> {
  /** The environment to link to. */
  readonly environment?: { readonly id: string; readonly label: string };
  /** The deployment to link to. */
  readonly deployment?: string;
}

/** All of these fail, because a required check must not pass for a version that never served a request. */
const ENDINGS: Readonly<Partial<Record<DeploymentStatus, string>>> = {
  failed: "The deployment failed.",
  cancelled: "Not deployed: the deployment was cancelled.",
  superseded: "Not deployed: a newer deployment superseded it.",
  stopped: "Not deployed: held by a rollback, promotion or stop.",
};

const MISSING_FILES = " Warning: Submodules or Git LFS files are missing.";

export async function readCommitState(read: DbReader, record: CommitStatusRecord): Promise<CommitState> {
  const { outcome } = record;
  if ("skipped" in outcome) return { state: "success", description: outcome.skipped };
  if ("rejected" in outcome)
    return { state: "failure", isCancelled: outcome.isCancelled, description: outcome.rejected };
  if ("abandoned" in outcome) return { state: "failure", description: outcome.abandoned };
  const { deployment } = outcome;
  const row = await deploymentQuery(read, deployment)
    .select(["deployment.status", "deployment.liveAt", "deployment.failureCode", "deployment.source"])
    .select(["environment.id", "environment.label"])
    .executeTakeFirst();
  if (row === undefined)
    return { state: "failure", description: "The deployment was deleted before its result was reported." };
  const { status, liveAt, failureCode, source, ...environment } = row;
  const warning = sourceWarnings(JSON.parse(source) as DeploymentSource).length > 0 ? MISSING_FILES : "";
  if (liveAt !== null) return { state: "success", description: `Deployed.${warning}`, environment };
  const ending =
    status === "failed" && isDeployFailureCode(failureCode)
      ? DEPLOY_FAILURES[failureCode].meaning
      : ENDINGS[status];
  const isCancelled = status !== "failed" || undefined;
  if (ending !== undefined)
    return { state: "failure", isCancelled, description: ending + warning, deployment };
  return { state: "pending", description: "The deployment is in progress.", deployment };
}
