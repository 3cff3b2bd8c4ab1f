// The behavior that every provider's client must have. The cases share one repository, and use separate branches.

import assert from "node:assert/strict";
import type { TestContext } from "node:test";

import type { GitHost, PullRequest } from "../model/interfaces/git-host.ts";
import { runGit } from "../sources/run-git.ts";
import { openGitHost } from "./open-git-host.ts";
import type { TestGitHost, TestGitHostOptions } from "./testing/test-git-host.ts";

/** Fewer than the clients request, so that every page is short. */
export const SMALL_PAGES: TestGitHostOptions = { pageSizeMax: 25 };

const { signal } = new AbortController();

const CASES: Readonly<Record<string, (server: TestGitHost, host: GitHost) => Promise<void>>> = {
  async "the head follows pushes and force pushes, and Git sees the same commit"(server, host) {
    assert.equal((await host.repository(signal)).defaultBranch, "main");
    const first = (await host.branchHead("main", signal)) ?? assert.fail("main has no head");
    assert.equal(await server.commit("main", { a: "1" }), await host.branchHead("main", signal));
    await server.forcePush("main", first);
    assert.equal(await host.branchHead("main", signal), first);
    assert.equal(
      await authenticatedGit(host, "ls-remote", host.remote.url, "main"),
      `${first}\trefs/heads/main\n`,
    );
  },

  async "a branch name is matched exactly, whatever characters it contains"(server, host) {
    const branch = "fix/#1-100%-a%2Fb+größe&日本.json";
    const commit = await server.commit(branch, { b: "1" });
    assert.equal(await host.branchHead(branch, signal), commit);
    for (const name of ["fix", "main#1", "m%61in", "x/../main", "main/", "", "\uD800", commit])
      assert.equal(await host.branchHead(name, signal), undefined, name);
    await server.deleteBranch(branch);
    assert.equal(await host.branchHead(branch, signal), undefined);
  },

  async "a pull request is listed with its newest commit until it is closed or merged"(server, host) {
    const [branch, title] = ["cart/größe#2", '<b>"$(title)"</b> 🛒'];
    const base = await host.branchHead("main", signal);
    await server.commit(branch, { c: "1" });
    await server.commit("main", { d: "1" });
    const number = await server.openPullRequest(branch, { title });
    const commit = await server.commit(branch, { c: "2" });
    const pull = await listedPullRequest(host, commit);
    const page = { github: "pull", gitlab: "-/merge_requests", gitea: "pulls" }[server.address.provider];
    const url = `${server.address.url}/${page}/${number}`;
    assert.deepEqual(pull, { number, title, branch, baseBranch: "main", commit, url, isFork: false });
    assert.equal(await host.mergeBase(pull, signal), base);
    for (const [action, state] of [
      ["closePullRequest", "closed"],
      ["reopenPullRequest", "open"],
      ["mergePullRequest", "closed"],
    ] as const) {
      await server[action](number);
      assert.equal(await host.pullRequestState(number, signal), state, action);
      assert.equal((await openNumbers(host)).includes(number), state === "open", action);
    }
    assert.equal(await host.pullRequestState(9999, signal), "missing");
  },

  async "a fork is recognized even if the repository has a branch of the same name"(server, host) {
    const { commit } = await server.openForkPullRequest("main", { e: "1" });
    assert.equal((await listedPullRequest(host, commit)).isFork, true);
  },

  async "every status can be repeated and replaced"(server, host) {
    const commit = await server.commit("status", { f: "1" });
    assert.equal(await host.isStatusPending({ commit, context: "slipway/shop" }, signal), false);
    for (const state of ["pending", "failure", "pending", "success"] as const) {
      const status = {
        context: "slipway/shop",
        state,
        description: state,
        url: `${server.address.url}/${state}`,
      };
      await host.postStatus({ ...status, commit, branch: "status" }, signal);
      await host.postStatus({ ...status, commit, branch: "status" }, signal);
      assert.deepEqual(await server.statuses(commit), [status]);
      assert.equal(await host.isStatusPending({ ...status, commit }, signal), state === "pending");
      assert.equal(await host.isStatusPending({ commit, context: "other" }, signal), false);
    }
  },

  async "a pending status ends despite a deleted branch and a long description with emoji"(server, host) {
    const commit = await server.commit("deleted", { g: "1" });
    const status = { commit, context: "slipway/shop", branch: "deleted" };
    await host.postStatus({ ...status, state: "pending", description: "Building" }, signal);
    await server.deleteBranch("deleted");
    await host.postStatus(
      { ...status, state: "failure", description: `Failed\n${"🛒".repeat(300)}` },
      signal,
    );
    const statuses = await server.statuses(commit);
    assert.deepEqual(
      statuses.map(({ state }) => state),
      ["failure"],
    );
    assert.match(statuses[0]?.description ?? "", /^Failed \P{Cs}+…$/u);
  },

  async "an invisible repository is an error, not a missing branch or pull request"({ address, token }) {
    const host = openGitHost({ ...address, url: `${address.url}-private` }, token);
    await assert.rejects(host.branchHead("main", signal), { kind: "not_found" });
    await assert.rejects(host.openPullRequests(signal), { kind: "not_found" });
    await assert.rejects(host.pullRequestState(1, signal), { kind: "not_found" });
  },

  async "a missing permission differs from a revoked token, which no cached response hides"(server) {
    const host = openGitHost(server.address, await server.createToken({ isReadOnly: true }));
    const commit = (await host.branchHead("main", signal)) ?? assert.fail("main has no head");
    await assert.rejects(
      host.postStatus({ commit, context: "slipway/shop", state: "success", description: "Live" }, signal),
      { kind: "forbidden" },
    );
    await server.revokeToken();
    await server.createToken();
    await assert.rejects(host.branchHead("main", signal), { kind: "unauthorized" });
    await assert.rejects(host.pullRequestState(1, signal), { kind: "unauthorized" });
  },

  async "60 pull requests are read from several pages"(server, host) {
    // Pairs of branches need far fewer pushes than one branch per pull request.
    const branches = Array.from({ length: 9 }, (_, index) => `page-${index}`);
    for (const branch of branches) await server.commit(branch, { [branch]: "1" });
    const pairs = branches.flatMap((head) =>
      branches.filter((base) => base !== head).map((base) => ({ head, base })),
    );
    const numbers = await openNumbers(host);
    for (const { head, base } of pairs.slice(0, 60))
      numbers.push(await server.openPullRequest(head, { base }));
    assert.deepEqual(await openNumbers(host), numbers);
    for (const number of numbers.splice(30, 1)) await server.closePullRequest(number);
    assert.deepEqual(await openNumbers(host), numbers);
  },
};

/** `server` must have been started with `SMALL_PAGES`. */
export async function gitHostContract(t: TestContext, server: TestGitHost): Promise<void> {
  for (const [name, run] of Object.entries(CASES))
    await t.test(name, () => run(server, openGitHost(server.address, server.token)));
}

export async function listedPullRequest(host: GitHost, commit: string): Promise<PullRequest> {
  const pulls = await host.openPullRequests(signal);
  return (
    pulls.find((pull) => pull.commit === commit) ?? assert.fail(`no pull request has the head ${commit}`)
  );
}

export function authenticatedGit(host: GitHost, ...args: string[]): Promise<string> {
  const settings = [
    "protocol.http.allow=always",
    "http.followRedirects=false",
    `http.extraHeader=Authorization: ${host.remote.authorization}`,
  ];
  return runGit([...settings.flatMap((setting) => ["-c", setting]), ...args]);
}

async function openNumbers(host: GitHost): Promise<number[]> {
  return (await host.openPullRequests(signal)).map(({ number }) => number);
}
