// The REST API of Gitea, which has GitHub's format for repositories and statuses.

import type { ApiClient, ApiQuery } from "./api-client.ts";
import { gitHubApi, parseGitHubPullRequest, parseGitHubStatus } from "./github.ts";
import { commitField, field, listItems, optionalCommitField, textField } from "./json-fields.ts";
import { encodePath, PAGE_SIZE, type ListedPullRequest, type ProviderApi } from "./provider-api.ts";

export function giteaApi(client: ApiClient, repositoryPath: string): ProviderApi {
  const root = `/repos/${repositoryPath}`;
  const pullRequest = (number: number): ApiQuery<{ isClosed: boolean; mergeBase: string | undefined }> => ({
    path: `${root}/pulls/${number}`,
    parse: (json) => ({
      isClosed: textField(json, "state") === "closed",
      mergeBase: optionalCommitField(json, "merge_base"),
    }),
  });
  return {
    ...gitHubApi(client, repositoryPath),
    pullRequestWebPath: "pulls",
    branchHead: (branch, signal) =>
      client.find(
        {
          path: `${root}/branches/${encodePath(branch)}`,
          // A redirect from a branch's former name must not hide that the branch is gone.
          parse: (json) => (textField(json, "name") === branch ? commitField(json, "commit.id") : undefined),
        },
        [404],
        signal,
      ),
    pullRequestPage: (page) => ({
      path: `${root}/pulls?state=open&sort=oldest&limit=${PAGE_SIZE}&page=${page}`,
      parse: (json) => listItems(json).map(parsePullRequest),
    }),
    pullRequest,
    statusPage: (commit, page) => ({
      path: `${root}/commits/${commit}/status?limit=${PAGE_SIZE}&page=${page}`,
      // An empty page has null in place of the list.
      parse: (json) =>
        listItems(field(json, "statuses") ?? []).map((each) => parseGitHubStatus(each, "status")),
    }),
    // Gitea reads the statuses of the pull request's head.
    mergeChecks: () => Promise.resolve([]),
    mergeBase: async (pull, signal) =>
      (await client.find(pullRequest(pull.number), [404], signal))?.mergeBase,
  };
}

function parsePullRequest(json: unknown): ListedPullRequest | undefined {
  // Gitea lists null in place of a pull request that it cannot load.
  const pull = json === null ? undefined : parseGitHubPullRequest(json);
  if (pull === undefined) return undefined;
  // Any user with read access can open a pull request by pushing to `refs/for/BRANCH` (the AGit workflow). Its head has the
  // repository's own ID, but no branch.
  const hasBranch = field(json, "head.label") !== "" && pull.branch !== `refs/pull/${pull.number}/head`;
  return { ...pull, isFork: pull.isFork || !hasBranch };
}
