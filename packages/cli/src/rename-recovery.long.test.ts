/** Tests the reports about the work and the rules that stay under the other name after a rename or its rollback. */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";

import { event, handler, service, TerminalError } from "@holdfast/sdk";
import { EngineProcess, TemporaryDirectory, temporaryDirectory, until } from "@holdfast/testkit";

import { addressesOf, commandsWith, served } from "./testing/command-harness.ts";
import { Operator } from "./testing/operator.ts";

const [paid, used] = [event("paid"), event("used")];
const idle = async () => {};
const POLLING = { pauseMs: 100 };

for (const partitions of [1, 2]) {
  test(`${partitions} partitions: the rollback of a rename reports the work of the new name, and its advice recovers it`, async (t) => {
    const settings = partitions > 1 ? { "partitions.count": partitions } : {};
    const folder = new TemporaryDirectory();
    const server = await EngineProcess.start({ data: folder.file("data"), settings });
    t.after(() => server.stop().finally(() => folder[Symbol.dispose]()));
    const cli = commandsWith(() => addressesOf(server));
    const handled: number[] = [];
    const working = (ctx, input) => ctx.run("handle", () => void handled.push(...[input].flat()));
    const broken = async (_ctx, input) => {
      throw input === 0 ? new TerminalError("bug") : new Error("bug");
    };
    const deploy = async (name: string, options: object, run) => {
      const book = handler({ on: used, batch: { size: 2, within: "1h" } }, run);
      const endpoint = await served([service(name, options, { send: handler({ on: paid }, run), book })]);
      t.after(() => endpoint.close());
      await cli.text("deployments", "register", endpoint.url);
    };
    const emit = async (name: string, item: number) => {
      const request = { method: "POST", headers: { "content-type": "application/json" }, body: `${item}` };
      assert.equal((await fetch(`${server.ingressUrl}/restate/events/${name}`, request)).status, 202);
    };
    const listed = (count: number, ...filter: string[]) =>
      until(
        async () => (await cli.lines("invocations", "list", ...filter)).length === count,
        filter.join(" "),
        POLLING,
      );

    await deploy("mail", {}, working);
    await deploy("notify", { renamedFrom: "mail" }, broken);
    for (const item of [0, 1]) await emit("paid", item);
    for (const item of [2, 3, 4]) await emit("used", item);
    await listed(2, "--status", "backing-off");
    await listed(1, "--service", "notify", "--result", "failure");

    const wrongName = await cli.run("services", "rollback", "notify", "--dry-run");
    assert.match(wrongName.stderr, /holdfast services rollback mail --reason TEXT/);
    for (const flags of [["--dry-run"], ["--reason", "bug", "--yes"]]) {
      const text = await cli.text("services", "rollback", "mail", ...flags);
      assert.match(text, /no in-flight invocations of mail to move/);
      assert.match(text, /work of notify: 2 in-flight invocations and 1 event in open batches\./);
      assert.match(
        text,
        /renamedFrom: "notify" on mail\. Then run: holdfast invocations move notify --resume/,
      );
      assert.match(text, /1 invocation of notify failed permanently/);
    }

    await deploy("mail", { renamedFrom: "notify" }, working);
    // The command fails for an invocation whose retry is running at that moment.
    const move = () => cli.run("invocations", "move", "notify", "--resume", "--yes");
    await until(async () => (await move()).code === 0, "the move", POLLING);
    await cli.text("invocations", "restart", "notify", "--result", "failure", "--yes");
    await emit("paid", 5);
    await until(() => handled.length >= 5);
    assert.deepEqual(
      handled.toSorted((a, b) => a - b),
      [0, 1, 2, 3, 5],
    );
  });
}

test("an open batch of the new name runs on the earlier code that declares the reverse rename", async (t) => {
  let booked;
  for (let withinMs = 3_000; booked === undefined; withinMs *= 2) booked = await reverseRename(t, withinMs);
  assert.deepEqual(booked, ["restored"]);
});

