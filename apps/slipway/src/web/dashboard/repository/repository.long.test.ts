/** Follows one project from its connection to its disconnection in a browser. Each test continues from the previous one. */
import assert from "node:assert/strict";
import { after, afterEach, before, describe, test } from "node:test";

import { TemporaryDirectory, until } from "@holdfast/testkit";
import type { Page } from "playwright-core";

import {
  heading,
  press,
  pressAndConfirm,
  summary,
} from "../../../../../../packages/ui/src/testing/browser-tabs.ts";
import { IN_BROWSER } from "../../../../../../packages/ui/src/testing/browser.ts";
import { ConnectedHosts } from "../../../connections/connected-hosts.ts";
import { GitPolling } from "../../../connections/sync/polling.ts";
import { defineRepositoryObject } from "../../../connections/sync/repository.ts";
import { startMockGitHub } from "../../../git-hosts/testing/mock-github.ts";
import type { TestGitHost } from "../../../git-hosts/testing/test-git-host.ts";
import { ScheduleReconciler } from "../../../operations/schedules/schedule-reconciler.ts";
import { RemoteCommits } from "../../../sources/remote-commits.ts";
import type { TestSlipway } from "../../../testing/test-slipway.ts";
import { listSlipwayServices } from "../../../workflows/services.ts";
import { SlipwayClient } from "../../api/client.ts";
import { DashboardHarness } from "../testing/dashboard-harness.ts";

const MARKUP = "<b>Prices</b> & **taxes**";
const SETTINGS = "/projects/shop/production/settings";
const DAY_MS = 86_400_000;
const INVOICES = {
  name: "invoices",
  cron: "0 * * * *",
  zone: "UTC",
  command: "node invoices.js",
  timeoutMs: DAY_MS,
  previews: false,
};

/** Adds the repository object to the engine. It polls only when the test calls `start` on the result. */
async function addRepositorySync(world: TestSlipway, directory: string): Promise<GitPolling> {
  const { deps } = world;
  const hosts = new ConnectedHosts(deps);
  deps.uploads.find = () => Promise.resolve({ digest: "sha256:source", files: 1, bytes: 1 });
  const repository = defineRepositoryObject({
    ...deps,
    hosts,
    commits: new RemoteCommits({
      hosts,
      workDirectory: directory,
      dataDirectory: directory,
      environment: { PATH: process.env.PATH },
    }),
    policy: { applications: "all", limitedTokens: "all" },
    started: () => Promise.resolve({ operations: world, polling }),
  });
  await world.restart([...listSlipwayServices(world.core.services), repository]);
  const polling = new GitPolling(world.core, DAY_MS, assert.fail);
  return polling;
}

