/** Describes a project's connection to a Git host, with the next action for each problem. */

import type { DbReader } from "../../database/database.ts";
import {
  gitProblemOrigins,
  listGitConnections,
  listGitLinks,
  readGitProblem,
} from "../../database/git-connections.ts";
import { listGitHeads } from "../../database/git-heads.ts";
import { readGitPause } from "../../database/git-pauses.ts";
import type {
  GitConnection,
  GitConnectionView,
  GitLink,
  GitProblem,
  GitProblemView,
  PullRequestView,
} from "../../model/git-connection.ts";
import { REJECTION_VISIBLE_MS } from "../../notifications/delivery-policy.ts";
import { GIT_INSTALL_ACTION } from "../../sources/git-version.ts";
import type { OperationDeps } from "../dependencies.ts";
import { readBranchLag } from "./branch-lag.ts";

/** Both the CLI and the dashboard show these texts. */
const ACTIONS: Readonly<Record<GitProblem["kind"], string>> = {
  unauthorized: "Create a new access token at the provider, and connect again with it.",
  forbidden: "Allow the token to read the repository and its pull requests, and to write commit statuses.",
  not_found: "Give the token access to the repository. If the repository has moved, connect its new URL.",
  repository_replaced:
    "To deploy from the new repository, connect again and enter a token. If the original has moved, connect its new URL.",
  pull_requests_unreadable:
    "Enable pull requests and allow the token to read them. Otherwise, connect again with previews off, and delete the remaining previews.",
  pull_request_missing: "Delete the preview when you no longer need it.",
  held_after_restore:
    "To deploy the branch, push a new commit. It includes the held changes, so revert those that you do not want.",
  rate_limited:
    "Slipway continues when the limit ends. If this recurs, use a dedicated account's token, or raise --git-poll-interval.",
  unreachable:
    "Check the provider's status, and that Slipway's machine can reach it. Slipway retries automatically.",
  rejected: "Check the repository's settings at the provider, and the connection's URL and API URL.",
  wrong_secret:
    "Connect again to see the secret, and enter it in the provider's webhook settings. Polling continues meanwhile.",
  branch_missing: "Push the branch, or connect again with another branch.",
  previews_not_isolated:
    "Configure build Jobs, or connect again and either allow unisolated previews or turn previews off.",
  path_missing: "Connect again with the correct folder and watched paths.",
  fetch_failed: "Check that the token can clone the repository. Slipway retries automatically.",
  git_unsupported: `${GIT_INSTALL_ACTION} Slipway retries automatically.`,
  polling_failed: "Resolve the cause in the message. Slipway retries automatically.",
  removal_failed: "Check Slipway's log, and that the preview's regions and the artifact store are reachable.",
  deploy_rejected: "Resolve the cause in the message. If the cause is in the source, push a fix.",
  internal: "Check Slipway's log. If the token cannot be decrypted, connect again with a new one.",
};

export function gitWebhookUrl({ slipwayUrl, id }: GitConnection): string {
  return `${slipwayUrl}/v1/hooks/${id}`;
}

/** Returns the views of all connected projects, by project ID. */
export async function readGitConnectionViews(
  deps: OperationDeps,
): Promise<ReadonlyMap<string, GitConnectionView>> {
  const { read } = deps.database;
  const views = new Map<string, GitConnectionView>();
  const links = Map.groupBy(await listGitLinks(read), ({ connection }) => connection);
  if (links.size === 0) return views;
  for (const connection of await listGitConnections(read))
    for (const link of links.get(connection.id) ?? [])
      views.set(link.projectId, await readGitConnectionView(read, deps, connection, link));
  return views;
}

export async function readGitConnectionView(
  read: DbReader,
  { clock, isAutomationPaused }: OperationDeps,
  connection: GitConnection,
  { projectId, branch, folder, watch, previews, allowedRepositories }: GitLink,
): Promise<GitConnectionView> {
  const problems: GitProblemView[] = [];
  for (const origin of gitProblemOrigins(projectId)) {
    const problem = await readGitProblem(read, connection.id, origin);
    if (problem === undefined) continue;
    // No later post may follow that could clear a rejected status.
    const isLoss = origin === "status" && problem.kind === "rejected";
    if (isLoss && clock.now() >= problem.since + REJECTION_VISIBLE_MS) continue;
    // Polling and commit statuses both notice an expired token.
    if (!problems.some(({ kind }) => kind === problem.kind))
      problems.push({ ...problem, action: ACTIONS[problem.kind] });
  }
  const pause = await readGitPause(read, projectId);
  const behind = await readBranchLag(
    read,
    { projectId, ...(folder !== undefined && { folder }) },
    pause !== undefined,
  );
  const { provider, url, apiUrl } = connection;
  return {
    provider,
    url,
    apiUrl,
    branch,
    ...(folder !== undefined && { folder }),
    watch,
    previews,
    connection: connection.id,
    ...(allowedRepositories && { allowedRepositories }),
    webhookUrl: gitWebhookUrl(connection),
    isPaused: isAutomationPaused === true,
    ...(pause && { pause }),
    ...(behind && { behind }),
    problems,
  };
}

/** Returns the pull requests of the projects' previews, by environment ID. */
export async function readPullRequestViews(
  read: DbReader,
  projectIds: Iterable<string>,
): Promise<ReadonlyMap<string, PullRequestView>> {
  const views = new Map<string, PullRequestView>();
  for (const projectId of projectIds)
    for (const { environmentId, pullRequest } of await listGitHeads(read, projectId))
      if (environmentId !== undefined && pullRequest !== undefined) views.set(environmentId, pullRequest);
  return views;
}

/** Returns the names of the existing previews of a project's pull requests. */
export async function listPullRequestPreviews(read: DbReader, projectId: string): Promise<readonly string[]> {
  const pullRequests = await readPullRequestViews(read, [projectId]);
  const environments = await read
    .selectFrom("environment")
    .select(["id", "name"])
    .where("projectId", "=", projectId)
    .orderBy("name")
    .execute();
  return environments.filter(({ id }) => pullRequests.has(id)).map(({ name }) => name);
}
