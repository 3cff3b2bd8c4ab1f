// Implements `GitHost` on the API of any provider.

import {
  GitHostError,
  type GitHost,
  type GitHostAddress,
  type PullRequest,
  type ReportedStatus,
} from "../model/interfaces/git-host.ts";
import { ApiClient } from "./api-client.ts";
import { giteaApi } from "./gitea.ts";
import { gitHubApi } from "./github.ts";
import { gitLabApi } from "./gitlab.ts";
import { encodePath, type ProviderApi } from "./provider-api.ts";
import { repositoryLocation } from "./repository-address.ts";

const PROVIDER_APIS = { github: gitHubApi, gitlab: gitLabApi, gitea: giteaApi };
const PAGES_MAX = 100;

/** Sends no request. Keep the result for as long as the token is valid, because it remembers ETags and rate limits. */
export function openGitHost(address: GitHostAddress, token: string, now: () => number = Date.now): GitHost {
  const location = repositoryLocation(address);
  const client = new ApiClient(address.apiUrl, token, now);
  const api = PROVIDER_APIS[address.provider](client, location.path);
  const authorization = `Basic ${Buffer.from(`${api.gitUser}:${token}`).toString("base64")}`;
  // Follows renames, so that Git needs no redirect. The origin never comes from a response.
  let currentUrl = address.url;
  const repository: GitHost["repository"] = async (signal) => {
    const { id, defaultBranch, path } = await client.get(api.repository, signal);
    currentUrl = `${location.root}/${encodePath(path)}`;
    return { id, defaultBranch };
  };
  return {
    repository,
    async branchHead(branch, signal) {
      const head = isAddressable(branch) ? await api.branchHead(branch, signal) : undefined;
      // A private repository that the token cannot read returns the same 404 as a missing branch.
      if (head === undefined || client.wasRedirected) await repository(signal);
      return head;
    },
    async openPullRequests(signal) {
      try {
        return await readAllPages(client, api, currentUrl, signal);
      } catch (error) {
        if (!(error instanceof GitHostError) || !["not_found", "forbidden"].includes(error.kind)) throw error;
        // This request throws if the token has lost access to the whole repository.
        await repository(signal);
        throw new GitHostError(
          "pull_requests_unreadable",
          "The repository's pull requests are disabled, or the token may not read them.",
        );
      }
    },
    async pullRequestState(number, signal) {
      const pull = await client.find(api.pullRequest(number), [404], signal);
      if (pull !== undefined) return pull.isClosed ? "closed" : "open";
      // This request throws if the 404 was caused by lost access.
      await client.get(api.pullRequestPage(1), signal);
      return "missing";
    },
    mergeBase: (pull, signal) => api.mergeBase(pull, signal),
    mergeChecks: (signal) => api.mergeChecks(() => readAllPages(client, api, currentUrl, signal), signal),
    statuses: (commit, signal) => readStatuses(client, api, commit, signal),
    async isStatusPending({ commit, context }, signal) {
      const statuses = await readStatuses(client, api, commit, signal);
      return statuses.some((each) => each.context === context && each.state === "pending");
    },
    postStatus: (status, signal) => api.postStatus(status, signal),
    get remote() {
      return { url: `${currentUrl}.git`, authorization };
    },
  };
}

async function readStatuses(
  client: ApiClient,
  api: ProviderApi,
  commit: string,
  signal: AbortSignal,
): Promise<ReportedStatus[]> {
  const statuses: ReportedStatus[] = [];
  for (let page = 1; page <= PAGES_MAX; page++) {
    const entries = await client.get(api.statusPage(commit, page), signal);
    if (entries.length === 0) break;
    statuses.push(...entries);
  }
  return statuses;
}

/** Git forbids the names that fail this check. In a URL, they would select another resource. */
function isAddressable(branch: string): boolean {
  return branch.isWellFormed() && branch.split("/").every((part) => part !== "" && !part.startsWith("."));
}

/**
 * Only an empty page ends the list. A short page does not, because a server can lower the page size. The Link header is not
 * used: it can name another origin, and the ETag of a full last page stays valid when a further page appears.
 */
async function readAllPages(
  client: ApiClient,
  api: ProviderApi,
  repositoryUrl: string,
  signal: AbortSignal,
): Promise<PullRequest[]> {
  // A pull request can appear on two pages if an older one is reopened between the requests.
  const pulls = new Map<number, PullRequest>();
  for (let page = 1; page <= PAGES_MAX + 1; page++) {
    const entries = await client.get(api.pullRequestPage(page), signal);
    if (entries.length === 0) return [...pulls.values()].toSorted((a, b) => a.number - b.number);
    for (const pull of entries.filter((entry) => entry !== undefined))
      pulls.set(pull.number, { ...pull, url: `${repositoryUrl}/${api.pullRequestWebPath}/${pull.number}` });
  }
  throw new GitHostError(
    "rejected",
    `The repository has more than ${PAGES_MAX} pages of open pull requests. Close some, or turn previews off.`,
  );
}
