/**
 * Decides which heads need work. It compares the provider's heads with those that were last handled, and never with what is live.
 * A rollback, a manual deployment, a stop and a failed build therefore all last until the next commit. Only a deployment whose
 * commit could never be downloaded is requested again.
 */

import { PRODUCTION } from "../../model/environment-names.ts";
import type { GitLink, PullRequestView } from "../../model/git-connection.ts";
import { isHeldAfterRestore, type GitHead, type GitHeadProblem } from "../../model/git-head.ts";
import type { PullRequest } from "../../model/interfaces/git-host.ts";

/** "nowhere" means that the server accepts only images. */
type BuildLocation = "jobs" | "local" | "nowhere";

export interface LinkedProject {
  readonly name: string;
  readonly url: string;
  readonly repositoryId: string;
  readonly link: GitLink;
  readonly builds: BuildLocation;
  /** True while automatic deployments to production are paused. */
  readonly isPaused: boolean;
  readonly heads: readonly GitHead[];
  readonly lostDeployments: ReadonlySet<string>;
  readonly environments: readonly {
    readonly id: string;
    readonly name: string;
    readonly isRemoving: boolean;
    /** False if the environment has never had a deployment, and only holds settings for its first one. */
    readonly isUsed: boolean;
  }[];
}

/** A task applies only while `link` and `stored` still equal their records. */
export interface TaskBase {
  readonly link: GitLink;
  readonly stored: GitHead | undefined;
  /** The record to build on. */
  readonly head: GitHead;
  /** The expired deployment that the task replaces. The task applies only while that deployment is still wanted. */
  readonly lostDeployment?: string | undefined;
}

export interface UpdateTask extends TaskBase {
  readonly kind: "update";
  readonly project: string;
  readonly branch: string;
  readonly commit: string;
  readonly pull: PullRequest | undefined;
  readonly conditions: string;
  /** The reason why no commit can be deployed to this environment. */
  readonly obstacle: GitHeadProblem | undefined;
}

/** The pull request is absent from the list of open ones, which does not prove that it is closed. */
export interface CloseTask extends TaskBase {
  readonly kind: "close";
  readonly number: number;
}

/** "save" stores `head`, and "forget" deletes it. */
export type SyncTask = UpdateTask | CloseTask | (TaskBase & { readonly kind: "save" | "forget" });

export function planProduction(project: LinkedProject, commit: string): readonly SyncTask[] {
  return planHead(project, PRODUCTION, commit, undefined);
}

/** Returns the tasks that are due. Retries come last, so that they cannot starve other pull requests. */
export function planPreviews(
  projects: readonly LinkedProject[],
  pulls: readonly PullRequest[],
  now: number,
): readonly SyncTask[] {
  const open = new Set(pulls.map(({ number }) => number));
  const enabled = projects.filter(({ link }) => link.previews !== "off");
  const updates = pulls
    .filter(({ isFork }) => !isFork)
    .flatMap((pull) =>
      enabled.flatMap((project) => planHead(project, `pr-${pull.number}`, pull.commit, pull)),
    );
  return [...projects.flatMap((project) => planRemovals(project, open)), ...updates]
    .filter((task) => dueAt(task) <= now)
    .toSorted((a, b) => dueAt(a) - dueAt(b));
}

function dueAt({ stored }: SyncTask): number {
  return stored?.retry?.at ?? 0;
}

function planHead(
  project: LinkedProject,
  environment: string,
  commit: string,
  pull: PullRequest | undefined,
): readonly SyncTask[] {
  const { link, url, repositoryId } = project;
  const existing = project.environments.find(({ name }) => name === environment);
  // The removal would cancel a new deployment.
  if (existing?.isRemoving === true) return [];
  const stored = project.heads.find((each) => each.environment === environment);
  // A commit ID means the same in every repository, but a pull request's number does not.
  const known =
    pull === undefined || (stored !== undefined && isSameRepository(stored, project)) ? stored : undefined;
  const pullRequest = pull && describePull(pull);
  const head: GitHead = {
    ...known,
    projectId: link.projectId,
    environment,
    url,
    repositoryId,
    pullRequest,
    retry: undefined,
    removalRequestedAt: undefined,
  };
  const obstacle = findObstacle(project, head, existing?.isUsed === true ? existing.id : undefined);
  const conditions = JSON.stringify([link.folder, link.watch, obstacle?.message]);
  const base = { link, stored, head };
  const { handled, requested } = head;
  const isLost = requested !== undefined && project.lostDeployments.has(requested.deployment);
  const lostDeployment = isLost ? requested.deployment : undefined;
  const isHandled =
    handled?.commit === commit &&
    handled.conditions === conditions &&
    (handled.blockedBy !== "pause" || project.isPaused) &&
    (!isLost || handled.lostDeployment === lostDeployment);
  if (isHandled) {
    const next = isHeldAfterRestore(head, commit) ? head : { ...head, restore: undefined };
    return isSameJson(next, stored) ? [] : [{ ...base, head: next, kind: "save" }];
  }
  const branch = pull?.branch ?? link.branch;
  const update = { project: project.name, branch, commit, pull, conditions, obstacle, lostDeployment };
  return [{ ...base, kind: "update", ...update }];
}

function planRemovals(project: LinkedProject, open: ReadonlySet<number>): readonly SyncTask[] {
  const { link, heads, environments } = project;
  return heads.flatMap((head): readonly SyncTask[] => {
    if (head.pullRequest === undefined) return [];
    const base = { link, stored: head, head: { ...head, retry: undefined } };
    if (!isSameRepository(head, project)) return [{ ...base, kind: "forget" }];
    const { number } = head.pullRequest;
    const isRemoving = environments.some((each) => each.id === head.environmentId && each.isRemoving);
    return open.has(number) || isRemoving ? [] : [{ ...base, kind: "close", number }];
  });
}

/** A repository's ID is unique only on its server. */
function isSameRepository(head: GitHead, { url, repositoryId }: LinkedProject): boolean {
  return head.repositoryId === repositoryId && new URL(head.url).host === new URL(url).host;
}

function findObstacle(
  { name, link, builds }: LinkedProject,
  head: GitHead,
  usedId: string | undefined,
): GitHeadProblem | undefined {
  if (builds === "nowhere")
    return {
      kind: "deploy_rejected",
      message: "This project may deploy only images, because the server has no build Jobs.",
    };
  if (head.pullRequest === undefined) return undefined;
  if (link.previews === "isolated" && builds !== "jobs")
    return {
      kind: "previews_not_isolated",
      message: "Previews require isolated builds, but this server has no build Jobs.",
    };
  if (usedId === undefined || usedId === head.environmentId) return undefined;
  const message = `The environment has deployments from another source. To delete it with its variables and files, run: slipway delete ${name} --env ${head.environment}`;
  return { kind: "deploy_rejected", message };
}

function describePull({ number, title, url, branch }: PullRequest): PullRequestView {
  return { number, title, url, branch };
}

/** Compares a record with a copy of it. Unlike a deep comparison, this ignores undefined properties, as storage does. */
export function isSameJson(a: unknown, b: unknown): boolean {
  return JSON.stringify(a) === JSON.stringify(b);
}
