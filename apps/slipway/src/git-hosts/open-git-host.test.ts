import assert from "node:assert/strict";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import { text } from "node:stream/consumers";
import { test, type TestContext } from "node:test";

import type { CommitStatus, GitProvider } from "../model/interfaces/git-host.ts";
import { listenDuringTest } from "../network/testing/proxies.ts";
import { openGitHost } from "./open-git-host.ts";
import { parseRepositoryAddress } from "./repository-address.ts";

const { signal } = new AbortController();
const TOKEN = "s3cret-token";
const COMMIT = "a".repeat(40);
const STATUS: CommitStatus = { commit: COMMIT, context: "slipway", state: "success", description: "Live" };
const REPOSITORY = {
  id: 7,
  default_branch: "main",
  full_name: "acme/shop",
  path_with_namespace: "acme/shop",
};

type Reply = (response: ServerResponse) => void;

function reply(status: number, body: unknown = "", headers: Readonly<Record<string, string>> = {}): Reply {
  return (response) =>
    void response.writeHead(status, headers).end(typeof body === "string" ? body : JSON.stringify(body));
}

function pull(number: number, head: object = {}): object {
  const repo = { id: 7 };
  return {
    number,
    title: "Title",
    head: { ref: "topic", sha: COMMIT, repo, ...head },
    base: { ref: "main", repo },
  };
}

/** Opens a host whose server is installed under `/code`, and sends the queued replies in order. */
async function scriptedHost(t: TestContext, provider: GitProvider, ...replies: Reply[]) {
  const requests: (Pick<IncomingMessage, "method" | "url" | "headers"> & { body: string })[] = [];
  const respond = async (request: IncomingMessage, response: ServerResponse): Promise<void> => {
    const { method, url, headers } = request;
    requests.push({ method, url, headers, body: await text(request) });
    (replies.shift() ?? reply(418, { message: "unexpected request" }))(response);
  };
  const port = await listenDuringTest(
    t,
    createServer((request, response) => void respond(request, response)),
  );
  const root = `http://127.0.0.1:${port}/code`;
  const apiUrl = `${root}/api/v${{ github: 3, gitlab: 4, gitea: 1 }[provider]}`;
  const address = parseRepositoryAddress({ provider, url: `${root}/acme/shop`, apiUrl });
  const clock = { now: 0 };
  const host = openGitHost(address, TOKEN, () => clock.now);
  const listed = async (): Promise<number[]> =>
    (await host.openPullRequests(signal)).map(({ number }) => number);
  return { host, address, root, replies, requests, clock, listed };
}

test("a failed request names its cause, and quotes neither the token nor an HTML page", async (t) => {
  const { host, replies } = await scriptedHost(t, "github");
  const truncated: Reply = (response) => void response.writeHead(200).write("{", () => response.destroy());
  for (const [response, kind, message] of [
    [reply(401, { message: `unknown token ${TOKEN}` }), "unauthorized", /unknown token \[token\]\)/],
    [reply(401, { error: "invalid_token", error_description: "Expired" }), "unauthorized", /401: Expired/],
    [
      reply(403, { message: "No\u001B\naccess" }, { "x-ratelimit-remaining": "9" }),
      "forbidden",
      /No {2}access/,
    ],
    [reply(422, { message: { ref: ["is invalid"] } }), "rejected", /ref.*is invalid/],
    [reply(400, { message: "x".repeat(9000) }), "rejected", /^.{300,400}$/],
    [reply(502, "<h1>Bad Gateway</h1>"), "unreachable", /unavailable \(HTTP 502\)/],
    [reply(404, "<h1>Not Found</h1>"), "unreachable", /API URL may be wrong \(HTTP 404\)/],
    [reply(200, "<h1>Sign in</h1>"), "unreachable", /API URL may be wrong \(HTTP 200\)/],
    [reply(200, '{"object":'), "unreachable", /did not respond with JSON/],
    [reply(304), "unreachable", /HTTP 304/],
    [reply(200, null), "unreachable", /object.sha is not a string/],
    [reply(200, { object: { sha: "--help" } }), "unreachable", /not a commit ID/],
    [truncated, "unreachable", /aborted/],
  ] as const) {
    replies.push(response);
    await assert.rejects(host.branchHead("main", signal), { name: "GitHostError", kind, message });
  }
});

test("a token that cannot be a header is rejected without a request", async (t) => {
  const { address, requests } = await scriptedHost(t, "github");
  await assert.rejects(openGitHost(address, "two\nlines").repository(signal), { kind: "unauthorized" });
  assert.deepEqual(requests, []);
});

