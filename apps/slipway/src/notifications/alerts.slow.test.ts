import assert from "node:assert/strict";
import { tmpdir } from "node:os";
import { it, type TestContext } from "node:test";

import { TerminalError } from "@holdfast/sdk/v1";
import { until } from "@holdfast/testkit";
import { MockReceiver, ROUTING_KEY, RULES } from "@holdfast/testkit/alert-receiver";

import { CONNECTION, SyncHarness } from "../connections/sync/testing/sync-harness.ts";
import { addProjectEvent } from "../database/event-log.ts";
import { deleteGitLink, listGitLinks, setGitProblem } from "../database/git-connections.ts";
import { deleteRecords, listRecords } from "../database/named-records.ts";
import { alertReceiverText } from "../model/alert-status.ts";
import { GitHostError } from "../model/interfaces/git-host.ts";
import type { CreateDeployInput } from "../operations/deployments.ts";
import { readSlipwayHostView } from "../operations/host-view.ts";
import { NotificationDispatcher } from "../operations/notification-dispatcher.ts";
import { openAlertReceivers } from "../platform/alert-settings.ts";
import { CanaryHarness } from "../testing/canary-harness.ts";
import { TestSlipway } from "../testing/test-slipway.ts";
import { reconcileAlertCursors } from "./alert-cursors.ts";

async function openFixture(t: TestContext, existing?: TestSlipway) {
  const world = existing ?? (await TestSlipway.open());
  t.after(() => world[Symbol.asyncDispose]());
  const { deps } = world;
  const chat = await MockReceiver.start(t);
  const configure = async (list: string) => {
    const alerts = await openAlertReceivers({ flag: "", list, dashboardUrl: "https://slipway.example" });
    await reconcileAlertCursors(Object.assign(deps, { alerts }));
  };
  await configure(`chat=${chat.url}/secret-path`);
  return {
    world,
    chat,
    configure,
    fail: (input: Partial<CreateDeployInput> = {}) => {
      deps.builder.failure = new TerminalError("PASSWORD=x", { code: "build_command_failed" });
      return world.deploy(input);
    },
    headlines: async (receiver = chat) => {
      // The sync harness has no server for commit statuses, so their posts would report a loss of access.
      await deps.database.change((change) => deleteRecords(change, "commit-status", "%"));
      await world.notify();
      return receiver.accepted.map(({ body }) => body.text.split("\n")[0]);
    },
    status: async (scope?: string[]) => {
      const view = await readSlipwayHostView(
        world.core,
        { dataDirectory: tmpdir(), program: "", urlOf: String },
        scope,
      );
      return view.alerts?.map(alertReceiverText).join("\n");
    },
  };
}

it("alerts on a failed production deployment, but not on a success, a cancellation or a preview", async (t) => {
  const { world, chat, fail, headlines } = await openFixture(t);
  await world.deploy();
  await world.deployments.cancel(await world.begin({ tree: undefined }), "ada");
  await fail({ environment: "pr-1" });
  const id = await fail();
  assert.equal((await headlines()).length, 1);
  assert.equal(
    chat.accepted[0].body.text,
    `Deployment ${id} of shop failed\nThe application's build failed.\nhttps://slipway.example/#/deployments/${id}`,
  );
});

it("alerts once on each rejected production commit, even without an environment", async (t) => {
  const site = await SyncHarness.open({ folder: "shpo" });
  const { world, chat, headlines } = await openFixture(t, site.world);
  const { provider } = site;
  provider.open("preview");
  const commit = provider.push("trunk");
  await world.deps.database.change((change) => change.deleteFrom("environment").execute());
  await site.poll();
  assert.deepEqual([await site.problem(), (await headlines()).length], ["path_missing", 1]);
  assert.equal(
    chat.accepted[0].body.text,
    `Commit ${commit} on trunk was not deployed to shop\nThe folder "shpo" is not a directory in this commit.\nhttps://slipway.example/#/projects/shop`,
  );
  await site.restart();
  await site.connect({ folder: "shpo", watch: ["lib"] });
  await site.poll();
  const next = provider.push("trunk");
  await site.poll();
  await site.connect({ folder: "shop", watch: ["lbi"] });
  await site.poll();
  assert.equal(await site.live(), next);
  assert.deepEqual(
    await headlines(),
    [commit, next].map((each) => `Commit ${each} on trunk was not deployed to shop`),
  );
});

