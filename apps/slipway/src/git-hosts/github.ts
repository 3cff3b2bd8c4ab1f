// The REST API of GitHub and GitHub Enterprise.

import type { ReportedStatus } from "../model/interfaces/git-host.ts";
import type { ApiClient } from "./api-client.ts";
import { readMergeQueues } from "./github-merge-queues.ts";
import {
  commitField,
  field,
  idField,
  listItems,
  optionalCommitField,
  optionalTextField,
  shorten,
  textField,
} from "./json-fields.ts";
import { encodePath, PAGE_SIZE, type ListedPullRequest, type ProviderApi } from "./provider-api.ts";

const DESCRIPTION_LENGTH_MAX = 140;

export function gitHubApi(client: ApiClient, repositoryPath: string): ProviderApi {
  const root = `/repos/${repositoryPath}`;
  // Unlike `/commits` and `/branches`, this endpoint resolves neither tags nor a branch's former name. An empty repository
  // returns 409.
  const branchHead: ProviderApi["branchHead"] = (branch, signal) =>
    client.find(
      {
        path: `${root}/git/ref/heads/${encodePath(branch)}`,
        parse: (json) => commitField(json, "object.sha"),
      },
      [404, 409],
      signal,
    );
  return {
    gitUser: "x-access-token",
    pullRequestWebPath: "pull",
    repository: {
      path: root,
      parse: (json) => ({
        id: String(idField(json, "id")),
        defaultBranch: textField(json, "default_branch"),
        path: textField(json, "full_name"),
      }),
    },
    branchHead,
    pullRequestPage: (page) => ({
      path: `${root}/pulls?state=open&sort=created&direction=asc&per_page=${PAGE_SIZE}&page=${page}`,
      parse: (json) => listItems(json).map(parseGitHubPullRequest),
    }),
    pullRequest: (number) => ({
      path: `${root}/pulls/${number}`,
      parse: (json) => ({ isClosed: textField(json, "state") === "closed" }),
    }),
    async mergeBase(pull, signal) {
      // Compare commit IDs, because a tag can have the name of the base branch.
      const base = await branchHead(pull.baseBranch, signal);
      if (base === undefined) return undefined;
      const path = `${root}/compare/${base}...${pull.commit}?per_page=1`;
      return client.find(
        { path, parse: (json) => commitField(json, "merge_base_commit.sha") },
        [404, 422],
        signal,
      );
    },
    mergeChecks: (readPulls, signal) => readMergeQueues(client, root, readPulls, signal),
    statusPage: (commit, page) => ({
      path: `${root}/commits/${commit}/status?per_page=${PAGE_SIZE}&page=${page}`,
      parse: (json) => listItems(field(json, "statuses")).map((each) => parseGitHubStatus(each, "state")),
    }),
    postStatus({ commit, context, state, description, url }, signal) {
      // GitHub rejects characters that take four bytes in UTF-8, such as most emoji.
      const text = shorten(
        description.replaceAll(/[\u{10000}-\u{10FFFF}]/gu, "\uFFFD"),
        DESCRIPTION_LENGTH_MAX,
      );
      return client.post(
        `${root}/statuses/${commit}`,
        { context, state, description: text, target_url: url },
        signal,
      );
    },
  };
}

export function parseGitHubStatus(json: unknown, stateField: string): ReportedStatus {
  const state = field(json, stateField);
  return {
    context: textField(json, "context"),
    state: state === "pending" || state === "success" ? state : "failure",
    description: optionalTextField(json, "description") ?? "",
    url: optionalTextField(json, "target_url"),
  };
}

export function parseGitHubPullRequest(json: unknown): ListedPullRequest | undefined {
  const commit = optionalCommitField(json, "head.sha");
  if (commit === undefined) return undefined;
  return {
    number: idField(json, "number"),
    title: textField(json, "title"),
    branch: textField(json, "head.ref"),
    baseBranch: textField(json, "base.ref"),
    commit,
    // `head.repo` is null after the fork is deleted.
    isFork: field(json, "head.repo.id") !== idField(json, "base.repo.id"),
  };
}
