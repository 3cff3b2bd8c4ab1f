/** Reads the input of a plan, and guards the transactions that carry it out. */

import type { DbReader } from "../../database/database.ts";
import { listGitLinks, readGitConnection, readGitLink } from "../../database/git-connections.ts";
import { listGitHeads, readGitHead, saveGitHead } from "../../database/git-heads.ts";
import { readGitPause } from "../../database/git-pauses.ts";
import { findDbRow } from "../../database/queries.ts";
import type { GitLink } from "../../model/git-connection.ts";
import type { GitHead } from "../../model/git-head.ts";
import type { SyncDeps } from "./dependencies.ts";
import { isStillWanted, listLostDeployments } from "./lost-deployments.ts";
import { isSameJson, type LinkedProject, type TaskBase } from "./plan.ts";

/** The task has been carried out, or what it was planned from has changed. */
export class OutdatedTaskError extends Error {
  override readonly name = "OutdatedTaskError";
}

/** Omits the projects that are scheduled for deletion. */
export async function readLinkedProjects(
  deps: SyncDeps,
  connection: string,
): Promise<readonly LinkedProject[]> {
  const { read } = deps.database;
  const stored = await readGitConnection(read, connection);
  if (stored === undefined) return [];
  const { url, repositoryId } = stored;
  const removals = await read
    .selectFrom("request")
    .select("environmentId")
    .where("kind", "=", "remove")
    .execute();
  const removing = new Set(removals.map(({ environmentId }) => environmentId));
  const projects: LinkedProject[] = [];
  for (const link of await listGitLinks(read, connection)) {
    const project = await findDbRow(read, "project", link.projectId, ["name", "deletionId"]);
    if (project?.deletionId !== null) continue;
    const rows = await read
      .selectFrom("environment")
      .select(["id", "name", "latestNumber"])
      .where("projectId", "=", link.projectId)
      .execute();
    const environments = rows.map(({ id, name, latestNumber }) => ({
      id,
      name,
      isRemoving: removing.has(id),
      isUsed: latestNumber > 0,
    }));
    const heads = await listGitHeads(read, link.projectId);
    projects.push({
      name: project.name,
      url,
      repositoryId,
      link,
      builds: buildLocation(deps, link),
      isPaused: (await readGitPause(read, link.projectId)) !== undefined,
      environments,
      heads,
      lostDeployments: await listLostDeployments(read, heads),
    });
  }
  return projects;
}

function buildLocation({ builder, policy }: SyncDeps, { scope }: GitLink): LinkedProject["builds"] {
  if (builder.isIsolated === true) return "jobs";
  const isImagesOnly =
    policy.applications === "images" || (scope !== undefined && policy.limitedTokens === "images");
  return isImagesOnly ? "nowhere" : "local";
}

/** Every transaction of a task calls this, so a repeated or delayed task has no effect. */
export async function isCurrent(
  read: DbReader,
  { link, stored, head, lostDeployment }: TaskBase,
): Promise<boolean> {
  return (
    (await findDbRow(read, "project", link.projectId, ["deletionId"]))?.deletionId === null &&
    isSameJson(await readGitLink(read, link.projectId), link) &&
    isSameJson(await readGitHead(read, head), stored) &&
    (lostDeployment === undefined || (await isStillWanted(read, lostDeployment)))
  );
}

/** Returns false, without writing, if the task is outdated. */
export function saveIfCurrent({ database }: SyncDeps, task: TaskBase, head: GitHead): Promise<boolean> {
  return database.change(async (change) => {
    if (!(await isCurrent(change, task))) return false;
    await saveGitHead(change, head);
    return true;
  });
}

export async function hasEnvironment(read: DbReader, { environmentId }: GitHead): Promise<boolean> {
  return (
    environmentId !== undefined && (await findDbRow(read, "environment", environmentId, ["id"])) !== undefined
  );
}
