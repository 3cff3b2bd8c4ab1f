// A mock of GitHub's REST API and webhooks, at the paths of GitHub Enterprise Server. It has not been compared with a real server.

import { createHmac, randomUUID } from "node:crypto";

import type { GitHostAddress } from "../../model/interfaces/git-host.ts";
import { type MockDelivery, type MockEvent, MockGitHost, type MockPullRequest } from "./mock-git-host.ts";
import { json, type MockRequest, type MockResponse, paginate } from "./mock-http.ts";
import type { PostedStatus, TestGitHostOptions } from "./test-git-host.ts";

const REPOSITORY = { id: 4101, full_name: "team/shop", private: true, fork: false, default_branch: "main" };
const FORK = { ...REPOSITORY, id: 4102, full_name: "visitor/shop", fork: true };
const ACTIONS = {
  open: "opened",
  update: "synchronize",
  close: "closed",
  reopen: "reopened",
  merge: "closed",
};
const NOT_FOUND = json(404, { message: "Not Found" });
const REQUESTS_PER_HOUR = 5_000;
const STATUSES_PER_CONTEXT_MAX = 1_000;

export function startMockGitHub(options: TestGitHostOptions = {}): Promise<MockGitHub> {
  return new MockGitHub().start(options);
}

export class MockGitHub extends MockGitHost {
  /** By commit, oldest first. */
  readonly #statuses = new Map<string, readonly PostedStatus[]>();

  get address(): GitHostAddress {
    return { provider: "github", url: `${this.origin}/team/shop`, apiUrl: `${this.origin}/api/v3` };
  }

  async statuses(commit: string): Promise<readonly PostedStatus[]> {
    const newest = new Map(
      this.#statuses.get(commit)?.map((status) => [status.context.toLowerCase(), status]),
    );
    return [...newest.values()].toSorted((a, b) => a.context.localeCompare(b.context));
  }

  /** Adds a pull request to the merge queue, after the entry `ahead`. Returns the commit that needs the required checks. */
  async enqueue(number: number, ahead?: string): Promise<string> {
    const { base, commit } = this.pulls[number - 1];
    const parent = ahead ?? this.branchHead(base) ?? "";
    const merged = this.repository.merge(parent, commit, `Merge pull request #${number}`);
    await this.forcePush(`gh-readonly-queue/${base}/pr-${number}-${parent}`, merged);
    return merged;
  }

  protected pullRef(number: number): string {
    return `refs/pull/${number}/head`;
  }

  protected delivery(event: MockEvent, secret: string): MockDelivery {
    const fields =
      event.kind === "push"
        ? { ref: event.ref, before: event.before, after: event.after }
        : {
            action: ACTIONS[event.kind],
            number: event.pull.number,
            pull_request: this.#describe(event.pull),
          };
    const body = JSON.stringify({ ...fields, repository: REPOSITORY });
    const headers = {
      "content-type": "application/json",
      "x-github-event": event.kind === "push" ? "push" : "pull_request",
      "x-github-delivery": randomUUID(),
      "x-hub-signature-256": `sha256=${createHmac("sha256", secret).update(body).digest("hex")}`,
    };
    return { headers, body };
  }

  protected handleApi(request: MockRequest): MockResponse {
    const { authorization, "user-agent": userAgent } = request.headers;
    if (userAgent === undefined) return { status: 403, body: "A request needs a User-Agent header." };
    // GitHub does not reveal that a private repository exists.
    if (authorization === undefined) return NOT_FOUND;
    const token = this.tokens.get(/^(?:bearer|token) (\S+)$/i.exec(authorization)?.[1]);
    if (token === undefined) return json(401, { message: "Bad credentials" });
    const isLimited = Date.now() < this.limitedUntil;
    // Every response has these headers, so their presence does not distinguish a rate limit from a missing permission.
    const headers = {
      "x-ratelimit-limit": String(REQUESTS_PER_HOUR),
      "x-ratelimit-remaining": String(isLimited ? 0 : REQUESTS_PER_HOUR - 1),
      "x-ratelimit-reset": String(
        Math.ceil((isLimited ? this.limitedUntil : Date.now() + 3_600_000) / 1_000),
      ),
    };
    if (isLimited) return json(403, { message: "API rate limit exceeded" }, headers);
    if (token.isReadOnly && request.method !== "GET")
      return json(403, { message: "Resource not accessible by personal access token" }, headers);
    const response = this.#route(request);
    return { ...response, headers: { ...response.headers, ...headers } };
  }

