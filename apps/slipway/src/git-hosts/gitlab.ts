// The REST API of GitLab.com and self-managed GitLab.

import { GitHostError, type CommitStatus, type ReportedStatus } from "../model/interfaces/git-host.ts";
import type { ApiClient } from "./api-client.ts";
import { GitLabMergeRequests } from "./gitlab-merge-requests.ts";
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
  const mergeRequests = new GitLabMergeRequests(client, root);
  return {
    gitUser: "oauth2",
    pullRequestWebPath: "-/merge_requests",
    repository,
    branchHead,
    pullRequestPage: (page) => ({
      path: `${root}/merge_requests?state=opened&order_by=created_at&sort=asc&per_page=${PAGE_SIZE}&page=${page}`,
      parse: (json) => listItems(json).map(parseMergeRequest),
    }),
    pullRequest: (number) => mergeRequests.query(number),
    async mergeBase(pull, signal) {
      // Compare commit IDs, because a tag can have the name of the base branch.
      const base = await branchHead(pull.baseBranch, signal);
      return base && mergeRequests.mergeBase(base, pull.commit, signal);
    },
    mergeChecks: async (readPulls, signal) => mergeRequests.headPipelines(await readPulls(), signal),
    statusPage: (commit, page) => ({
      // The other stages hold the jobs of GitLab CI.
      path: `${root}/repository/commits/${commit}/statuses?stage=external&per_page=${PAGE_SIZE}&page=${page}`,
      parse: (json) => listItems(json).map(parseJob),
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

function parseJob(json: unknown): ReportedStatus {
  const state = field(json, "status");
  const pipeline = field(json, "pipeline_id");
  return {
    context: textField(json, "name"),
    state: state === "pending" || state === "success" ? state : "failure",
    ...(state === "canceled" && { isCancelled: true }),
    description: optionalTextField(json, "description") ?? "",
    url: optionalTextField(json, "target_url"),
    branch: optionalTextField(json, "ref"),
    ...(typeof pipeline === "number" && { pipeline }),
  };
}

/**
 * A status is a job in one of the commit's pipelines. GitLab defaults to the newest pipeline of the ref, so a result must name
 * the pipeline of each pending job, or that job could stay pending.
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
      parse: (json) => listItems(json).filter((job) => field(job, "status") === "pending"),
    },
    signal,
  );
  // Like a failed job, a canceled one keeps its pipeline from succeeding.
  const failure = status.isCancelled === true ? "canceled" : "failed";
  const body = {
    name,
    ref,
    state: state === "failure" ? failure : state,
    description: shorten(status.description, FIELD_LENGTH_MAX),
    target_url: omitIfTooLong(status.url),
  };
  const path = `${project}/statuses/${commit}`;
  if (pending.length === 0) return client.post(path, body, signal);
  if (state !== "pending") {
    for (const job of pending)
      await client.post(path, { ...body, pipeline_id: field(job, "pipeline_id") }, signal);
    return;
  }
  // A newer pipeline may lack the job. Otherwise, GitLab rejects "pending" for the job that is already pending.
  await client.post(path, body, signal).catch((error: unknown) => {
    if (!(error instanceof GitHostError) || error.kind !== "rejected") throw error;
  });
}

function omitIfTooLong(text: string | undefined): string | undefined {
  return text !== undefined && text.length <= FIELD_LENGTH_MAX ? text : undefined;
}
