// Follows one repository through a team's work, with a real Slipway process, real builds and real instances.

import assert from "node:assert/strict";
import { readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";

import { TemporaryDirectory } from "@holdfast/testkit";

import type { TestGitHost, TestGitHostOptions } from "../testing/test-git-host.ts";
import { ConnectedRepository } from "./testing/connected-repository.ts";
import { SingleServer } from "./testing/single-server.ts";

interface Provider {
  readonly name: string;
  readonly start: (options: TestGitHostOptions) => Promise<TestGitHost>;
  /** The number of pull requests that are open together. They fill three pages. */
  readonly pullRequests: number;
  readonly hasRateLimit: boolean;
  readonly skip?: string | undefined;
}

const PRODUCTION = "slipway/shop/production";
const PREVIEW = "slipway/shop/preview";
const SERVER = `const { readFileSync } = require("node:fs");
require("node:http")
  .createServer(({ url }, response) =>
    response.end(url === "/environment" ? JSON.stringify(process.env) : readFileSync(url === "/build" ? "build.txt" : "version")))
  .listen(process.env.PORT, process.env.HOST);`;

function application(folder: string, build: string): Record<string, string> {
  return {
    [`${folder}slipway.json`]: JSON.stringify({ install: "", build, start: "node server.js" }),
    [`${folder}package.json`]: "{}",
    [`${folder}server.js`]: SERVER,
    [`${folder}version`]: "first",
  };
}

export function describeDeployments({ name, start, pullRequests, hasRateLimit, skip }: Provider): void {
  describe(`deployments from ${name}`, { skip }, () => {
    const resources = new AsyncDisposableStack();
    const slipway = new SingleServer();
    /** Builds wait while this file exists. */
    const buildLock = new TemporaryDirectory().file("lock");
    /** The commits that production must have deployed, in order. */
    const requested: string[] = [];
    const secrets: string[] = [];
    let host: TestGitHost;
    let repository: ConnectedRepository;
    let webhook: { url: string; secret: string };

    before(async () => {
      host = resources.use(await start({ pageSizeMax: pullRequests / 3 }));
      repository = resources.use(await ConnectedRepository.start(host, slipway));
      // Until the restart, only a delivery can cause a sync.
      await resources.use(slipway).start(3_600);
    });
    after(() => resources.disposeAsync());

    /** Each step continues from the state that the previous one left, so a failure skips the remaining steps. */
    let hasFailed = false;
    function step(title: string, run: () => Promise<void>): void {
      it(title, async (t) => {
        if (hasFailed) return t.skip("an earlier step failed");
        hasFailed = true;
        await run();
        assert.deepEqual(await repository.deployedCommits("shop"), requested);
        await repository.untilAllStatusesFinal("shop");
        hasFailed = false;
      });
    }

    async function push(version: string): Promise<string> {
      const commit = await host.commit("main", { version });
      requested.push(commit);
      return commit;
    }

    const project = async (projectName = "shop") =>
      (await slipway.client.projects()).find((each) => each.name === projectName);
    const previews = async (projectName = "shop") =>
      (await project(projectName)).environments.filter((each) => each.name !== "production");
    const untilNoPreviews = () => repository.until(async () => (await previews()).length === 0);
    const untilNoProblems = () => repository.until(async () => (await project()).git.problems.length === 0);
    const untilProblem = (kind: string) =>
      repository.until(async () => (await project()).git.problems.find((each) => each.kind === kind));
    const untilServing = (version: string, domain = "shop.localhost") =>
      repository.until(async () => (await slipway.page(domain)) === version);

    async function assertProblemInStatus(kind: string, expectedAction: RegExp): Promise<void> {
      // A commit status and a sync describe the same problem in different words, and either can notice it first.
      const { message, action, text } = await repository.until(async () => {
        const problem = await untilProblem(kind);
        const status = await slipway.command(["status"]);
        return (await untilProblem(kind)).message === problem.message && { ...problem, text: status };
      });
      assert.match(action, expectedAction);
      assert.ok(
        [message, action].every((part) => text.includes(JSON.stringify(part))),
        text,
      );
    }

    /** Opens a pull request, and returns the host name from its commit's status. */
    async function openPreview(branch: string, title = branch) {
      const commit = await host.commit(branch, { version: branch });
      const number = await host.openPullRequest(branch, { title });
      const { state, url, description } = await repository.finalStatus(commit, PREVIEW);
      assert.equal(state, "success", description);
      return { commit, number, environment: `pr-${number}`, domain: new URL(url).hostname };
    }

    step("connecting in the CLI deploys the head", async () => {
      const build = `while [ -e ${buildLock} ]; do sleep 0.2; done; env > build.txt; find . >> build.txt`;
      requested.push(await host.commit("main", { ...application("", "sh build.sh"), "build.sh": build }));
      await slipway.client.setVariable({ project: "shop" }, "PAYMENT_KEY", { value: "only-for-production" });
      const { url, provider } = host.address;
      const addresses = [
        `--provider=${provider}`,
        `--api-url=${repository.apiUrl}`,
        `--slipway-url=${repository.webhooks.url}`,
      ];
      const text = await slipway.command(
        ["git", "connect", url, "--project=shop", "--allow-unisolated-previews", ...addresses],
        host.token,
      );
      webhook = { url: /URL +(\S+)/.exec(text)[1], secret: /Secret +(\S+)/.exec(text)[1] };
      secrets.push(host.token, webhook.secret);
      await host.setWebhook(webhook.url, webhook.secret);
      assert.equal((await repository.finalStatus(requested[0], PRODUCTION)).state, "success");
      await untilServing("first");
    });

    step("an outdated delivery deploys the newest head, and repeated ones deploy nothing", async () => {
      repository.webhooks.fault = () => "drop";
      const older = await repository.deliveryOf(await host.commit("main", { version: "older" }));
      const newer = await repository.deliveryOf(await push("newer"));
      await repository.deliver([older]);
      await untilServing("newer");
      await Promise.all([repository.deliver([newer, older]), repository.deliver([newer, newer, older])]);
      repository.webhooks.fault = undefined;
    });

    step(
      "a preview follows its pull request through an update, a close, a reopening and a merge",
      async () => {
        const [branch, title] = ["feature/$(id)&<b>#%41", '<img src=x> `id` "🐛"'];
        const { commit, number, environment, domain } = await openPreview(branch, title);
        await untilServing(branch, domain);
        assert.partialDeepStrictEqual((await previews())[0].pullRequest, { number, title, branch });
        const update = await host.commit(branch, { version: "updated" });
        await repository.untilLive(update, "shop", environment);
        assert.deepEqual(await repository.deployedCommits("shop", environment), [commit, update]);

        await host.closePullRequest(number);
        await untilNoPreviews();
        await host.reopenPullRequest(number);
        await repository.untilLive(update, "shop", environment);
        await untilServing("updated", (await previews())[0].hosts[0]);

        requested.push(await host.mergePullRequest(number));
        await untilServing("updated");
        await untilNoPreviews();
        await repository.finalStatus(update, PREVIEW);
      },
    );

    step("after SIGKILL during a build, the head that was pushed meanwhile goes live", async () => {
      writeFileSync(buildLock, "");
      await repository.untilPending(await push("interrupted"));
      await repository.until(async () => (await repository.deployments("shop")).at(-1).status === "building");
      await slipway.kill();
      // From here on, only polling finds changes.
      repository.webhooks.fault = () => "drop";
      await push("after the crash");
      rmSync(buildLock);
      await slipway.start(1);
      await untilServing("after the crash");
    });

    step("a rollback survives polling and every earlier delivery, until the next push", async () => {
      const [first] = await repository.deployments("shop", "production");
      await slipway.client.rollBack({ project: "shop" }, { to: first.id });
      await repository.deliver(repository.webhooks.requests.toReversed());
      await repository.untilSynced();
      assert.equal(await slipway.page("shop.localhost"), "first");
      assert.deepEqual(await repository.deployedCommits("shop"), requested);
      assert.deepEqual(await previews(), []);
      await push("after the rollback");
      await untilServing("after the rollback");
    });

    step(
      "a failed build links to its log and is not repeated, and a force-push deploys an earlier commit again",
      async () => {
        const broken = await host.commit("main", { "build.sh": "exit 3" });
        const { state, url } = await repository.finalStatus(broken, PRODUCTION);
        assert.equal(state, "failure");
        assert.ok(
          url.startsWith(repository.webhooks.url) &&
            url.includes((await repository.deployments("shop")).at(-1).id),
          url,
        );
        await repository.untilSynced();
        await host.forcePush("main", requested[1]);
        requested.push(broken, requested[1]);
        await untilServing("newer");
      },
    );

    step("a fork never builds, and a preview gets no production variable or token", async () => {
      const fork = await host.openForkPullRequest("shared-name", { version: "fork" });
      const { number, environment, domain } = await openPreview("shared-name");
      await repository.untilSynced();
      assert.deepEqual(
        (await previews()).map((each) => each.name),
        [environment],
      );
      assert.ok((await repository.deployments("shop")).every(({ commit }) => commit !== fork.commit));
      for (const path of ["/build", "/environment"]) {
        const [production, preview] = [
          await slipway.page("shop.localhost", path),
          await slipway.page(domain, path),
        ];
        assert.match(production, /only-for-production/);
        assert.match(preview, /PATH/);
        assert.doesNotMatch(preview, /only-for-production|^\.\/\.git$/m);
        assert.ok(!containsSecret(production + preview, secrets));
      }
      for (const each of [fork.number, number]) await host.closePullRequest(each);
      await untilNoPreviews();
    });

    step("closing a pull request during its build leaves no pending status", async () => {
      writeFileSync(buildLock, "");
      const commit = await host.commit("abandoned", { version: "abandoned" });
      const number = await host.openPullRequest("abandoned");
      await repository.untilPending(commit);
      await host.closePullRequest(number);
      await untilNoPreviews();
      assert.equal((await repository.finalStatus(commit, PREVIEW)).state, "failure");
      rmSync(buildLock);
    });

    step("status reports a wrong secret while polling continues", async () => {
      const valid = await repository.deliveryOf(requested[1]);
      await host.setWebhook(webhook.url, "a mistyped secret");
      const invalid = await repository.deliveryOf(await push("wrong secret"));
      assert.equal((await repository.webhooks.forward(invalid)).status, 401);
      await untilServing("wrong secret");
      await assertProblemInStatus("wrong_secret", /secret/);
      await repository.deliver([valid]);
      await untilNoProblems();
    });

    step("status reports a revoked token, and a new one completes the pending status", async () => {
      writeFileSync(buildLock, "");
      const commit = await push("revoked token");
      await repository.untilPending(commit);
      await host.revokeToken();
      rmSync(buildLock);
      await untilServing("revoked token");
      await assertProblemInStatus("unauthorized", /token/);
      secrets.push(await host.createToken());
      await repository.connect("shop");
      assert.equal((await repository.finalStatus(commit, PRODUCTION)).state, "success");
      await untilNoProblems();
    });

    step("in a monorepo, only the projects whose paths changed deploy", async () => {
      const commit = (files) => host.commit("monorepo", files);
      const first = await commit({ ...application("api/", ""), ...application("web/", ""), "lib/text": "1" });
      for (const folder of ["api", "web"]) {
        await repository.connect(folder, {
          branch: "monorepo",
          folder,
          watch: ["lib"],
          previews: "unisolated",
        });
        await repository.untilLive(first, folder);
      }
      const change = await commit({ "api/version": "second" });
      await untilServing("second", "api.localhost");
      assert.equal((await repository.finalStatus(change, "slipway/web/production")).state, "success");
      const shared = await commit({ "lib/text": "2" });
      for (const folder of ["api", "web"]) await repository.untilLive(shared, folder);
      assert.deepEqual(await repository.deployedCommits("api"), [first, change, shared]);
      assert.deepEqual(await repository.deployedCommits("web"), [first, shared]);

      // The base branch has changed both projects' paths since this branch left it.
      await host.forcePush("web-only", first);
      const proposal = await host.commit("web-only", { "web/version": "proposal" });
      const number = await host.openPullRequest("web-only", { base: "monorepo" });
      await repository.untilLive(proposal, "web", `pr-${number}`);
      assert.equal((await repository.finalStatus(proposal, "slipway/api/preview")).state, "success");
      assert.deepEqual(await previews("api"), []);
      await host.closePullRequest(number);
      await untilNoPreviews();
      for (const folder of ["api", "web"]) await slipway.client.disconnectGit(folder);
    });

    step(
      `${pullRequests} pull requests on three pages keep their previews, also when a page fails`,
      async () => {
        const first = await openPreview("first-page");
        // Only the first and the last preview run. The others share a commit with invalid settings, so they need no processes.
        const invalid = await host.commit("invalid", { "slipway.json": "{" });
        for (let index = 2; index < pullRequests; index++) {
          await host.forcePush(`change-${index}`, invalid);
          await host.openPullRequest(`change-${index}`);
        }
        const last = await openPreview("last-page");
        const list = async () => (await previews()).map(({ id, latest }) => [id, latest.id]);
        await repository.untilSynced();
        const all = await list();
        assert.equal(all.length, pullRequests);

        repository.api.fault = ({ path }) => (/[?&]page=2\b/.test(path) ? "drop" : undefined);
        await untilProblem("unreachable");
        await repository.untilSynced();
        repository.api.fault = undefined;
        await untilNoProblems();
        assert.deepEqual(await list(), all);

        await host.closePullRequest(first.number);
        await repository.until(async () => (await previews()).length < pullRequests);
        await repository.untilSynced();
        assert.deepEqual(await list(), all.slice(1));
        assert.equal(await slipway.page(last.domain), "last-page");
      },
    );

    if (hasRateLimit)
      step("status reports a rate limit and its end", async () => {
        const end = Date.now() + 1_800_000;
        host.limitRate(end);
        await assertProblemInStatus("rate_limited", /--git-poll-interval/);
        assert.ok((await untilProblem("rate_limited")).retryAt >= end);
      });

    it("no file or log contains a token or the webhook's secret", async () => {
      await slipway.kill();
      const files = [slipway.data.directory, slipway.data.temporary]
        .flatMap((directory) => readdirSync(directory, { recursive: true, withFileTypes: true }))
        .flatMap((entry) => (entry.isFile() ? join(entry.parentPath, entry.name) : []));
      const containing = (values: readonly string[]) =>
        files.filter((file) => containsSecret(readFileSync(file, "latin1"), values));
      // The search can read the engine's journals, which contain the commit IDs.
      assert.ok(
        containing(requested).some((file) => file.startsWith(join(slipway.data.directory, "engine"))),
      );
      assert.deepEqual(containing(secrets), []);
      assert.ok(!containsSecret(slipway.output, secrets));
    });
  });
}

/** Also finds a secret at any offset of Base64 text, as in a header for basic authentication. */
function containsSecret(text: string, secrets: readonly string[]): boolean {
  const encode = (secret: string) => [0, 1, 2].map((offset) => btoa(secret.slice(offset)).slice(0, -4));
  return secrets.flatMap((secret) => [secret, ...encode(secret)]).some((form) => text.includes(form));
}