  #route({ method, url, body }: MockRequest): MockResponse {
    const root = /^\/api\/v3\/(?:repos\/team\/shop|repositories\/4101)(?:\/|$)/i.exec(url.pathname)?.[0];
    if (root === undefined) return NOT_FOUND;
    const [resource, ...rest] = url.pathname.slice(root.length).split("/");
    const name = decodeURIComponent(rest.join("/"));
    switch (`${method} /${resource}`) {
      case "GET /":
        return json(200, { ...REPOSITORY, html_url: this.address.url });
      case "GET /branches": {
        const sha = this.branchHead(name);
        return sha === undefined
          ? json(404, { message: "Branch not found" })
          : json(200, { name, commit: { sha } });
      }
      case "GET /git": {
        if (rest[0] === "matching-refs") return this.#listRefs(`refs/${name.slice("matching-refs/".length)}`);
        const ref = `refs/${name.slice("ref/".length)}`;
        const sha = name.startsWith("ref/") ? this.repository.head(ref) : undefined;
        return sha === undefined ? NOT_FOUND : json(200, { ref, object: { type: "commit", sha } });
      }
      case "GET /pulls": {
        if (name === "") return this.#listPulls(url.searchParams);
        const pull = this.pulls.find(({ number }) => String(number) === name);
        return pull === undefined
          ? NOT_FOUND
          : json(200, { ...this.#describe(pull), merged: pull.state === "merged" });
      }
      case "GET /compare": {
        const [base, head = ""] = name.split("...");
        const sha = this.repository.mergeBase(base, head);
        return sha === undefined ? NOT_FOUND : json(200, { merge_base_commit: { sha } });
      }
      case "GET /commits": {
        if (rest[1] !== "status") return NOT_FOUND;
        const current = new Map(this.#statuses.get(rest[0])?.map((status) => [status.context, status]));
        const statuses = [...current.values()].map(({ url: link = null, ...status }) => ({
          ...status,
          target_url: link,
        }));
        return json(200, { statuses: paginate(statuses, url, 30, this.pageSizeMax).items });
      }
      case "POST /statuses":
        return this.#createStatus(name, body);
      default:
        return NOT_FOUND;
    }
  }

  /** This list has no pages. */
  #listRefs(prefix: string): MockResponse {
    const lines = this.repository.git(["for-each-ref", "--format=%(refname) %(objectname)"]).split("\n");
    const refs = lines.filter((line) => line.startsWith(prefix)).map((line) => line.split(" "));
    return json(
      200,
      refs.map(([ref, sha]) => ({ ref, object: { type: "commit", sha } })),
    );
  }

  #listPulls(query: URLSearchParams): MockResponse {
    const state = query.get("state") ?? "open";
    const pulls = this.pulls
      .map((pull) => this.#describe(pull))
      .filter((pull) => state === "all" || pull.state === state);
    // GitHub's links name the repository by its ID.
    const url = new URL(`${this.address.apiUrl}/repositories/${REPOSITORY.id}/pulls?${query.toString()}`);
    const { items, link } = paginate(
      query.get("direction") === "asc" ? pulls : pulls.toReversed(),
      url,
      30,
      this.pageSizeMax,
    );
    return json(200, items, link === "" ? {} : { link });
  }

  #describe({ number, title, state, branch, base, commit, isFork }: MockPullRequest) {
    return {
      id: 90_000 + number,
      number,
      title,
      state: state === "open" ? "open" : "closed",
      url: `${this.address.apiUrl}/repos/team/shop/pulls/${number}`,
      html_url: `${this.address.url}/pull/${number}`,
      head: { ref: branch, sha: commit, repo: isFork ? FORK : REPOSITORY },
      base: { ref: base, sha: this.branchHead(base), repo: REPOSITORY },
    };
  }

  #createStatus(commit: string, body: Buffer): MockResponse {
    const { state, context = "default", description = "", target_url: url } = JSON.parse(body.toString());
    const earlier = this.#statuses.get(commit) ?? [];
    const invalid = (message: string): MockResponse =>
      json(422, { message: "Validation Failed", errors: [{ resource: "Status", code: "custom", message }] });
    if (!this.repository.hasCommit(commit))
      return json(422, { message: `No commit found for SHA: ${commit}` });
    if (!["error", "failure", "pending", "success"].includes(state))
      return invalid("state is not included in the list");
    if (/[\u{10000}-\u{10FFFF}]/u.test(description))
      return invalid("description doesn't accept 4-byte Unicode");
    if (description.length > 140) return invalid("description is too long (maximum is 140 characters)");
    if (url && !/^https?:\/\//.test(url)) return invalid("target_url must use http(s) scheme");
    if (earlier.filter((status) => status.context === context).length >= STATUSES_PER_CONTEXT_MAX)
      return invalid("This SHA and context has reached the maximum number of statuses.");
    const status = {
      context,
      state: state === "error" ? "failure" : state,
      description,
      ...(url && { url }),
    };
    this.#statuses.set(commit, [...earlier, status]);
    return json(201, { state, context, description, target_url: url ?? null });
  }
}