/** Returns the releases that ran the batch, or undefined if the batch became due before the last registration. */
async function reverseRename(t, withinMs: number) {
  const booked: string[] = [];
  const release = (label: string, name: string, options = {}) => {
    const book = handler({ on: used, batch: { size: 100, within: `${withinMs}ms` } }, (ctx) =>
      ctx.run("book", () => void booked.push(label)),
    );
    return [service(name, options, { book })];
  };
  const op = await Operator.start(t, release("first", "mail"));
  await op.deploy(release("renamed", "notify", { renamedFrom: "mail" }));
  const { url } = await op.serve(release("restored", "mail", { renamedFrom: "notify" }));
  const request = { method: "POST", headers: { "content-type": "application/json" }, body: "1" };
  const dueAt = Date.now() + withinMs;
  await fetch(`${op.harness.server.ingressUrl}/restate/events/used`, request);
  await op.client.admin.services.rollBack("mail", { because: "bug" });
  await op.client.admin.deployments.register({ url });
  if (Date.now() >= dueAt) return undefined;
  await until(() => booked.length > 0);
  return booked;
}

test("check, the registration and the rollback name the rules that a rename leaves behind", async (t) => {
  const handlers = { send: handler({ on: paid }, idle), book: idle };
  const op = await Operator.start(t, [service("mail", handlers)]);
  const file = join(temporaryDirectory(t), "services.mjs");
  writeFileSync(
    file,
    `import { service } from ${JSON.stringify(import.meta.resolve("@holdfast/sdk"))};
    export const notify = service("notify", { renamedFrom: "mail" }, { send: async () => {}, book: async () => {} });`,
  );
  const { url } = await op.serve([service("notify", { renamedFrom: "mail" }, handlers)]);
  const rules = async (...command: string[]) =>
    (await op.text(...command)).match(/(?<=The rule for ).*?(?=\. To )/g) ?? [];
  await op.text("services", "pause", "mail", "--reason", "outage");
  await op.text("rules", "set", "--handler", "mail/book", "--concurrency", "2");
  await op.text("rules", "set", "--handler", "mail/send", "--concurrency", "2", "--disabled");
  await op.text("rules", "set", "--handler", "notify/*", "--concurrency", "5");
  const expected = [
    "mail/* (paused) does not apply to notify/*",
    "mail/book (2 concurrent) does not apply to notify/book",
  ];
  assert.deepEqual(await rules("check", file), expected);
  assert.deepEqual(await rules("deployments", "register", url, "--dry-run"), expected);
  await op.text("rules", "set", "--handler", "notify/*", "--concurrency", "0");
  assert.deepEqual(await rules("deployments", "register", url), expected.slice(1));
  await op.text("rules", "set", "--handler", "notify/book", "--concurrency", "3");
  assert.deepEqual(await rules("check", file), []);
  await op.text("services", "resume", "mail");
  assert.deepEqual(await rules("services", "rollback", "mail", "--dry-run"), [
    "notify/* (paused) does not apply to mail/*",
  ]);
});

test("the end of a rename does not silently activate the triggers of the former name again", async (t) => {
  const handlers = { send: handler({ on: paid }, idle) };
  const op = await Operator.start(t, [service("mail", handlers)]);
  const { deployments } = op.client.admin;
  const register = async (options = {}) => (await op.deploy([service("notify", options, handlers)])).id;
  // Removing the deployment that serves both names undoes the rename.
  await deployments.remove(await register({ renamedFrom: "mail" }), { force: true });
  const renamed = await register({ renamedFrom: "mail" });
  await register();
  await assert.rejects(deployments.remove(renamed, { force: true }), {
    code: "deployment-in-use",
    message: /mail\/send would run in addition to notify\/send/,
  });
  await deployments.remove(op.first.id);
  await deployments.remove(renamed, { force: true });
});

test("code that drops a former name in place stops the triggers that would return", async (t) => {
  const handlers = { send: handler({ on: paid }, idle) };
  const op = await Operator.start(t, [service("mail", handlers)]);
  const { deployments } = op.client.admin;
  const renamed = await op.deploy([service("notify", { renamedFrom: "mail" }, handlers)]);
  await renamed.close();
  const replaced = await op.serve([service("notify", handlers)], renamed.port);
  const { triggers } = await deployments.register({
    url: replaced.url,
    force: true,
    breaking: true,
    dryRun: true,
  });
  assert.deepEqual(
    triggers.map(({ service: name, change }) => [name, change]),
    [["mail", "stopped"]],
  );
});