it("alerts once when a repository's access is lost, but not on an outage", async (t) => {
  const site = await SyncHarness.open();
  const { world, chat, headlines } = await openFixture(t, site.world);
  await site.connect({}, "blog");
  const countAfter = async (kind?: GitHostError["kind"]): Promise<number> => {
    site.provider.onRequest = () => kind && Promise.reject(new GitHostError(kind, `Failed: ${kind}.`));
    await site.poll();
    return (await headlines()).length;
  };
  const reportStatus = (problem?: { kind: "unauthorized"; message: string }) =>
    world.deps.database.change((change) => setGitProblem(change, CONNECTION, "status", problem, 0));
  assert.deepEqual([await countAfter("unreachable"), await countAfter("unauthorized")], [0, 1]);
  assert.match(
    chat.accepted[0].body.text,
    /lost access to the repository acme\/shop.*\n.*expired or revoked/,
  );
  await reportStatus({ kind: "unauthorized", message: "Not posted." });
  await reportStatus();
  await site.restart();
  assert.deepEqual([await countAfter("unreachable"), await countAfter("unauthorized")], [1, 1]);
  assert.deepEqual([await countAfter(), await countAfter("not_found")], [1, 2]);
  const { database } = world.deps;
  for (const { projectId } of await listGitLinks(database.read))
    await database.change((change) => deleteGitLink(change, projectId));
  assert.deepEqual(await listRecords(database.read, "git-access-lost/"), []);
});

it("alerts once when the production branch is missing, and does not deploy the default branch", async (t) => {
  const site = await SyncHarness.open();
  const { chat, headlines } = await openFixture(t, site.world);
  const { provider } = site;
  provider.push("stable");
  await site.connect({ branch: "stable" });
  await site.poll();
  provider.branches.delete("stable");
  for (const isDown of [false, true, false]) {
    provider.onRequest = () => isDown && Promise.reject(new GitHostError("unreachable", "Down."));
    await site.poll();
  }
  assert.deepEqual(await headlines(), [
    "Commits no longer deploy to shop, because its branch stable was renamed or deleted",
  ]);
  assert.match(chat.accepted[0].body.text, /run: slipway git connect --project shop --branch trunk\n/);
  assert.equal(await site.live(), "c1");
  provider.branches.set("stable", "c1");
  await site.poll();
  assert.equal(await site.problem(), undefined);
});

for (const [reason, defaultBranch, exists] of [
  ["does not exist", "next", false],
  ["is not safe to paste", "a`id`", true],
] as const)
  it(`the alert's command omits a default branch that ${reason}`, async (t) => {
    const site = await SyncHarness.open();
    const { chat, headlines } = await openFixture(t, site.world);
    const { provider } = site;
    provider.repository = () => Promise.resolve({ id: provider.id, defaultBranch });
    if (exists) provider.push(defaultBranch);
    provider.branches.delete("trunk");
    await site.poll();
    assert.equal((await headlines()).length, 1);
    assert.match(chat.accepted[0].body.text, /--project shop --branch BRANCH\n/);
  });

it("sends one alert for a canary's rollback, which is more urgent than a failure", async (t) => {
  const { world, chat, configure, fail, headlines } = await openFixture(t);
  const pager = await MockReceiver.start(t);
  await configure(`chat=${chat.url},pager=${pager.url} severity=page`);
  const canary = new CanaryHarness(world);
  await canary.deployFirst();
  const rollback = `Deployment ${await world.deploy()} of shop was rolled back automatically`;
  await canary.serve(3, { errors: { fra: 400 } });
  const failure = `Deployment ${await fail()} of shop failed`;
  assert.deepEqual([await headlines(), await headlines(pager)], [[rollback, failure], [rollback]]);
});

it("sends one alert if the live version is restarted after it handed over its files", async (t) => {
  const { world, headlines } = await openFixture(t);
  const [region] = world.deps.regions;
  region.withFiles.add(await world.deploy());
  const id = await world.begin();
  region.broken.set(id, "crashed");
  await world.advance("1m");
  assert.deepEqual(await headlines(), [`Deployment ${id} of shop was rolled back automatically`]);
});

it("finds the failed scheduled commands after several pages of other events", async (t) => {
  const { world, chat, headlines } = await openFixture(t);
  await world.deploy();
  const quiet = Array.from({ length: 150 }, () => ["running", "succeeded", "skipped"]).flat();
  await world.deps.database.change(async (change) => {
    const owner = await change
      .selectFrom("environment")
      .select(["projectId", "id as environmentId"])
      .executeTakeFirstOrThrow();
    for (const outcome of [...quiet, "failed", "timed_out", "interrupted", "not_started"])
      await addProjectEvent(change, {
        ...owner,
        at: 0,
        kind: "schedule",
        detail: { name: "bills", dueAt: 0, outcome },
      });
  });
  assert.deepEqual(
    await headlines(),
    ["failed", "timed out", "was interrupted", "could not start"].map(
      (end) => `Scheduled command bills of shop (production) ${end}`,
    ),
  );
  assert.equal(
    chat.accepted[0].body.url,
    "https://slipway.example/#/projects/shop/production/schedules?log=bills",
  );
});

