import assert from "node:assert/strict";
import { it, type TestContext } from "node:test";

import { requestCommitStatus, type CommitStatusRequest } from "../../database/commit-statuses.ts";
import { readGitConnection, saveGitConnection } from "../../database/git-connections.ts";
import { deleteRecords, listRecords } from "../../database/named-records.ts";
import { findProject } from "../../database/queries.ts";
import { openGitHost } from "../../git-hosts/open-git-host.ts";
import type { MockGitHost } from "../../git-hosts/testing/mock-git-host.ts";
import { startMockGitHub } from "../../git-hosts/testing/mock-github.ts";
import { startMockGitLab } from "../../git-hosts/testing/mock-gitlab.ts";
import { json } from "../../git-hosts/testing/mock-http.ts";
import { GitPauseOperations } from "../../operations/git/pauses.ts";
import { GitFetchError } from "../../sources/remote-git.ts";
import { CONNECTION, SyncHarness } from "./testing/sync-harness.ts";

const CONTEXT = "slipway/shop/preview";
const PASSED = { skipped: "No watched path changed." };
const FAILED = { rejected: "The folder is missing." };

/** The sync reads the merge checks from the mock, and statuses are posted to it. The test supplies the previews' results. */
async function openFixture(t: TestContext, mock: MockGitHost) {
  t.after(() => mock[Symbol.asyncDispose]());
  const site = await SyncHarness.open();
  t.after(() => site[Symbol.asyncDispose]());
  const { world, provider } = site;
  const { database, clock } = world.deps;
  const host = openGitHost(mock.address, mock.token);
  Object.assign(provider, {
    mergeChecks: (signal: AbortSignal) => host.mergeChecks(signal),
    statuses: (commit: string, signal: AbortSignal) => host.statuses(commit, signal),
  });
  const connection = {
    ...(await readGitConnection(database.read, CONNECTION)),
    ...mock.address,
    sealedToken: mock.token,
  };
  await database.change(async (change) => {
    await deleteRecords(change, "commit-status", "%");
    await saveGitConnection(change, connection);
  });
  const { id: projectId } = await findProject(database.read, "shop");
  const report = async (branch: string, commit: string, outcome: CommitStatusRequest["outcome"]) => {
    const request = { projectId, commit, branch, target: "preview", outcome } as const;
    await database.change((change) => requestCommitStatus(change, connection, request, clock.now()));
    await world.notify();
    return commit;
  };
  return {
    site,
    host,
    report,
    /** Opens the next pull request, posts its result, and returns its commit. */
    open: async (branch: string, outcome: CommitStatusRequest["outcome"]) => {
      const commit = await mock.commit(branch, { [branch]: "1" });
      await mock.openPullRequest(branch);
      return report(branch, commit, outcome);
    },
    /** Starts a deployment that waits for its source until `finish`. */
    begin: () => {
      world.deps.uploads.find = () => Promise.resolve(null);
      return world.begin({ project: "shop", tree: undefined, environment: "staging" });
    },
    finish: async (deployment: string) => {
      await world.deployments.sourceArrived(deployment, { digest: "sha256:a", files: 1, bytes: 1 });
      await world.advance("10s");
      await world.notify();
    },
    poll: async () => {
      await site.poll();
      await world.notify();
    },
    states: async (commit: string) => (await mock.statuses(commit)).map(({ state }) => state),
    posts: () => mock.requests.filter(({ method }) => method === "POST").length,
    records: () => listRecords(database.read, "commit-status"),
  };
}

for (const kind of ["merge request", "merged results", "branch"] as const) {
  it(`a GitLab ${kind} pipeline that starts after the result gets it, and also its correction`, async (t) => {
    const gitlab = await startMockGitLab();
    const { open, report, poll, posts, records } = await openFixture(t, gitlab);
    const commit = await open("cart", FAILED);
    gitlab.passTests(1, kind);
    assert.equal(gitlab.mergeCheck(1), "success");
    await poll();
    assert.equal(gitlab.mergeCheck(1), "failed");
    await report("cart", commit, PASSED);
    await poll();
    assert.equal(gitlab.mergeCheck(1), "success");
    const before = posts();
    await poll();
    assert.deepEqual([posts(), await records()], [before, []]);
  });

  it(`each GitLab ${kind} pipeline waits for a deployment in flight, and none stays pending`, async (t) => {
    const gitlab = await startMockGitLab();
    const { open, begin, finish, poll, posts, states } = await openFixture(t, gitlab);
    const deployment = await begin();
    const commits = [await open("cart", { deployment })];
    for (const run of ["1", "2"]) {
      await gitlab.commit("main", { run });
      commits.push(gitlab.passTests(1, kind).sha);
      await poll();
      assert.equal(gitlab.mergeCheck(1), "running");
    }
    const before = posts();
    await poll();
    assert.equal(posts(), before);
    await finish(deployment);
    assert.equal(gitlab.mergeCheck(1), "success");
    for (const commit of commits) assert.deepEqual(new Set(await states(commit)), new Set(["success"]));
  });

  it(`a GitLab ${kind} pipeline does not pass while its preview cannot start`, async (t) => {
    const gitlab = await startMockGitLab();
    const { site, report, poll, posts } = await openFixture(t, gitlab);
    const commit = await gitlab.commit("cart", { cart: "1" });
    gitlab.passTests(await gitlab.openPullRequest("cart"), kind);
    await poll();
    assert.equal(posts(), 0);
    const unreadable = site.provider.open("cart");
    site.provider.onRequest = (request) => {
      if (request === `fetch ${unreadable}`) throw new GitFetchError("The transfer stalled.");
    };
    await poll();
    await poll();
    assert.deepEqual([gitlab.mergeCheck(1), posts()], ["canceled", 1]);
    await report("cart", commit, PASSED);
    await poll();
    assert.equal(gitlab.mergeCheck(1), "success");
  });
}

