// The parts of a Git host that differ between providers. `openGitHost` adds the rules that they share.

import type { CommitStatus, MergeCheck, PullRequest, ReportedStatus } from "../model/interfaces/git-host.ts";
import type { ApiQuery } from "./api-client.ts";

/** Gitea's default maximum. GitHub and GitLab allow 100. */
export const PAGE_SIZE = 50;

export interface ProviderApi {
  /** The user name that accompanies the token in Git's HTTP authentication. */
  readonly gitUser: string;
  /** The part of a pull request's web URL between the repository and the number. */
  readonly pullRequestWebPath: string;
  /** The result's `path` is the repository's current path, such as `acme/shop`. */
  readonly repository: ApiQuery<{
    readonly id: string;
    readonly defaultBranch: string;
    readonly path: string;
  }>;
  branchHead(branch: string, signal: AbortSignal): Promise<string | undefined>;
  /** Oldest first, so that new and updated pull requests do not shift the pages. An entry without a head commit is undefined. */
  pullRequestPage(page: number): ApiQuery<readonly (ListedPullRequest | undefined)[]>;
  pullRequest(number: number): ApiQuery<{ readonly isClosed: boolean }>;
  mergeBase(pull: PullRequest, signal: AbortSignal): Promise<string | undefined>;
  /** Calls `readPulls` only if a check may exist. */
  mergeChecks(
    readPulls: () => Promise<readonly PullRequest[]>,
    signal: AbortSignal,
  ): Promise<readonly MergeCheck[]>;
  /** The current statuses of a commit. */
  statusPage(commit: string, page: number): ApiQuery<readonly ReportedStatus[]>;
  postStatus(status: CommitStatus, signal: AbortSignal): Promise<void>;
}

export type ListedPullRequest = Omit<PullRequest, "url">;

/** Encodes a name for a URL's path, and keeps its slashes. */
export function encodePath(name: string): string {
  return encodeURIComponent(name).replaceAll("%2F", "/");
}
