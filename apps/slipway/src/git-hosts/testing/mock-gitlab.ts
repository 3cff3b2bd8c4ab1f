// A mock of GitLab's REST API and webhooks, for a project in a subgroup. It has not been compared with a real server.

import { randomUUID } from "node:crypto";

import type { GitHostAddress } from "../../model/interfaces/git-host.ts";
import { type MockDelivery, type MockEvent, MockGitHost, type MockPullRequest } from "./mock-git-host.ts";
import { MockPipelines, type MockPipeline } from "./mock-gitlab-pipelines.ts";
import { json, type MockRequest, type MockResponse, paginate } from "./mock-http.ts";
import type { PostedStatus, TestGitHostOptions } from "./test-git-host.ts";

const PROJECT = {
  id: 5201,
  path_with_namespace: "team/web/shop",
  visibility: "private",
  default_branch: "main",
};
const FORK_ID = 5202;
const TEXT_LENGTH_MAX = 255;
const STATES = new Map<string, PostedStatus["state"]>([
  ["pending", "pending"],
  ["running", "pending"],
  ["success", "success"],
  ["skipped", "success"],
  ["failed", "failure"],
  ["canceled", "failure"],
]);

export function startMockGitLab(options: TestGitHostOptions = {}): Promise<MockGitLab> {
  return new MockGitLab().start(options);
}

function notFound(subject: string): MockResponse {
  return json(404, { message: `404 ${subject} Not Found` });
}

export class MockGitLab extends MockGitHost {
  readonly #pipelines = new MockPipelines();

  get address(): GitHostAddress {
    return {
      provider: "gitlab",
      url: `${this.origin}/${PROJECT.path_with_namespace}`,
      apiUrl: `${this.origin}/api/v4`,
    };
  }

  async statuses(commit: string): Promise<readonly PostedStatus[]> {
    const statuses = this.#pipelines
      .jobs(commit)
      .flatMap(({ stage, status, name, description, target_url: url }) =>
        stage === "external"
          ? { context: name, state: STATES.get(status) ?? "failure", description, ...(url && { url }) }
          : [],
      );
    return statuses.toSorted((a, b) => a.context.localeCompare(b.context));
  }

  /** Adds a pipeline of GitLab CI for a merge request's head. Its tests have passed. */
  passTests(number: number, kind: "branch" | "merge request" | "merged results"): MockPipeline {
    const { commit, branch, base } = this.pulls[number - 1];
    const isMerged = kind === "merged results";
    const sha = isMerged ? this.repository.merge(`refs/heads/${base}`, commit, `Merge ${branch}`) : commit;
    const ref = kind === "branch" ? branch : `refs/merge-requests/${number}/${isMerged ? "merge" : "head"}`;
    const pipeline = this.#pipelines.create({ sha, ref, sourceSha: commit });
    this.#pipelines.setJob(pipeline, { stage: "test", name: "test", status: "success", description: "" });
    return pipeline;
  }

  /** The status that "Pipelines must succeed" reads. Only "success" allows the merge. */
  mergeCheck(number: number): string | undefined {
    const pull = this.pulls[number - 1];
    const head = this.#pipelines.head(pull);
    return head?.sourceSha === pull.commit ? this.#pipelines.describe(head).status : undefined;
  }

  protected pullRef(number: number): string {
    return `refs/merge-requests/${number}/head`;
  }

