/** The connection between a repository at a Git host and the projects that deploy from it. Times are in epoch milliseconds. */

import type { BranchLag } from "./branch-lag.ts";
import type { GitPause } from "./git-pause.ts";
import type { GitHostAddress, GitHostError } from "./interfaces/git-host.ts";
import type { ProjectScope } from "./token-scope.ts";

/** All projects of a repository share one connection. Its address changes only together with its token. */
export interface GitConnection extends GitHostAddress {
  readonly id: string;
  /** The provider's ID of the repository when a project was last connected. */
  readonly repositoryId: string;
  readonly sealedToken: string;
  /** The secret that authenticates webhook deliveries. */
  readonly sealedSecret: string;
  /** The address at which the provider and its users reach Slipway, without a trailing slash. */
  readonly slipwayUrl: string;
  readonly createdAt: number;
}

/** With "isolated", a pull request may build only in a build Job. With "unisolated", it may also build on Slipway's machine. */
export const GIT_PREVIEW_MODES = ["off", "isolated", "unisolated"] as const;

/** Says what one project deploys from a connection. */
export interface GitLink {
  readonly projectId: string;
  readonly connection: string;
  /** The branch that deploys to production. */
  readonly branch: string;
  /** The application's directory in the repository. The default is the root. */
  readonly folder?: string;
  /** Normalized paths from the repository's root. If the list is empty, every commit deploys. */
  readonly watch: readonly string[];
  readonly previews: (typeof GIT_PREVIEW_MODES)[number];
  /** The other repositories that may provide submodules and Git LFS files, as URLs without `.git` or a trailing slash. */
  readonly allowedRepositories?: readonly string[];
  /** The scope of the token that connected the project. It limits the images that its deployments may use. */
  readonly scope?: ProjectScope;
}

export interface GitProblem {
  readonly kind:
    | GitHostError["kind"]
    | "wrong_secret"
    | "repository_replaced"
    | "branch_missing"
    | "pull_request_missing"
    | "held_after_restore"
    | "previews_not_isolated"
    | "path_missing"
    | "fetch_failed"
    | "git_unsupported"
    | "polling_failed"
    | "removal_failed"
    | "deploy_rejected"
    | "internal";
  readonly message: string;
  readonly since: number;
  readonly retryAt?: number;
  /** For "branch_missing", the repository's default branch, if it has one. */
  readonly defaultBranch?: string;
}

/** The activity that found a problem. Each origin has at most one problem, and clears only its own. */
export type GitProblemOrigin = "polling" | "sync" | "status" | "webhook" | `project/${string}`;

export interface GitProblemView extends GitProblem {
  /** What the user should do next. */
  readonly action: string;
}

export interface GitConnectionView
  extends GitHostAddress, Pick<GitLink, "branch" | "folder" | "watch" | "previews" | "allowedRepositories"> {
  /** The ID that the sources of its deployments name. */
  readonly connection: string;
  readonly webhookUrl: string;
  /** True if the server runs with `--pause-automation`. */
  readonly isPaused: boolean;
  /** Set while a user has paused this project's automatic deployments. */
  readonly pause?: GitPause;
  readonly behind?: BranchLag;
  readonly problems: readonly GitProblemView[];
}

export interface PullRequestView {
  readonly number: number;
  readonly title: string;
  readonly url: string;
  readonly branch: string;
}

/** A repeated request changes only the fields that it has. An empty `folder` selects the repository's root. */
export interface GitConnectRequest extends Partial<
  Pick<GitLink, "branch" | "folder" | "watch" | "previews" | "allowedRepositories">
> {
  readonly url: string;
  readonly provider?: GitHostAddress["provider"];
  readonly apiUrl?: string;
  readonly token?: string;
  readonly slipwayUrl?: string;
  /** The contents of a `.env` file, whose variables become secrets of production. */
  readonly variables?: string;
}

export interface GitConnectResult {
  readonly project: string;
  readonly git: GitConnectionView;
  /** The head of the production branch. */
  readonly commit: string;
  /** True if `commit` deploys now. False if it was already requested, if deployments are paused, or if that depends on the watched paths. */
  readonly isNewSource: boolean;
  /** True if `commit` does not deploy, because it is newer than a restored backup. */
  readonly isHeld: boolean;
  /** True if the project was connected with another webhook URL and secret before. */
  readonly isWebhookReplaced: boolean;
  /** False if pull requests would build on Slipway's machine. */
  readonly hasBuildJobs: boolean;
  /** Describes the import of `variables`, if the request had them. */
  readonly variablesNote?: string;
  readonly webhook: { readonly url: string; readonly secret: string };
}

export interface GitDisconnectResult {
  readonly url: string;
  readonly webhookUrl: string;
  /** True if other projects still use the connection, with its token and webhook. */
  readonly isShared: boolean;
  /** True if the server runs with `--pause-automation`. It may then be a copy, whose original needs the token and the webhook. */
  readonly isPaused: boolean;
  /** The names of the pull requests' previews, which are no longer deleted when their pull requests close. */
  readonly previews: readonly string[];
}

/** The cipher context of a connection's token or webhook secret. */
export function gitSecretContext(connection: string, value: "token" | "secret"): string {
  return `git-connection/${connection}/${value}`;
}
