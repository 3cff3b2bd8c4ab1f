// The REST API of GitLab.com and self-managed GitLab.

import type { CommitStatus } from "../model/interfaces/git-host.ts";
import type { ApiClient } from "./api-client.ts";
import {
  commitField,
  field,
  idField,
  listItems,
  optionalCommitField,
  shorten,
  textField,
} from "./json-fields.ts";
import { PAGE_SIZE, type ListedPullRequest, type ProviderApi } from "./provider-api.ts";

/** Applies to the description, the URL and the branch of a status. */
const FIELD_LENGTH_MAX = 255;

export function gitLabApi(client: ApiClient, repositoryPath: string): ProviderApi {
  const root = `/projects/${encodeURIComponent(repositoryPath)}`;
  const repository: ProviderApi["repository"] = {
    path: root,
    parse: (json) => ({
      id: String(idField(json, "id")),
      // The field can be null in an empty project, and is absent if the token may not read the code.
      defaultBranch:
        typeof field(json, "default_branch") === "string" ? textField(json, "default_branch") : "main",
      path: textField(json, "path_with_namespace"),
    }),
  };
  const branchHead: ProviderApi["branchHead"] = (branch, signal) =>
    client.find(
      {
        path: `${root}/repository/branches/${encodeURIComponent(branch)}`,
        parse: (json) => commitField(json, "commit.id"),
      },
      [404],
      signal,
    );
  return {
    gitUser: "oauth2",
    pullRequestWebPath: "-/merge_requests",
    repository,
    branchHead,
    pullRequestPage: (page) => ({
      path: `${root}/merge_requests?state=opened&order_by=created_at&sort=asc&per_page=${PAGE_SIZE}&page=${page}`,
      parse: (json) => listItems(json).map(parseMergeRequest),
    }),
    pullRequest: (number) => ({
      path: `${root}/merge_requests/${number}`,
      // The state is "locked" during a merge, and returns to "opened" if the merge fails.
      parse: (json) => ({ isClosed: ["closed", "merged"].includes(textField(json, "state")) }),
    }),
    async mergeBase(pull, signal) {
      // Compare commit IDs, because a tag can have the name of the base branch.
      const base = await branchHead(pull.baseBranch, signal);
      if (base === undefined) return undefined;
      const path = `${root}/repository/merge_base?refs[]=${base}&refs[]=${pull.commit}`;
      return client.find({ path, parse: (json) => commitField(json, "id") }, [400, 404], signal);
    },
    statusPage: (commit, page) => ({
      path: `${root}/repository/commits/${commit}/statuses?per_page=${PAGE_SIZE}&page=${page}`,
      parse: (json) =>
        listItems(json).map((job) => ({
          context: textField(job, "name"),
          isPending: field(job, "status") === "pending",
        })),
    }),
    async postStatus(status, signal) {
      // GitLab redirects only GET requests after a rename, so a POST needs the project's ID.
      const { id } = await client.get(repository, signal);
      await postPipelineStatus(client, `/projects/${id}`, status, signal);
    },
  };
}

function parseMergeRequest(json: unknown): ListedPullRequest | undefined {
  const commit = optionalCommitField(json, "sha");
  if (commit === undefined) return undefined;
  return {
    number: idField(json, "iid"),
    title: textField(json, "title"),
    branch: textField(json, "source_branch"),
    baseBranch: textField(json, "target_branch"),
    commit,
    isFork: field(json, "source_project_id") !== idField(json, "target_project_id"),
  };
}

/**
 * A status is a job in one of the commit's pipelines. GitLab rejects "pending" for a job that is already pending. It also
 * defaults to the newest pipeline, so a result must name the pipeline of the pending job, or that job could stay pending.
 */
async function postPipelineStatus(
  client: ApiClient,
  project: string,
  status: CommitStatus,
  signal: AbortSignal,
): Promise<void> {
  const { commit, context: name, state } = status;
  const ref = omitIfTooLong(status.branch);
  const filter = new URLSearchParams({ name, ...(ref !== undefined && { ref }) }).toString();
  const pending = await client.get(
    {
      path: `${project}/repository/commits/${commit}/statuses?${filter}&per_page=${PAGE_SIZE}`,
      parse: (json) => listItems(json).find((job) => field(job, "status") === "pending"),
    },
    signal,
  );
  if (state === "pending" && pending !== undefined) return;
  const body = {
    name,
    ref,
    state: state === "failure" ? "failed" : state,
    description: shorten(status.description, FIELD_LENGTH_MAX),
    target_url: omitIfTooLong(status.url),
    pipeline_id: field(pending, "pipeline_id"),
  };
  await client.post(`${project}/statuses/${commit}`, body, signal);
}

function omitIfTooLong(text: string | undefined): string | undefined {
  return text !== undefined && text.length <= FIELD_LENGTH_MAX ? text : undefined;
}
