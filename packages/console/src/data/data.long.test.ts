/** Tests the pages of events, streams and lists. */
import assert from "node:assert/strict";
import { before, describe, test } from "node:test";

import { event, handler, object, service, TerminalError, workflow } from "@holdfast/sdk";
import { until } from "@holdfast/testkit";
import { z } from "zod";

import { press, pressAndConfirm, summary } from "../../../ui/src/testing/browser-tabs.ts";
import { IN_BROWSER } from "../../../ui/src/testing/browser.ts";
import { ConsoleHarness, TOKENS } from "../testing/console-harness.ts";
import { failedCommands } from "../testing/equivalent-commands.ts";
import { HOSTILE } from "../testing/sample-services.ts";

const message = event("said");
const chat = object("chat", {
  async say(ctx, text: string) {
    ctx.state.list("messages").append(text);
    ctx.stream(`chat/${ctx.key}`, { retention: "90d" }).write(text);
    ctx.emit(message, text, { key: ctx.key });
  },
});
const release = workflow("release", { promises: { approval: z.any() } }, async (ctx) => {
  for (let line = 1; line <= 1_100; line++)
    ctx.stream("build/42").write(`line ${line}${line === 2 ? " " : ""}`);
  await ctx.promise("approval");
  throw new TerminalError("unknown column `total`");
});

describe("events, streams and lists in the console", IN_BROWSER, () => {
  const harness = new ConsoleHarness([chat, release]);
  const keysOf = async (items) => (await Array.fromAsync(items)).map(({ key, name }) => key ?? name);

  before(async () => {
    for (const key of ["ada", "ada", "bob", HOSTILE]) await harness.send(["chat", key, "say"], key);
    await until(async () => (await keysOf(harness.holdfast.admin.events.each())).length === 4, "all events");
  });

  test("every page is legible, works with a screen reader and fits the window", async () => {
    await harness.checkUse([
      "/events",
      "/streams",
      "/lists",
      "/streams?prefix=none",
      "/streams/none",
      `/streams/${encodeURIComponent(`chat/${HOSTILE}`)}`,
    ]);
  });

  test("the commands at the end of each page work as shown", async () => {
    const paths = [
      "/events?name=said&key=-a&missed=true",
      "/streams?prefix=chat",
      "/lists?service=chat&prefix=a",
    ];
    assert.deepEqual(await failedCommands(harness, paths, ["CLI", "curl"]), []);
  });

  test("an operator deletes only the chosen stream", async () => {
    const page = await harness.open("/streams");
    await page.getByLabel("Name prefix").fill("chat/b");
    await press(page, "Filter");
    await summary(page, "1 stream");
    await pressAndConfirm(page, "Delete");
    await page.getByText("Deleted 1 stream.").waitFor();
    const { admin } = harness.holdfast;
    assert.deepEqual(await keysOf(admin.streams.each({ prefix: "chat/a" })), ["chat/ada"]);
    assert.deepEqual(await keysOf(admin.streams.each({ prefix: "chat/b" })), []);
  });

  test("an operator reads a list and deletes it", async () => {
    const page = await harness.open("/lists?prefix=bob");
    await page.getByText("Newest items").click();
    assert.equal(await page.getByLabel("Item 0").innerText(), '"bob"');
    await pressAndConfirm(page, "Delete");
    await summary(page, "0 lists");
    assert.equal((await keysOf(harness.holdfast.admin.lists.each())).length, 2);
  });

  test("the link of an incident shows only the missed events", async () => {
    const page = await harness.open("/events?name=said&missed=true");
    await summary(page, "0 events");
    await page.getByLabel("Only missed events").uncheck();
    await press(page, "Filter");
    await summary(page, /^[1-9] events$/);
  });

  test("an operator deletes one of a key's events", async () => {
    const page = await harness.open("/events?key=ada");
    await summary(page, "2 events");
    const [older, newer] = (await harness.holdfast.admin.events.list({ key: "ada" })).items;
    await press(page.locator(".data > li").first(), "Delete…");
    await press(page.getByRole("dialog", { name: `Delete this event? said for ada ${newer.id}` }), "Delete");
    await summary(page, "1 event");
    await page.getByText(older.id).waitFor();
  });

  test("an operator delivers an event to a new subscriber once", async () => {
    const received: unknown[] = [];
    const keep = handler({ on: message }, (ctx, text) => ctx.run("keep", () => void received.push(text)));
    await harness.deploy([service("archive", { keep })]);
    const page = await harness.open("/events?key=bob");
    await pressAndConfirm(page, "Deliver to archive/keep");
    await page.getByText("delivered to archive/keep").waitFor();
    await until(() => received.length > 0, "the delivery");
    assert.deepEqual(received, ["bob"]);
    assert.equal(await page.getByRole("button", { name: /^Deliver to/ }).count(), 0);
  });

  test("an event and the invocation that it started link to each other", async () => {
    const { id } = await harness.find("archive", "keep");
    const page = await harness.open("/events?key=bob");
    await page.locator("summary", { hasText: "Invocations" }).click();
    await page.getByRole("link", { name: id }).click();
    await page.getByRole("link", { name: /^said \(/ }).click();
    await summary(page, "1 event");
  });

  test("an approval names its workflow, and an error keeps its backticks", async () => {
    const id = await harness.send(["release", "v42", "run"]);
    const page = await harness.open(`/invocations/${id}`);
    await page.getByLabel("Resolve without data").check();
    await press(page, "Resolve…");
    await press(page.getByRole("dialog", { name: /^Resolve approval\? release.+v42/ }), "Resolve");
    await summary(page, "unknown column `total`");
    await (await harness.open("/invocations")).getByText("unknown column `total`").waitFor();
  });

  test("an operator reads the stream of a completed invocation, but a viewer cannot", async () => {
    const page = await harness.open("/streams");
    await page.getByRole("link", { name: "build/42" }).click();
    await summary(page, "Entries 1 to 500 of 1,101");
    assert.match(await page.getByLabel("Entries").innerText(), /line 1\nline 2 \n.*line 500\s*$/s);
    await page.getByRole("link", { name: "Last page" }).click();
    await summary(page, "Entries 602 to 1,101");
    assert.match(await page.getByLabel("Entries").innerText(), /line 1100\s+The invocation failed/);
    await harness.open("/streams/build%2F42", TOKENS["vera:viewer"]);
    await page.getByText("needs the role operator").waitFor();
  });

  test("events with too many keys for a list by time are listed by key", async () => {
    const flood = service("flood", {
      async send(ctx, part: number) {
        for (let key = 0; key < 1_000; key++) ctx.emit(event("viewed"), key, { key: `${part}-${key}` });
      },
    });
    await harness.deploy([flood]);
    for (let part = 0; part < 20; part++) await harness.holdfast.call(flood.send, part);
    const { items } = await harness.holdfast.admin.events.list({ name: "viewed", sort: "time" });
    assert.equal(items[0].key, "19-999");
    const page = await harness.open("/events");
    await page.getByText("too many keys").waitFor();
    const poll = await page.waitForRequest((request) => new URL(request.url()).pathname.endsWith("/events"), {
      timeout: 60_000,
    });
    assert.doesNotMatch(poll.url(), /sort=time/);
    await page.getByRole("link", { name: "Next page" }).click();
    await page.getByText("0-150", { exact: true }).waitFor();
  });
});
