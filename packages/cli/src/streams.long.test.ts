/** Tests what the CLI and the admin API show of streams, lists and events. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { event, handler, object, service, type Context } from "@holdfast/sdk";
import { until } from "@holdfast/testkit";

import { processCliEnvironment } from "./process-environment.ts";
import { runHoldfastCli } from "./run-command-line.ts";
import { CommandHarness } from "./testing/command-harness.ts";

const said = event<string>("said");
const chat = object("chat", {
  hear: handler({ on: said }, async (ctx, text) => ctx.state.list("history").append(text)),
  rename: async (ctx, title: string) => ctx.state.set("title", title),
  say: async (ctx, text: string) => ctx.emit(said, text, { key: ctx.key }),
  history: (ctx) => ctx.state.list("history").read(),
});
const [flooded, printed] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
let executions = 0;
const jobs = service("jobs", {
  log: async (ctx: Context, { name, scope }: { name: string; scope: string }) =>
    ctx.stream(name, { scope, retention: "30d" }).write("line"),
  wait: async (ctx: Context) => {
    ctx.emit(event("asked"), "secret", { key: "k", id: "e1" });
    return await ctx.waitFor(event("asked"), "k");
  },
  build: (ctx: Context) =>
    ctx.run(
      "compile",
      async (step) => {
        step.stream("build").write((executions += 1) === 1 ? "first\u001b[2J" : { at: new Date(0) });
        await printed.promise;
        if (executions === 1) throw new Error("the connection was reset");
      },
      { retry: { attempts: 2, initialInterval: "1ms" } },
    ),
  flood: (ctx: Context) =>
    ctx.run("print", async (step) => {
      for (let line = 1; line <= 3_000; line++) step.stream("flood").write(line);
      await flooded.promise;
    }),
});
const harness = await CommandHarness.open([chat, jobs]);
const { text, json, lines, refused } = harness.commands;
let { admin } = harness.client;
async function crashAndRestart(): Promise<void> {
  await harness.server.kill();
  await harness.start(harness.data);
  ({ admin } = harness.client);
}
const listsOf = async (key: string) => (await admin.state.get("chat", key)).lists;

describe("lists", () => {
  it("are shown with the state, and deleted only if the whole state is cleared", async () => {
    for (const word of ["a", "b"]) await harness.client.call(chat.say, "ada", word);
    await until(async () => (await listsOf("ada"))?.[0].length === 2);
    assert.match(await text("state", "get", "chat/ada"), /history +2 +\d+/);
    assert.equal((await lines("state", "list", "chat"))[0].lists, 1);
    assert.match(JSON.stringify(await admin.search("ada")), /"key":"ada"/);
    await harness.client.call(chat.rename, "ada", "Plans");
    await text("state", "clear", "chat/ada", "title");
    await admin.state.replace("chat", "ada", { entries: {} });
    assert.deepEqual(await harness.client.call(chat.history, "ada"), ["a", "b"]);
    const [read] = (await admin.invocations.list({ handler: "history" })).items;
    await text("state", "clear", "chat/ada", "--yes");
    await crashAndRestart();
    assert.equal((await json("state", "get", "chat/ada")).lists, undefined);
    assert.match(await text("invocations", "describe", read.id), /items 1 to 2 of 2/);
    assert.match(await text("invocations", "describe", read.id, "--entry", "2"), /"a",\s*"b"/);
  });
});

describe("one list", () => {
  it("can be found, read and deleted by its name", async () => {
    for (const key of ["eve", "eva"]) {
      for (const word of ["a", "b"]) await harness.client.call(chat.say, key, word);
      await until(async () => (await listsOf(key))?.[0].length === 2);
    }
    await harness.client.call(chat.rename, "eve", "Plans");
    assert.match(await text("lists", "list", "--prefix", "ev"), /chat\/eva +history +2[^]*chat\/eve/);
    const items = await lines("lists", "read", "chat/eve", "history", "--from", "1");
    assert.deepEqual(items, [{ index: 1, value: { bytes: 3, json: "b" } }]);
    await text("lists", "delete", "chat/eve", "history", "--yes");
    assert.deepEqual((await admin.state.get("chat", "eve")).entries, { title: "Plans" });
    assert.equal((await admin.audit()).items[0].action, "delete list");
    await text("state", "clear", "chat/eva", "history");
    await crashAndRestart();
    assert.deepEqual(await lines("lists", "list", "chat", "--prefix", "ev"), []);
    await assert.rejects(admin.lists.delete({ service: "chat", key: "eve", name: "history" }), {
      code: "list-not-found",
    });
  });
});

describe("deleting streams", () => {
  it("selects them by name or prefix, within one scope unless told otherwise", async () => {
    for (const scope of ["", "a", "b"])
      for (const name of ["log/1", "log/2", "other"]) await harness.client.call(jobs.log, { name, scope });
    const left = async () =>
      (await lines("streams", "list")).map(({ scope = "", name }) => `${scope}:${name}`);
    assert.match(await text("streams", "list", "--scope", "a"), /log\/1 +a +2 .* 30d/);
    assert.deepEqual(await json("streams", "delete", "log/1", "missing", "-y"), { deleted: 1, writers: 0 });
    assert.equal((await admin.audit()).items[0].target, "log/1");
    assert.equal((await json("streams", "delete", "--prefix", "log/", "-y")).deleted, 1);
    assert.equal((await json("streams", "delete", "other", "--scope", "b", "-y")).deleted, 1);
    assert.equal((await json("streams", "delete", "--prefix", "log/", "--all-scopes", "-y")).deleted, 4);
    assert.deepEqual(await left(), [":other", "a:other"]);
  });
});

describe("events", () => {
  it("are sent once per ID", async () => {
    const send = ["events", "send", "said", '"hello"', "--key", "bob", "--id", "m1"];
    const [{ invocationId }] = (await json(...send)).started;
    assert.equal((await json(...send)).status, "PreviouslyAccepted");
    assert.equal(await text(...send), "m1\n");
    await text("invocations", "attach", invocationId);
    assert.deepEqual(await harness.client.call(chat.history, "bob"), ["hello"]);
    await refused(1, "event-invalid", "events", "send", "said", '"no key"');
  });

  it("are shown for their subscribers", async () => {
    assert.match(await text("services", "describe", "chat"), /Events of hear +said/);
  });

  it("are shown in journals, and only the whole form of an entry has the payload", async () => {
    const { invocationId: id } = await harness.client.send(jobs.wait);
    await text("invocations", "attach", id);
    assert.equal((await text("invocations", "describe", id, "--entry", "3")).trim(), '"secret"');
    const sql = `SELECT entry_json, entry_lite_json FROM sys_journal WHERE id = '${id}' ORDER BY "index"`;
    const [, sent, , received] = await lines("sql", sql);
    const payload = [...Buffer.from('"secret"')];
    const fields = { key: "k", event: "asked", event_id: "e1" };
    assert.deepEqual(JSON.parse(sent.entry_lite_json).Command.EmitEvent, fields);
    assert.deepEqual(JSON.parse(sent.entry_json).Command.EmitEvent.payload, payload);
    assert.deepEqual(
      JSON.parse(received.entry_json).Notification.Completion.RequestEvent.result.Success,
      payload,
    );
  });
});

describe("streams", () => {
  it("are followed, with a note when printed items are withdrawn", async () => {
    const { invocationId: id } = await harness.client.send(jobs.build);
    const read = ["streams", "read", "build", "--invocation", id];
    let output = "";
    const terminal = { write: (part) => [(output += part), printed.resolve()] };
    const environment = {
      ...processCliEnvironment(),
      variables: harness.variables,
      stdout: terminal,
      stderr: terminal,
    };
    assert.equal(await runHoldfastCli(read, environment), 0);
    assert.match(output, /^first.*\nWithdrawn: 1 item .*\n\{"at":.*1970.*\n.* ended: succeeded\n$/);
    assert.ok(!output.includes("\u001b"));
    const events = await lines(...read);
    assert.deepEqual(
      events.map(({ type }) => type),
      ["item", "recorded", "end"],
    );
    assert.deepEqual(await lines(...read, "--after", events[0].id), events.slice(1));
  });

  it("show only the newest output of a running step", async () => {
    const { invocations } = harness.client.admin;
    const { invocationId: id } = await harness.client.send(jobs.flood);
    await until(async () => (await invocations.stepOutput(id))[0]?.items.at(-1)?.json === 3_000);
    const [{ items, truncated, stream }] = await invocations.stepOutput(id);
    assert.deepEqual([items.length, items[0].json, truncated, stream], [500, 2_501, true, { name: "flood" }]);
    flooded.resolve();
    await text("invocations", "attach", id);
    assert.deepEqual(await invocations.stepOutput(id), []);
    assert.match(await text("invocations", "describe", id), /Streams +flood/);
  });
});