it("shows a failing receiver, serves the others, and delivers to a corrected URL", async (t) => {
  const { world, chat, configure, fail, headlines, status } = await openFixture(t);
  const other = await MockReceiver.start(t);
  await configure(`chat=${chat.url}/secret-path\nother=${other.url}`);
  chat.reply = ({ url }) =>
    url === "/new" ? undefined : { status: 404, body: url, headers: { "retry-after": "60" } };
  await fail();
  await fail();
  assert.equal((await headlines(other)).length, 2);
  assert.match(await status(), /^chat: alerts are waiting.*status 404.*\nother: no failed/);
  assert.equal(await status(["shop"]), undefined);
  assert.doesNotMatch(JSON.stringify(await listRecords(world.deps.database.read, "")), /secret-path|127\.0/);
  await configure(`chat=${chat.url}/new`);
  await world.restart();
  await world.advance("59s");
  assert.deepEqual(await headlines(), []);
  await world.advance("1s");
  await world.notify();
  assert.deepEqual(chat.ids(), other.ids());
  assert.equal(await status(), "chat: no failed deliveries.");
  assert.equal((await listRecords(world.deps.database.read, "alert-cursor/")).length, 1);
});

it("continues after a rejected alert, and reports the loss for an hour", async (t) => {
  const { world, chat, fail, headlines, status } = await openFixture(t);
  chat.reply = () => (chat.requests.length === 1 ? { status: 400 } : undefined);
  await fail();
  const id = await fail();
  assert.deepEqual(await headlines(), [`Deployment ${id} of shop failed`]);
  await world.advance("59m");
  assert.match(await status(), /an alert was lost/);
  await world.advance("1m");
  assert.equal(await status(), "chat: no failed deliveries.");
});

it("still reports a lost alert after a later outage has ended", async (t) => {
  const { world, chat, fail, status } = await openFixture(t);
  chat.reply = () => [{ status: 400 }, { status: 503 }][chat.requests.length - 1];
  await fail();
  await fail();
  await world.notify();
  assert.match(await status(), /alerts are waiting/);
  await world.advance("15s");
  await world.notify();
  assert.equal(chat.accepted.length, 1);
  assert.match(await status(), /an alert was lost/);
});

it("stops reporting a failing receiver when the waiting alert expires", async (t) => {
  const { world, chat, fail, status } = await openFixture(t);
  chat.reply = () => ({ status: 503 });
  await fail();
  await world.notify();
  assert.match(await status(), /alerts are waiting/);
  await world.advance("31d");
  await world.runMaintenance();
  await world.notify();
  assert.equal(await status(), "chat: no failed deliveries.");
});

it("starts a new receiver at the newest event, and continues after deleted events", async (t) => {
  const { world, chat, configure, fail, headlines } = await openFixture(t);
  await fail();
  await configure(`new=${chat.url}`);
  assert.deepEqual(await headlines(), []);
  await fail();
  await world.advance("31d");
  await world.runMaintenance();
  const id = await fail();
  assert.deepEqual(await headlines(), [`Deployment ${id} of shop failed`]);
});

for (const isAutomationPaused of [false, true])
  it(`${isAutomationPaused ? "a paused copy does not repeat" : "a restart repeats"} an interrupted alert`, async (t) => {
    const { world, chat, fail } = await openFixture(t);
    await fail();
    chat.reply = () => (chat.requests.length === 1 ? "hang" : undefined);
    const { invocationId } = await world.engine.send(world.core.services.alerts.deliver, "chat", undefined);
    await until(() => chat.requests.length === 1);
    Object.assign(world.deps, { isAutomationPaused });
    await world.restart();
    await world.advance("10s");
    await world.engine.handle(invocationId).attach();
    const [id] = chat.ids();
    assert.deepEqual(chat.ids(), isAutomationPaused ? [id] : [id, id]);
  });

it("an idle dispatcher calls nothing, and resumes after a transaction", async (t) => {
  const { world, chat, fail } = await openFixture(t);
  const dispatcher = new NotificationDispatcher(world.core, "http://localhost", assert.fail);
  await world.deploy();
  await dispatcher.check();
  assert.equal(await dispatcher.drain(), false);
  dispatcher.start(t.signal);
  await fail();
  await until(() => chat.accepted.length === 1);
  await dispatcher.drain();
});

it("keeps branch names and titles as text in every format", async (t) => {
  const { world, configure, fail } = await openFixture(t);
  const formats = Object.keys(RULES) as (keyof typeof RULES)[];
  const mocks = await Promise.all(formats.map((format) => MockReceiver.start(t, format)));
  await configure(
    formats
      .map(
        (format, index) =>
          `${format}=${mocks[index].url} format=${format} ${format === "pagerduty" ? `key=${ROUTING_KEY}` : ""}`,
      )
      .join("\n"),
  );
  const original = {
    kind: "git",
    repository: "shop",
    commit: "a".repeat(40),
    branch: "@everyone",
    message: "<!channel> [x](https://other.example)",
  } as const;
  await fail({ source: { kind: "deployment", deployment: "earlier", original } });
  await world.notify();
  for (const { accepted } of mocks) {
    assert.match(accepted[0].text, /everyone.*channel/);
    assert.doesNotMatch(accepted[0].text, /@everyone|<!channel|\]\(|https:\/\/other|Holdfast/);
  }
});
