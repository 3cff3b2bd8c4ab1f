/** Tests the pages of events, streams and lists. */
import assert from "node:assert/strict";
import { before, describe, test } from "node:test";

import { event, handler, object, service } from "@holdfast/sdk";
import { until } from "@holdfast/testkit";

import { press, pressAndConfirm, summary } from "../../../ui/src/testing/browser-tabs.ts";
import { IN_BROWSER } from "../../../ui/src/testing/browser.ts";
import { ConsoleHarness } from "../testing/console-harness.ts";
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

describe("events, streams and lists in the console", IN_BROWSER, () => {
  const harness = new ConsoleHarness([chat]);
  const keysOf = async (items) => (await Array.fromAsync(items)).map(({ key, name }) => key ?? name);

  before(async () => {
    for (const key of ["ada", "ada", "bob", HOSTILE]) await harness.send(["chat", key, "say"], key);
    await until(async () => (await keysOf(harness.holdfast.admin.events.each())).length === 4, "all events");
  });

  test("every page is legible, works with a screen reader and fits the window", async () => {
    await harness.checkUse(["/events", "/streams", "/lists", "/streams?prefix=none"]);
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
    await pressAndConfirm(page.locator(".data > li").first(), "Delete");
    await summary(page, "1 event");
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
});
