/** Decides to which environment each link port leads at the moment. */

import { PRODUCTION } from "../model/environment-names.ts";
import { pullRequestKey, type GitHead } from "../model/git-head.ts";
import type { DbReader } from "./database.ts";
import { listAllGitHeads } from "./git-heads.ts";
import { listLinkPorts, type LinkPort } from "./link-ports.ts";

export interface LinkRoute extends LinkPort {
  /** If undefined, requests fail. */
  readonly environment: { readonly id: string; readonly name: string; readonly label: string } | undefined;
}

export async function readLinkRoutes(reader: DbReader): Promise<readonly LinkRoute[]> {
  const links = await listLinkPorts(reader);
  if (links.length === 0) return [];
  // Read the environments first. A pull request's preview is created together with its head, so it is never seen without it.
  const rows = await reader.selectFrom("environment").select(["id", "projectId", "name", "label"]).execute();
  const heads = (await listAllGitHeads(reader)).filter(({ pullRequest }) => pullRequest !== undefined);
  const byProject = Map.groupBy(rows, ({ projectId }) => projectId);
  const byPullRequest = Map.groupBy(heads, pullRequestKey);
  const previews = new Set(heads.map(({ environmentId }) => environmentId));
  const resolve = (link: LinkPort): LinkRoute["environment"] => {
    const { target, projectId } = link;
    const own = byProject.get(projectId) ?? [];
    if (target.kind === "deleted") return undefined;
    if (target.kind === "name")
      return own.find(({ id, name }) => name === target.environment && !previews.has(id));
    const siblings = byPullRequest.get(target.pullRequest) ?? [];
    const head = siblings.find((each) => each.projectId === projectId);
    if (head?.environmentId !== undefined) return own.find(({ id }) => id === head.environmentId);
    return target.allowsProduction && needsNoPreview(link, head, siblings)
      ? own.find(({ name }) => name === PRODUCTION)
      : undefined;
  };
  return links.map((link) => ({ ...link, environment: resolve(link) }));
}

/** Returns true only if the project has skipped, for its watched paths, the same commit that the port's users have seen last. */
function needsNoPreview(
  { users, hadPreview }: LinkPort,
  head: GitHead | undefined,
  siblings: readonly GitHead[],
): boolean {
  if (hadPreview === true || head?.handled === undefined) return false;
  if (head.problem !== undefined || head.retry !== undefined) return false;
  const { commit } = head.handled;
  return siblings
    .filter(({ environmentId = "" }) => users.includes(environmentId))
    .every(({ handled }) => handled?.commit === commit);
}
