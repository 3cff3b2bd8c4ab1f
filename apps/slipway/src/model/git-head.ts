/** What Slipway last did for a project's production branch, or for one of its pull requests. */

import type { GitProblem, PullRequestView } from "./git-connection.ts";

const ACTOR_LENGTH_MAX = 100;

export type GitHeadProblem = Omit<GitProblem, "since">;

/** Pairs each watched path with the ID of its tree or file. The ID is null if the commit has no such path. */
export type PathIds = readonly (readonly [path: string, id: string | null])[];

export interface RequestedCommit {
  readonly commit: string;
  readonly folder: string | undefined;
  readonly pathIds: PathIds;
  /** The requested deployment, or the redeployment or promotion that made the commit live. */
  readonly deployment: string;
}

interface HandledCommit {
  readonly commit: string;
  readonly conditions: string;
  /** The expired deployment that the decision replaced. Each one causes only one decision. */
  readonly lostDeployment?: string | undefined;
  /** Why the commit got no deployment although it needs one. Release 0.6.0 did not record a rejection here. */
  readonly blockedBy?: "pause" | "rejection" | undefined;
}

interface HeadRetry {
  /** In epoch milliseconds. */
  readonly at: number;
  readonly problem?: GitHeadProblem | undefined;
  /** Set if the attempt was to remove the preview. */
  readonly isRemoval?: true;
}

export interface GitHead {
  readonly projectId: string;
  /** "production" or "pr-NUMBER". */
  readonly environment: string;
  /** The repository's URL. */
  readonly url: string;
  /** The provider's ID of the repository, which survives a rename and a reconnection. */
  readonly repositoryId?: string;
  readonly pullRequest?: PullRequestView | undefined;
  /** For a pull request, the preview to which it was deployed. No other preview may be updated or deleted. */
  readonly environmentId?: string | undefined;
  /** The last commit that was deployed, skipped, held or rejected, and a fingerprint of the conditions behind that decision. */
  readonly handled?: HandledCommit | undefined;
  readonly requested?: RequestedCommit | undefined;
  /** A problem of the handled commit. */
  readonly problem?: GitHeadProblem | undefined;
  /** Set by a restore. It lasts until the first sync, or else for as long as the commit that this sync held is the head. */
  readonly restore?: { readonly heldCommit?: string } | undefined;
  /** Set if the last attempt reached no decision. */
  readonly retry?: HeadRetry | undefined;
  /** When the removal of a closed pull request's preview was first requested, in epoch milliseconds. */
  readonly removalRequestedAt?: number | undefined;
}

/** A backup does not record whether a newer commit was deployed and rolled back, so the first head after a restore is held. */
export function isHeldAfterRestore({ restore, handled }: GitHead, commit: string): boolean {
  if (restore === undefined) return false;
  return restore.heldCommit === undefined ? handled?.commit !== commit : restore.heldCommit === commit;
}

/** Identifies a repository across renames and reconnections. A repository's ID is unique only on its server. */
export function repositoryKey({ url, repositoryId }: Pick<GitHead, "url" | "repositoryId">): string {
  return `${new URL(url).host}/${repositoryId}`;
}

/** The heads of one pull request have the same key in all projects. */
export function pullRequestKey(head: GitHead): string {
  return `${repositoryKey(head)}#${head.pullRequest?.number}`;
}

/** Names the repository as the actor of the deployments and removals that it causes. */
export function gitActor({ url }: GitHead): string {
  const { host, pathname } = new URL(url);
  return `${host}${pathname}`.slice(0, ACTOR_LENGTH_MAX);
}