describe("a connected repository in the dashboard", IN_BROWSER, () => {
  let directory: TemporaryDirectory;
  let harness: DashboardHarness;
  let host: TestGitHost;
  let polling: GitPolling;
  let api: SlipwayClient;
  let page: Page;
  let webhook: { url: string; secret: string };

  const navigate = (path: string) => page.goto(`${harness.url}/#${path}`);
  const untilShown = (text: string | RegExp) => page.getByText(text).first().waitFor();
  const field = (label: string) => page.getByLabel(label, { exact: true });
  const copyable = (name: string) => page.getByRole("group", { name }).locator("code").innerText();
  const connection = async () => (await api.projects())[0].git;
  /** Advances the engine's clock until the open page shows the text. */
  const advanceUntil = (text: string) =>
    until(async () => {
      await harness.world.advance("1s");
      return (await page.getByText(text).count()) > 0;
    }, text);
  const push = async (version: string) => {
    const commit = await host.commit("main", { version });
    await polling.start();
    return commit;
  };
  const untilLive = (commit: string) =>
    until(async () => {
      await harness.world.advance("1s");
      const [newest] = await api.deployments({ environment: "production" });
      return newest.isLive && newest.source.commit === commit;
    }, commit);

  before(async () => {
    directory = new TemporaryDirectory();
    host = await startMockGitHub();
    harness = await DashboardHarness.start();
    polling = await addRepositorySync(harness.world, directory.path);
    harness.world.deps.builder.settings = { schedules: [INVOICES] };
    // The API must use the restarted engine.
    await harness.closeServer();
    await harness.openServer();
    api = new SlipwayClient({ url: harness.url });
    page = await harness.open("/");
  });
  afterEach(() => assert.deepEqual(harness.complaints.splice(0), []));
  after(async () => {
    await harness[Symbol.asyncDispose]();
    await host[Symbol.asyncDispose]();
    directory[Symbol.dispose]();
  });

  test("the first project connects after a rejected token, without previews", async () => {
    await press(page, "Connect repository…");
    await page.keyboard.type("shop");
    await field("Repository URL").fill(host.address.url);
    await page.getByLabel("Provider").selectOption("GitHub");
    await field("Production branch").fill("main");
    await field("Access token").fill("mistyped");
    await field("Variables").fill("DATABASE_URL=postgres://shop\nPORT=1");
    assert.ok(await page.getByLabel("No previews").isChecked());
    assert.ok(await page.getByLabel("Only in isolated build Jobs").isDisabled());
    await press(page, "Connect");
    await untilShown("Connecting the repository failed");
    await field("Access token").fill(host.token);
    await press(page, "Connect");
    await untilShown("Pull requests get no previews. This server has no build Jobs");
    await untilShown(/Set DATABASE_URL\..*Skipped.*PORT/);
    await page.locator(".projects").waitFor();
    webhook = { url: await copyable("Webhook URL"), secret: await copyable("Webhook secret") };
    await page.keyboard.press("Enter");
    await untilShown("when Slipway has fetched the branch main");
    await polling.start();
    await advanceUntil("shop is live");
  });

  test("a new project cannot replace an existing one", async () => {
    await navigate("/");
    await press(page, "Connect repository…");
    await page.keyboard.type("shop");
    await untilShown("This project already exists.");
    assert.ok(await page.getByRole("button", { name: "Connect", exact: true }).isDisabled());
    await field("Project name").fill("Shop");
    assert.ok(await field("Project name").evaluate(({ validity }) => validity.patternMismatch));
    await page.keyboard.press("Escape");
  });

  test("an edit keeps another user's change, and can clear a setting", async () => {
    await navigate(SETTINGS);
    await press(page, "Edit or connect again…");
    await page.getByLabel("Allow unisolated builds").check();
    await api.connectGit("shop", { url: host.address.url, watch: ["shared code"] });
    await untilShown("shared code");
    await press(page, "Save");
    assert.equal(await copyable("Webhook secret"), webhook.secret);
    assert.partialDeepStrictEqual(await connection(), { previews: "unisolated", watch: ["shared code"] });
    await press(page, "Done");
    await page.keyboard.press("Enter");
    await page.getByLabel("Watched paths").fill("");
    await press(page, "Save");
    await press(page, "Done");
    assert.deepEqual((await connection()).watch, []);
  });

  test("the displayed webhook creates a preview, whose title and branch stay text", async () => {
    await navigate("/projects/shop/pr-1");
    await host.commit("<i>prices", { "prices.txt": "1" });
    await host.setWebhook(webhook.url, webhook.secret);
    await host.openPullRequest("<i>prices", { title: MARKUP });
    await advanceUntil("pr-1 is live");
    await untilShown(`Pull request #1: ${MARKUP}`);
    await untilShown("Branch <i>prices.");
    const link = page.getByRole("link", { name: "Pull request #1" });
    assert.equal(await link.getAttribute("href"), `${host.address.url}/pull/1`);
  });

  test("lists name the author and link the commit, and a rollback can pause deployments", async () => {
    await navigate("/projects/shop/production/deployments");
    await untilLive(await push("2"));
    const third = await push("3");
    await untilLive(third);
    await untilShown("Redeploy #3");
    const [{ source }, second] = await api.deployments({ environment: "production" });
    const row = page.locator(".deployments > li").first();
    assert.ok((await row.locator(".who").innerText()).endsWith(`by ${source.author}`));
    const link = row.getByRole("link", { name: third.slice(0, 7) });
    assert.equal(await link.getAttribute("href"), `${host.address.url}/commit/${third}`);

    await press(page, "Roll back…");
    await untilShown("The next commit that deploys from main will replace this version");
    assert.ok((await page.getByRole("option").first().innerText()).includes(second.source.message));
    await page.getByLabel("Pause automatic deployments").check();
    await page.getByRole("dialog").getByRole("button", { name: "Roll back" }).click();
    await advanceUntil(`Production is behind main: commit ${third.slice(0, 7)} was rolled back.`);
    await untilShown("Automatic deployments were paused by");
  });

  test("a held commit is shown, and deploys when the user resumes", async () => {
    const commit = await push("4");
    await advanceUntil(`commit ${commit.slice(0, 7)} is held`);
    assert.deepEqual(await harness.usabilityIssues(["/", "/projects/shop/production/deployments"]), []);
    await navigate(SETTINGS);
    await press(page, "Resume automatic deployments…");
    await untilShown("The branch's newest commit deploys now");
    await press(page, "Resume");
    await page.locator(".automatic-deployments").waitFor({ state: "detached" });
    await polling.start();
    await untilLive(commit);
    await press(page, "Pause automatic deployments…");
    await press(page, "Pause");
    await untilShown("Automatic deployments were paused by");
  });

  test("problems appear with their next actions, and the token can be replaced", async () => {
    await navigate("/");
    await host.revokeToken();
    await polling.start();
    await advanceUntil("Create a new access token");
    await fetch(webhook.url, { method: "POST", body: "{}" });
    await untilShown("wrong or missing secret");
    await summary(page, "1 project needs attention");
    await page.getByRole("link", { name: "Repository settings" }).first().click();
    await press(page, "Replace token…");
    await untilShown("Create a new access token");
    await page.keyboard.type(`${await host.createToken()}\n`);
    await untilShown("Replacing the token succeeded.");
    assert.equal(await page.getByText("Create a new access token").count(), 0);
  });

  test("a scheduled command shows its run, its failure, its log and its pause", async (t) => {
    const { world } = harness;
    const { scheduled } = world.deps.regions[0];
    scheduled.results.set(INVOICES.command, "hanging");
    const reconciler = new ScheduleReconciler(world.core, assert.fail);
    t.after(() => reconciler.close());
    await navigate("/projects/shop/production/schedules");
    await untilShown("None yet");
    await world.advance("1h");
    await advanceUntil("Current run");
    scheduled.running[0].end({
      outcome: "failed",
      exitCode: 3,
      reason: "the command exited with code 3",
      lines: [MARKUP],
    });
    await advanceUntil('The scheduled command "invoices" failed.');
    await page.getByRole("link", { name: "View its log" }).click();
    assert.equal(await page.getByRole("log").innerText(), MARKUP);
    await Promise.all([api.stop({ project: "shop" }), advanceUntil("Paused")]);
  });

  test("the form and the schedules are accessible", async () => {
    const paths = [SETTINGS, "/projects/shop/production/schedules?log=invoices"];
    const prepare = async (tab: Page, path: string) => {
      if (path === SETTINGS) await press(tab, "Edit or connect again…");
    };
    assert.deepEqual(await harness.usabilityIssues(paths, prepare), []);
  });

  test("disconnecting names the remaining previews, and is audited", async () => {
    await navigate(SETTINGS);
    await pressAndConfirm(page, "Disconnect");
    await untilShown("These previews remain: pr-1.");
    await navigate("/audit");
    await untilShown("disconnected the repository of shop");
  });

  test("the dialog closes onto a further new project, however it is dismissed", async () => {
    const dismissals = { blog: () => press(page, "Done"), wiki: () => page.keyboard.press("Escape") };
    for (const [name, dismiss] of Object.entries(dismissals)) {
      await navigate("/");
      await press(page, "Connect repository…");
      await page.keyboard.type(name);
      await field("Repository URL").fill(host.address.url);
      await page.getByLabel("Provider").selectOption("GitHub");
      await field("Access token").fill(await host.createToken());
      await press(page, "Connect");
      await untilShown("Repository connected");
      await dismiss();
      await page.waitForURL(`**/#/projects/${name}`);
    }
  });

  test("a deployment's link survives signing in, and the deploy role cannot connect", async () => {
    const { token } = await api.createToken({ name: "grace", role: "deploy" });
    const [{ id: live }] = await api.deployments({ project: "shop", environment: "production" });
    await page.close();
    await harness.closeServer();
    await harness.openServer({ host: "127.0.0.1" });
    page = await harness.open(`/deployments/${live}`);
    await field("Token").fill(token);
    await press(page, "Sign in");
    await heading(page, "shop #4");
    await navigate(SETTINGS);
    await untilShown("Changes to the connection require the admin role.");
    await untilShown("grace");
    assert.equal(await page.getByRole("region", { name: "Repository" }).getByRole("button").count(), 0);
  });
});
