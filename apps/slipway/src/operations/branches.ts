/**
 * Derives a project's branches from the database. Each environment records its branch, and each deployment records its
 * commit.
 */

import type { Change, Reader } from "../database/database.ts";
import type { DeploymentSource } from "../model/deployment-source.ts";
import { isFinal } from "../model/deployment-status.ts";
import { nameWarning, previewOf } from "../model/preview-name.ts";
import { PRODUCTION } from "../model/production.ts";
import { ensurePlace, type Destination } from "./places.ts";

export const MAIN = "main";

/** The deployment that a push started. */
export interface Push {
  readonly id: string;
  readonly number: number;
  readonly source: Extract<DeploymentSource, { readonly kind: "git" }>;
}

export interface Branch {
  readonly environmentId: string;
  readonly environment: string;
  /** The branch's tip: its newest push that is in flight or has succeeded. */
  readonly tip: Push | undefined;
  /** The newest push, regardless of its outcome. */
  readonly latest: Push | undefined;
}

/**
 * Returns a project's branches by name. Returns no branches for a project that is pending deletion. As a result, Git never
 * skips a push as up to date, and Slipway can reject the push with an explanation.
 */
export async function branchesOf(reader: Reader, project: string): Promise<ReadonlyMap<string, Branch>> {
  const environments = await environmentsOf(reader, project);
  const branches = new Map<string, Branch>();
  for (const { id: environmentId, name: environment, branch } of environments) {
    if (branch === null) continue;
    const rows = await reader
      .selectFrom("deployment")
      .select(["id", "number", "source", "status"])
      .where("environmentId", "=", environmentId)
      .orderBy("number", "desc")
      .execute();
    const pushes = rows.flatMap((row) => {
      const source = JSON.parse(row.source) as DeploymentSource;
      return source.kind === "git" && source.branch === branch ? [{ ...row, source }] : [];
    });
    const tip = pushes.find(({ status }) => !isFinal(status));
    branches.set(branch, { environmentId, environment, tip, latest: pushes[0] });
  }
  return branches;
}

/** Returns the environment that a branch deploys to. Creates the environment if needed, and records the branch on it. */
export async function ensureBranch(
  change: Change,
  to: Destination,
  branch: string,
  at: number,
): ReturnType<typeof ensurePlace> {
  const environments = await environmentsOf(change, to.project ?? to.name);
  const main = environments.find(({ name }) => name === PRODUCTION)?.branch;
  const isProduction = branch === MAIN || (branch === "master" && main !== MAIN);
  const environment = isProduction ? PRODUCTION : previewOf(branch, "branch", environments);
  const place = await ensurePlace(change, { ...to, environment, naming: "listed" }, at);
  await change.updateTable("environment").set({ branch }).where("id", "=", place.environmentId).execute();
  const warning = isProduction ? undefined : nameWarning(branch, environment, environments);
  return warning === undefined ? place : { ...place, warnings: [...place.warnings, warning] };
}

function environmentsOf(reader: Reader, project: string) {
  return reader
    .selectFrom("environment")
    .innerJoin("project", "project.id", "environment.projectId")
    .select(["environment.id", "environment.name", "environment.branch", "environment.givenName"])
    .where("project.name", "=", project)
    .where("project.deletionId", "is", null)
    .execute();
}