test("an endless response stops at the size limit", async (t) => {
  const chunk = Buffer.alloc(2 ** 20, " ");
  const { host } = await scriptedHost(
    t,
    "github",
    (response) => void response.on("drain", () => response.write(chunk)).write(chunk),
  );
  await assert.rejects(host.repository(signal), { kind: "unreachable", message: /exceeds 64 MiB/ });
});

test("a stalled request ends when it is aborted or times out", async (t) => {
  const caller = new AbortController();
  const { host, replies } = await scriptedHost(t, "github", () => caller.abort());
  await assert.rejects(host.repository(caller.signal), { kind: "unreachable", message: /aborted/ });
  t.mock.timers.enable({ apis: ["setTimeout"] });
  replies.push((response) => void response.write("{", () => t.mock.timers.tick(30_000)));
  await assert.rejects(host.repository(signal), { kind: "unreachable", message: /within 30 seconds/ });
});

test("a reset is retried only on a reused connection", async (t) => {
  const reset: Reply = (response) => void response.destroy();
  const { host } = await scriptedHost(
    t,
    "github",
    reset,
    reply(200, REPOSITORY),
    reset,
    reply(200, REPOSITORY),
  );
  await assert.rejects(host.repository(signal), { kind: "unreachable" });
  assert.deepEqual(await host.repository(signal), await host.repository(signal));
});

test("no request is sent during a rate limit, even if the provider's clock differs", async (t) => {
  const { host, replies, requests, clock } = await scriptedHost(t, "github");
  const date = new Date(9_000_000).toUTCString();
  for (const [status, headers, seconds] of [
    [403, { "x-ratelimit-remaining": "0", "x-ratelimit-reset": "9900" }, 900],
    [403, { "retry-after": "20", "x-ratelimit-remaining": "5", "x-ratelimit-reset": "9900" }, 20],
    [429, { "retry-after": "20", "x-ratelimit-remaining": "0", "x-ratelimit-reset": "9900" }, 900],
    [429, { "ratelimit-remaining": "0", "ratelimit-reset": "9030" }, 30],
    [429, { "retry-after": new Date(9_045_000).toUTCString() }, 45],
    [429, { "retry-after": "99999999999" }, 86_400],
    [429, { "retry-after": "soon" }, 60],
  ] as const) {
    requests.length = 0;
    replies.push(reply(status, "Retry later", { date, ...headers }), reply(200, REPOSITORY));
    const limit = { kind: "rate_limited", retryAt: clock.now + seconds * 1000 };
    await assert.rejects(host.repository(signal), limit);
    clock.now = limit.retryAt - 1;
    await assert.rejects(host.postStatus(STATUS, signal), limit);
    assert.equal(requests.length, 1);
    clock.now++;
    await host.repository(signal);
  }
});

test("the wait doubles while a secondary rate limit without headers continues", async (t) => {
  const { host, replies, clock } = await scriptedHost(t, "github");
  const limited = reply(403, { message: "You have exceeded a secondary rate limit." });
  for (const minutes of [1, 2, 4, 8, 16, 32, 60, 60]) {
    replies.push(limited, limited);
    const limit = { kind: "rate_limited", retryAt: clock.now + minutes * 60_000 };
    await Promise.all([1, 2].map(() => assert.rejects(host.repository(signal), limit)));
    clock.now = limit.retryAt;
  }
});

test("a renamed repository is followed by reads, statuses and the Git remote", async (t) => {
  const { host, root, replies, requests } = await scriptedHost(t, "github");
  const location = `${root}/api/v3/repositories/7`;
  replies.push(
    reply(301, "", { location: `${location}/git/ref/heads/main` }),
    reply(200, { object: { sha: COMMIT } }),
  );
  replies.push(reply(301, "", { location }), reply(200, { ...REPOSITORY, full_name: "acme/store" }));
  assert.equal(await host.branchHead("main", signal), COMMIT);
  assert.equal(host.remote.url, `${root}/acme/store.git`);
  replies.push(reply(307, "", { location: `${location}/statuses/${COMMIT}` }), reply(201, {}));
  await host.postStatus(STATUS, signal);
  assert.deepEqual(requests[5], { ...requests[4], url: `/code/api/v3/repositories/7/statuses/${COMMIT}` });
  replies.push(...Array.from({ length: 6 }, () => reply(302, "", { location })));
  await assert.rejects(host.repository(signal), { kind: "unreachable", message: /too many redirects/ });
});

