// What Slipway reads from and reports to the server that hosts a connected repository.

export const GIT_PROVIDERS = ["github", "gitlab", "gitea"] as const;

export type GitProvider = (typeof GIT_PROVIDERS)[number];

export interface GitHostAddress {
  readonly provider: GitProvider;
  /** The repository's normalized web URL, without `.git` or a trailing slash. Equal URLs identify the same repository. */
  readonly url: string;
  /** The root of the REST API, without a trailing slash, such as `https://gitlab.com/api/v4`. */
  readonly apiUrl: string;
}

/** A pull request or, in GitLab, a merge request. The title and the branch names are untrusted text. */
export interface PullRequest {
  readonly number: number;
  readonly title: string;
  readonly branch: string;
  readonly baseBranch: string;
  readonly commit: string;
  readonly url: string;
  /** False only if the provider's repository IDs show that the head is a branch of the connected repository. */
  readonly isFork: boolean;
}

export interface CommitStatus {
  readonly commit: string;
  /** The name of the status. A status replaces the commit's earlier status of the same name. */
  readonly context: string;
  readonly state: "pending" | "success" | "failure";
  /** Marks a failure whose deployment was held, or ended before it had a result. Only GitLab shows the difference. */
  readonly isCancelled?: true | undefined;
  /** The client shortens it to the provider's limit. */
  readonly description: string;
  readonly url?: string | undefined;
  /** GitLab attaches the status to the newest pipeline of this branch or merge request ref. */
  readonly branch?: string | undefined;
}

/** A status as the provider reports it. Only GitLab reports a branch and a pipeline. */
export interface ReportedStatus extends Omit<CommitStatus, "commit"> {
  readonly pipeline?: number;
}

/** Where the provider looks for statuses before it merges a pull request: a merge queue's commit, or a GitLab pipeline. */
export interface MergeCheck {
  readonly pull: PullRequest;
  /** The pull request's head, or a commit that the provider has created from it. */
  readonly commit: string;
  readonly branch: string;
  readonly pipeline?: number;
}

/** One repository at a provider. Every request has a timeout. The methods throw only `GitHostError`, also after an abort. */
export interface GitHost {
  /** The ID stays the same when the repository is renamed. */
  repository(signal: AbortSignal): Promise<{ readonly id: string; readonly defaultBranch: string }>;
  /** Returns undefined only if the repository is readable and has no such branch. */
  branchHead(branch: string, signal: AbortSignal): Promise<string | undefined>;
  /**
   * Reads all pages, or throws. The result is sorted by number. Pages are not a snapshot, so only `pullRequestState` proves that an
   * absent pull request is closed.
   */
  openPullRequests(signal: AbortSignal): Promise<readonly PullRequest[]>;
  /** A merged pull request is "closed". "missing" means that the repository's pull requests are readable and lack this one. */
  pullRequestState(number: number, signal: AbortSignal): Promise<"open" | "closed" | "missing">;
  /** The newest commit that the pull request shares with its base branch, if the provider knows one. */
  mergeBase(pull: PullRequest, signal: AbortSignal): Promise<string | undefined>;
  /** May return only some of the checks. Repeated calls reach all of them. */
  mergeChecks(signal: AbortSignal): Promise<readonly MergeCheck[]>;
  /** The commit's current statuses. GitLab has one of each name per pipeline, and lists the oldest first. */
  statuses(commit: string, signal: AbortSignal): Promise<readonly ReportedStatus[]>;
  /** Whether the commit's current status of this name is pending. */
  isStatusPending(status: Pick<CommitStatus, "commit" | "context">, signal: AbortSignal): Promise<boolean>;
  /** Safe to repeat. */
  postStatus(status: CommitStatus, signal: AbortSignal): Promise<void>;
  /** For `git fetch`. `authorization` is the value of the Authorization header, and is as secret as the token. */
  readonly remote: { readonly url: string; readonly authorization: string };
}

/** "unreachable" includes server errors and unusable responses. "rejected" means that repeating the request will not help. */
type GitHostErrorKind =
  | "unauthorized"
  | "forbidden"
  | "not_found"
  | "pull_requests_unreadable"
  | "rate_limited"
  | "unreachable"
  | "rejected";

/** The message never contains the token. */
export class GitHostError extends Error {
  override readonly name = "GitHostError";
  readonly kind: GitHostErrorKind;
  /** When a rate limit ends, in milliseconds since the epoch. Until then, the client fails without sending requests. */
  readonly retryAt: number | undefined;

  constructor(kind: GitHostErrorKind, message: string, retryAt?: number) {
    super(message);
    this.kind = kind;
    this.retryAt = retryAt;
  }
}