  protected delivery(event: MockEvent, secret: string): MockDelivery {
    const fields =
      event.kind === "push"
        ? { object_kind: "push", ref: event.ref, before: event.before, after: event.after }
        : {
            object_kind: "merge_request",
            object_attributes: { ...this.#describe(event.pull), action: event.kind },
          };
    const headers = {
      "content-type": "application/json",
      "idempotency-key": randomUUID(),
      "x-gitlab-event": event.kind === "push" ? "Push Hook" : "Merge Request Hook",
      "x-gitlab-event-uuid": randomUUID(),
      "x-gitlab-token": secret,
    };
    return { headers, body: JSON.stringify({ ...fields, project: PROJECT }) };
  }

  protected handleApi(request: MockRequest): MockResponse {
    const { authorization = "", "private-token": privateToken } = request.headers;
    const presented = privateToken ?? /^bearer (\S+)$/i.exec(authorization)?.[1];
    if (presented === undefined) return notFound("Project");
    const token = this.tokens.get(String(presented));
    if (token === undefined) return json(401, { message: "401 Unauthorized" });
    if (Date.now() < this.limitedUntil) {
      const headers = {
        "content-type": "text/plain",
        "ratelimit-remaining": "0",
        "ratelimit-reset": String(Math.ceil(this.limitedUntil / 1_000)),
        "retry-after": String(Math.ceil((this.limitedUntil - Date.now()) / 1_000)),
      };
      return { status: 429, headers, body: "Retry later\n" };
    }
    if (token.isReadOnly && request.method !== "GET") return json(403, { error: "insufficient_scope" });
    return this.#route(request);
  }

  /** A slash in a project's path or a branch's name must be encoded. */
  #route(request: MockRequest): MockResponse {
    const { method, url } = request;
    const [project, ...segments] = url.pathname.replace("/api/v4/projects/", "").split("/");
    if (
      ![String(PROJECT.id), PROJECT.path_with_namespace].includes(decodeURIComponent(project).toLowerCase())
    )
      return notFound("Project");
    const last = segments.at(-1) ?? "";
    const name = decodeURIComponent(last);
    switch (`${method} /${segments.join("/")}`) {
      case "GET /":
        return json(200, { ...PROJECT, web_url: this.address.url });
      case `GET /repository/branches/${last}`: {
        const id = this.branchHead(name);
        return id === undefined ? notFound("Branch") : json(200, { name, commit: { id } });
      }
      case "GET /repository/merge_base": {
        const [one = "", other = ""] = url.searchParams.getAll("refs[]");
        const id = this.repository.mergeBase(one, other);
        return id === undefined ? json(400, { message: "Could not find ref" }) : json(200, { id });
      }
      case "GET /merge_requests":
        return this.#listMergeRequests(url);
      case `GET /merge_requests/${last}`: {
        const pull = this.pulls.find(({ number }) => String(number) === name);
        if (pull === undefined) return notFound("Merge Request");
        const refs = { base_sha: this.repository.mergeBase(pull.base, pull.commit), head_sha: pull.commit };
        const head = this.#pipelines.head(pull);
        const pipeline = head === undefined ? null : this.#pipelines.describe(head);
        return json(200, { ...this.#describe(pull), diff_refs: refs, head_pipeline: pipeline });
      }
      case "GET /pipelines":
        return this.#page(this.#pipelines.list(url.searchParams.get("order_by")), url);
      case `GET /repository/commits/${segments[2]}/statuses`:
        return this.#listStatuses(segments[2], url);
      case `POST /statuses/${last}`:
        return this.#setStatus(name, request);
      default:
        return json(404, { error: "404 Not Found" });
    }
  }

  #listMergeRequests(url: URL): MockResponse {
    const state = url.searchParams.get("state") ?? "all";
    if (!["all", "opened", "closed", "locked", "merged"].includes(state))
      return json(400, { error: "state does not have a valid value" });
    const pulls = this.pulls
      .map((pull) => this.#describe(pull))
      .filter((pull) => state === "all" || pull.state === state);
    return this.#page(url.searchParams.get("sort") === "asc" ? pulls : pulls.toReversed(), url);
  }

  #listStatuses(sha: string, url: URL): MockResponse {
    if (!this.repository.hasCommit(sha)) return notFound("Commit");
    const jobs = this.#pipelines
      .jobs(sha)
      .filter((job) =>
        (["ref", "name", "stage"] as const).every(
          (name) => (url.searchParams.get(name) ?? job[name]) === job[name],
        ),
      );
    return this.#page(jobs, url);
  }

  /** The totals are absent, as they are for long lists. */
  #page(all: readonly object[], url: URL): MockResponse {
    const { items, page, next = "", link } = paginate(all, url, 20, this.pageSizeMax);
    return json(200, items, { link, "x-page": String(page), "x-next-page": String(next) });
  }

  #describe({ number, title, state, branch, base, commit, isFork }: MockPullRequest) {
    return {
      id: 70_000 + number,
      iid: number,
      title,
      state: state === "open" ? "opened" : state,
      sha: commit,
      source_branch: branch,
      target_branch: base,
      project_id: PROJECT.id,
      source_project_id: isFork ? FORK_ID : PROJECT.id,
      target_project_id: PROJECT.id,
      web_url: `${this.address.url}/-/merge_requests/${number}`,
    };
  }

  #setStatus(commit: string, { url: { searchParams }, headers, body }: MockRequest): MockResponse {
    const isJson = headers["content-type"]?.startsWith("application/json") === true;
    const fields = { ...Object.fromEntries(searchParams), ...(isJson && JSON.parse(body.toString())) };
    const { state, name = fields.context ?? "default", description = "", target_url: url } = fields;
    if (!STATES.has(state)) return json(400, { error: "state does not have a valid value" });
    if (!this.repository.hasCommit(commit)) return notFound("Commit");
    const matching = this.#pipelines.match(commit, fields.ref, fields.pipeline_id);
    const ref =
      fields.ref ??
      matching?.ref ??
      this.repository.git([
        "for-each-ref",
        "--count=1",
        "--format=%(refname:short)",
        "--contains",
        commit,
        "refs/heads",
      ]);
    if (ref === "") return notFound("References for commit");
    if ("pipeline_id" in fields && matching === undefined)
      return notFound("Pipeline for pipeline_id, sha and ref");
    for (const field of ["name", "ref", "description", "target_url"])
      if (Array.from(fields[field] ?? "").length > TEXT_LENGTH_MAX)
        return json(400, { message: { [field]: ["is too long (maximum is 255 characters)"] } });
    const pipeline = matching ?? this.#pipelines.create({ sha: commit, ref, sourceSha: commit });
    // An unfinished job can only advance. After a final state, a status starts a new job.
    const current = this.#pipelines
      .jobs(commit)
      .find((job) => job.pipeline_id === pipeline.id && job.name === name)?.status;
    if (STATES.get(state) === "pending" && (current === state || current === "running")) {
      const event = state === "pending" ? "enqueue" : "run";
      return json(400, { message: `Cannot transition status via :${event} from :${current}` });
    }
    this.#pipelines.setJob(pipeline, {
      stage: "external",
      name,
      status: state,
      description,
      target_url: url,
    });
    return json(201, { sha: commit, ref, status: state, name, description, target_url: url ?? null });
  }
}