it("a cancelled preview cancels GitLab's pipelines, which blocks the merge", async (t) => {
  const gitlab = await startMockGitLab();
  const { site, open, begin, poll } = await openFixture(t, gitlab);
  const deployment = await begin();
  await open("cart", { deployment });
  await site.world.deployments.cancel(deployment, "ada");
  await poll();
  assert.equal(gitlab.mergeCheck(1), "canceled");
  gitlab.passTests(1, "merge request");
  await poll();
  assert.equal(gitlab.mergeCheck(1), "canceled");
});

it("GitLab shows a commit that a pause holds as canceled", async (t) => {
  const gitlab = await startMockGitLab();
  const { site, host, report } = await openFixture(t, gitlab);
  await new GitPauseOperations(site.world.core).pause((await site.world.production()).id, { actor: "ada" });
  const held = site.provider.push("trunk");
  await site.poll();
  const outcome = await site.outcome(held);
  assert.ok(outcome !== undefined);
  await site.world.deps.database.change((change) => deleteRecords(change, "commit-status", "%"));
  const commit = await report("main", await gitlab.commit("main", { held }), outcome);
  assert.deepEqual(
    (await host.statuses(commit, t.signal)).map(({ state, isCancelled }) => [state, isCancelled]),
    [["failure", true]],
  );
});

it("the GitLab pipeline of an earlier commit keeps its result, and an archived one causes one post", async (t) => {
  const gitlab = await startMockGitLab();
  const { site, open, report, poll, posts, states } = await openFixture(t, gitlab);
  await open("cart", PASSED);
  const earlier = gitlab.passTests(1, "merged results");
  await poll();
  const commit = await gitlab.commit("cart", { cart: "2" });
  // The status of another branch leaves the merge request without a pipeline for its new head.
  await report("other", commit, FAILED);
  await poll();
  assert.deepEqual(await states(earlier.sha), ["success"]);
  gitlab.passTests(1, "merge request").isArchived = true;
  const before = posts();
  await poll();
  await poll();
  assert.deepEqual([posts() - before, await site.problem()], [1, undefined]);
});

it("one reading covers 15 merge requests, always with the newest pipeline, and a few readings cover all", async (t) => {
  await using gitlab = await startMockGitLab();
  for (let number = 1; number <= 20; number++) {
    await gitlab.commit(`change-${number}`, { number: String(number) });
    gitlab.passTests(await gitlab.openPullRequest(`change-${number}`), "merge request");
  }
  gitlab.passTests(3, "merge request");
  const host = openGitHost(gitlab.address, gitlab.token);
  const read = async () => (await host.mergeChecks(t.signal)).map(({ pull }) => pull.number);
  const readings = [await read(), await read()];
  for (const numbers of readings) assert.deepEqual([numbers.length, numbers[0]], [15, 3]);
  assert.equal(new Set(readings.flat()).size, 20);
});

it("each commit in GitHub's merge queue gets the result of its own pull request, once", async (t) => {
  const github = await startMockGitHub();
  const { open, begin, finish, poll, posts, states, records } = await openFixture(t, github);
  const deployment = await begin();
  const head = await open("cart", { deployment });
  await open("search", FAILED);
  const first = await github.enqueue(1);
  const second = await github.enqueue(2, first);
  await poll();
  assert.deepEqual([await states(first), await states(second)], [["pending"], ["failure"]]);
  await finish(deployment);
  assert.deepEqual(await states(first), ["success"]);
  const rebuilt = await github.enqueue(1, await github.commit("main", { other: "1" }));
  await poll();
  const description = `Result of ${head.slice(0, 7)}: Deployed.`;
  assert.deepEqual(await github.statuses(rebuilt), [
    { context: CONTEXT, state: "success", description, url: "http://shop-staging.localhost:8000" },
  ]);
  const before = posts();
  await poll();
  assert.deepEqual([posts(), await records()], [before, []]);
});

it("a fork gets the check in the queue only after its commit has been reported from a branch", async (t) => {
  const github = await startMockGitHub();
  const { report, poll, states } = await openFixture(t, github);
  const { number, commit } = await github.openForkPullRequest("typo", { typo: "1" });
  const queued = await github.enqueue(number);
  await poll();
  assert.deepEqual(await states(queued), []);
  await report("reviewed", commit, PASSED);
  await poll();
  assert.deepEqual(await states(queued), ["success"]);
});

it("a queue's branch does not replace a pull request's own result", async (t) => {
  const github = await startMockGitHub();
  const { open, poll, states } = await openFixture(t, github);
  await open("cart", PASSED);
  const broken = await open("search", FAILED);
  await github.forcePush(`gh-readonly-queue/main/pr-1-${broken}`, broken);
  await poll();
  assert.deepEqual(await states(broken), ["failure"]);
});

it("an unreadable queue is reported and does not delay production, and previews that are off need no queue", async (t) => {
  const github = await startMockGitHub();
  const { site, open, states } = await openFixture(t, github);
  await open("cart", PASSED);
  const queued = await github.enqueue(1);
  github.intercept = () => json(503, {});
  const commit = site.provider.push("trunk");
  await site.poll();
  assert.deepEqual(
    [await site.problem(), await site.live(), await states(queued)],
    ["unreachable", commit, []],
  );
  await site.connect({ previews: "off" });
  await site.poll();
  assert.equal(await site.problem(), undefined);
});