test("neither a redirect nor a Link header leads to another origin", async (t) => {
  const other = await scriptedHost(t, "github");
  const { host, replies, listed } = await scriptedHost(t, "github", reply(301, "", { location: other.root }));
  await assert.rejects(host.repository(signal), { kind: "rejected", message: /connect its new URL/ });
  replies.push(
    reply(200, [pull(1)], { link: `<${other.root}?page=2>; rel="next"` }),
    reply(200, [pull(2)]),
    reply(200, []),
  );
  assert.deepEqual(await listed(), [1, 2]);
  assert.deepEqual(other.requests, []);
});

test("an unchanged page is reused, and does not hide a new page", async (t) => {
  const { replies, requests, listed } = await scriptedHost(t, "github");
  replies.push(reply(200, [pull(1)], { etag: 'W/"one"' }), reply(200, [], { etag: '"empty"' }));
  assert.deepEqual(await listed(), [1]);
  replies.push(reply(304), reply(200, [pull(2)]), reply(200, []));
  assert.deepEqual(await listed(), [1, 2]);
  assert.deepEqual(
    requests.slice(2).map(({ headers }) => headers["if-none-match"]),
    ['W/"one"', '"empty"', undefined],
  );
});

test("shifted pages yield no duplicate, and a failed or endless list yields no result", async (t) => {
  const { replies, listed } = await scriptedHost(t, "github");
  replies.push(reply(200, [pull(2), pull(3)]), reply(200, [pull(3), pull(4)]), reply(200, []));
  assert.deepEqual(await listed(), [2, 3, 4]);
  for (const failure of [reply(500), reply(200, {}), reply(200, [{}])]) {
    replies.push(reply(200, [pull(1)]), failure);
    await assert.rejects(listed(), { kind: "unreachable" });
  }
  replies.push(...Array.from({ length: 101 }, () => reply(200, [pull(1)])));
  await assert.rejects(listed(), { kind: "rejected", message: /more than 100 pages/ });
});

test("a deleted fork is still a fork, and an entry without a head does not end the list", async (t) => {
  const mergeRequest = {
    iid: 2,
    title: "",
    source_branch: "a",
    target_branch: "b",
    sha: COMMIT,
    target_project_id: 7,
  };
  for (const [provider, headless, orphan] of [
    ["github", pull(1, { sha: "" }), pull(2, { repo: null })],
    ["gitea", null, pull(2, { repo: null })],
    ["gitlab", { sha: null }, { ...mergeRequest, source_project_id: null }],
  ] as const) {
    const { host } = await scriptedHost(
      t,
      provider,
      reply(200, [headless]),
      reply(200, [orphan]),
      reply(200, []),
    );
    assert.deepEqual(
      (await host.openPullRequests(signal)).map(({ number, isFork }) => [number, isFork]),
      [[2, true]],
    );
  }
});

test("an empty GitHub repository has no head", async (t) => {
  const { host } = await scriptedHost(t, "github", reply(409, { message: "empty" }), reply(200, REPOSITORY));
  assert.equal(await host.branchHead("main", signal), undefined);
});

test("a Gitea branch is missing if its name leads to another branch", async (t) => {
  const renamed = reply(200, { name: "trunk", commit: { id: COMMIT } });
  const { host } = await scriptedHost(t, "gitea", renamed, reply(200, REPOSITORY));
  assert.equal(await host.branchHead("main", signal), undefined);
});

test("a GitLab merge request is open while it is locked", async (t) => {
  const { host, requests } = await scriptedHost(t, "gitlab", reply(200, { state: "locked" }));
  assert.equal(await host.pullRequestState(3, signal), "open");
  assert.equal(requests[0]?.url, "/code/api/v4/projects/acme%2Fshop/merge_requests/3");
});

test("a GitLab result goes to the pipeline of the pending job, and a conflict is temporary", async (t) => {
  const pending = reply(200, [{ status: "pending", pipeline_id: 12 }]);
  const { host, root, requests } = await scriptedHost(
    t,
    "gitlab",
    reply(200, REPOSITORY),
    pending,
    reply(409, {}),
  );
  const status = { ...STATUS, branch: "a&b", url: `${root}/${"x".repeat(255)}` };
  await assert.rejects(host.postStatus(status, signal), { kind: "unreachable" });
  assert.match(requests[1]?.url ?? "", /statuses\?name=slipway&ref=a%26b&/);
  assert.equal(requests[2]?.url, `/code/api/v4/projects/7/statuses/${COMMIT}`);
  assert.deepEqual(JSON.parse(requests[2]?.body ?? ""), {
    name: "slipway",
    ref: "a&b",
    state: "success",
    description: "Live",
    pipeline_id: 12,
  });
});
