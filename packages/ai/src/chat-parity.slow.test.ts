/** Tests the behavior that users of the plain AI SDK expect from a chat. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { until } from "@holdfast/testkit";
import { tool } from "ai";
import { z } from "zod";

import { ChatHarness, Tab } from "./testing/chat-harness.ts";
import { finish, hang, scriptedModel, toolCall } from "./testing/scripted-model.ts";
import { HoldfastChatTransport } from "./transport.ts";

const inputSchema = z.object({});
const REJECTED = [{ type: "error", error: { statusCode: 400 } }] as const;
const tools = { pay: tool({ inputSchema, execute: () => "paid" }) };

const open = (model, settings = {}) => ChatHarness.open({ model, tools, ...settings }, { replay: "always" });
const stored = async (harness: ChatHarness) => (await harness.tab()).shown;

describe("a page that removes messages", () => {
  const CASES = {
    "the first message": [[REJECTED], ["1"], ["New", "Done."]],
    "several failed messages": [
      [["A"], REJECTED, REJECTED],
      ["2", "3"],
      ["1", "A", "New", "Done."],
    ],
    "an earlier failed message": [[["A"], REJECTED, REJECTED], ["2"], ["1", "A", "3", "New", "Done."]],
  };
  for (const [name, [responses, removed, expected]] of Object.entries(CASES))
    for (const isReloaded of [false, true])
      it(`handles ${name} ${isReloaded ? "after" : "without"} a reload`, async (t) => {
        t.mock.method(console, "warn", () => {});
        await using harness = await open(scriptedModel(...responses, ["Done."]));
        let tab = await harness.tab();
        for (const index of responses.keys()) await tab.sendMessage({ text: String(index + 1) });
        if (isReloaded) tab = await harness.tab();
        tab.messages = tab.messages.filter(({ parts }) => !removed.includes(parts[0]?.text));
        await tab.sendMessage({ text: "New" });
        assert.deepEqual(await stored(harness), expected);
      });

  it("removes a partial answer with its question, unless the answer has called a tool", async (t) => {
    t.mock.method(console, "warn", () => {});
    await using harness = await open(scriptedModel(["Wait.", hang], [toolCall("pay")], REJECTED, ["Done."]));
    const tab = await harness.tab();
    const sent = tab.sendMessage({ text: "1" });
    await until(() => tab.shown[1] === "Wait.");
    await Promise.all([tab.holdfast.stop("c1"), sent]);
    for (const text of ["2", "3"]) {
      tab.messages = [];
      await tab.sendMessage({ text });
    }
    assert.deepEqual(await stored(harness), ["2", "[pay output-available]"]);
    assert.match(tab.error.message, /has removed/);
  });

  it("removes a partial answer without its question", async () => {
    await using harness = await open(scriptedModel(["Wait.", hang], ["Done."]));
    const tab = await harness.tab();
    const sent = tab.sendMessage({ text: "1" });
    await until(() => tab.shown[1] === "Wait.");
    await Promise.all([tab.holdfast.stop("c1"), sent]);
    tab.messages = tab.messages.slice(0, 1);
    await tab.sendMessage({ text: "2" });
    assert.deepEqual(await stored(harness), ["1", "2", "Done."]);
  });

  const send = (tab) => tab.sendMessage({ text: "New" });
  for (const [name, removed, submit] of [
    ["the last exchange", [2, 3], send],
    ["the last answer", [3], send],
    ["every message", [0, 1, 2, 3], send],
    ["a question, and regenerating", [0], (tab) => tab.regenerate()],
    ["an answer, and continuing the last one", [1], (tab) => tab.sendMessage()],
  ])
    it(`gets an error after removing ${name}`, async () => {
      const model = scriptedModel(["A"], ["B"], ["Done."]);
      await using harness = await open(model);
      const first = await harness.tab();
      for (const text of ["1", "2"]) await first.sendMessage({ text });
      for (const tab of [first, await harness.renderedTab()]) {
        tab.messages = tab.messages.filter((_, index) => !removed.includes(index));
        await submit(tab);
        assert.match(tab.error.message, /has removed/);
      }
      assert.equal(model.doStreamCalls.length, 2);
      await send(await harness.tab());
      assert.deepEqual(await stored(harness), ["1", "A", "2", "B", "New", "Done."]);
    });

  for (const type of ["text", "file"])
    it(`gets an error after removing a ${type} from a message, until it submits that edit`, async () => {
      await using harness = await open(scriptedModel(["A"], ["B"], ["Done."]));
      const tab = await harness.tab();
      const files = [{ type: "file", mediaType: "text/plain", url: "data:text/plain;base64,YQ==" }];
      await tab.sendMessage({ text: "1", files });
      const [{ id, role, parts }] = tab.messages;
      tab.messages = tab.messages.with(0, { id, role, parts: parts.filter((part) => part.type !== type) });
      await send(tab);
      assert.match(tab.error.message, /changed an earlier message/);
      await tab.sendMessage({ text: "one", messageId: id });
      await send(tab);
      assert.deepEqual(await stored(harness), ["one", "B", "New", "Done."]);
    });

  it("resends the rejected message after restoring a removed text", async () => {
    await using harness = await open(scriptedModel(["A"], ["Done."]));
    const tab = await harness.tab();
    await tab.sendMessage({ text: "1" });
    const [original] = tab.messages;
    tab.messages = tab.messages.with(0, { ...original, parts: [] });
    await tab.sendMessage({ text: "2" });
    assert.match(tab.error.message, /changed an earlier message/);
    tab.messages = tab.messages.with(0, original);
    await send(tab);
    assert.deepEqual(await stored(harness), ["1", "A", "2", "New", "Done."]);
  });

  it("can start with a shortened message, but cannot shorten it later", async () => {
    await using harness = await open(scriptedModel(["A"], ["Done."]));
    await (await harness.tab()).sendMessage({ text: "Context: 1" });
    const transport = new HoldfastChatTransport({ fetch: harness.fetch });
    const [question, answer] = await transport.messages("c1");
    const tab = new Tab(transport, [{ ...question, parts: [{ type: "text", text: "1" }] }, answer], {});
    await send(tab);
    assert.deepEqual(await stored(harness), ["Context: 1", "A", "New", "Done."]);
    tab.messages = tab.messages.with(0, { ...question, parts: [] });
    transport.attach(tab);
    await send(tab);
    assert.match(tab.error.message, /changed an earlier message/);
  });

  it("can show only the end of the history that it has loaded", async (t) => {
    t.mock.method(console, "warn", () => {});
    await using harness = await open(scriptedModel(["A"], ["Done."]));
    await (await harness.tab()).sendMessage({ text: "1" });
    const transport = new HoldfastChatTransport({ fetch: harness.fetch });
    await send(new Tab(transport, (await transport.messages("c1")).slice(1), {}));
    assert.deepEqual(await stored(harness), ["1", "A", "New", "Done."]);
  });

  it("can mount again with only the end of the history, but cannot remove its start", async (t) => {
    t.mock.method(console, "warn", () => {});
    await using harness = await open(scriptedModel(["A"], ["B"], ["Done."]));
    const first = await harness.tab();
    for (const text of ["1", "2"]) await first.sendMessage({ text });
    const { holdfast } = first;
    const tab = new Tab(holdfast, (await holdfast.messages("c1")).slice(2), {});
    await send(tab);
    assert.equal(tab.error, undefined);
    // In React, each render attaches a new object.
    for (const start of [0, 2]) {
      tab.messages = tab.messages.slice(start);
      holdfast.attach({ id: tab.id, messages: tab.messages, clearError: tab.clearError });
    }
    await send(tab);
    assert.match(tab.error.message, /has removed/);
  });

  it("resends the rejected messages after restoring a removed message", async () => {
    await using harness = await open(scriptedModel(["A"], ["Done."]));
    const tab = await harness.tab();
    await tab.sendMessage({ text: "1" });
    const original = tab.messages;
    tab.messages = [];
    for (const text of ["2", "3"]) await tab.sendMessage({ text });
    await tab.regenerate();
    assert.match(tab.error.message, /has removed/);
    tab.messages = [...original, ...tab.messages];
    await send(tab);
    assert.deepEqual(await stored(harness), ["1", "A", "2", "3", "New", "Done."]);
  });

  for (const [name, select] of Object.entries({
    "the last messages": (messages) => messages.slice(2),
    "outdated messages": (messages) => messages.slice(0, 2),
    "a shortened message": (messages) => messages.with(0, { ...messages[0], parts: [] }),
  }))
    for (const isAttached of [false, true])
      it(`can mount with ${name} if it is ${isAttached ? "attached" : "not attached"}`, async (t) => {
        t.mock.method(console, "warn", () => {});
        if (!isAttached) t.mock.method(HoldfastChatTransport.prototype, "attach", () => {});
        await using harness = await open(scriptedModel(...Array.from({ length: 6 }, () => ["A"])));
        const first = await harness.tab();
        for (const text of ["1", "2"]) await first.sendMessage({ text });
        for (const transport of [first.holdfast, new HoldfastChatTransport({ fetch: harness.fetch })]) {
          const tab = new Tab(transport, select(await transport.messages("c1")), {});
          for (const text of ["3", "4"]) await tab.sendMessage({ text });
          assert.equal(tab.error, undefined);
        }
        assert.equal((await stored(harness)).join(""), "1A2A3A4A3A4A");
      });

  it("gets an error without being attached, if it keeps a message that it has submitted", async (t) => {
    t.mock.method(HoldfastChatTransport.prototype, "attach", () => {});
    await using harness = await open(scriptedModel(["A"], ["B"]));
    const tab = await harness.tab();
    for (const text of ["1", "2"]) await tab.sendMessage({ text });
    tab.messages = tab.messages.slice(0, 2);
    await send(tab);
    assert.match(tab.error.message, /has removed/);
  });

  it("does not remove the failed message of another tab", async () => {
    await using harness = await open(scriptedModel(REJECTED, ["Done."]));
    const tab = await harness.tab();
    await (await harness.tab()).sendMessage({ text: "1" });
    await tab.sendMessage({ text: "2" });
    assert.deepEqual(await stored(harness), ["1", "2", "Done."]);
  });
});

for (const action of ["edit", "regenerate"])
  it(`a page cannot ${action} a message if another tab has sent a later one`, async () => {
    await using harness = await open(scriptedModel(["A"], ["B"]));
    const tab = await harness.tab();
    await tab.sendMessage({ text: "1" });
    await (await harness.tab()).sendMessage({ text: "2" });
    await (action === "edit"
      ? tab.sendMessage({ text: "one", messageId: tab.messages[0].id })
      : tab.regenerate());
    assert.match(tab.error.message, /has later messages/);
    assert.deepEqual(await stored(harness), ["1", "A", "2", "B"]);
  });

describe("a page that continues a complete answer", () => {
  it("keeps the answer's text when it retries the continuation", async () => {
    await using harness = await open(scriptedModel(["A", finish("length")], REJECTED, ["B"]));
    const tab = await harness.tab();
    await tab.sendMessage({ text: "1" });
    await tab.sendMessage();
    await tab.sendMessage();
    assert.deepEqual(
      [tab.shown, await stored(harness)],
      [
        ["1", "A|B"],
        ["1", "A|B"],
      ],
    );
  });

  it("is rejected if it shows only a part of the answer", async () => {
    const gate = Promise.withResolvers<void>();
    const model = scriptedModel(["a", () => gate.promise, "b"]);
    await using harness = await open(model);
    const tab = await harness.tab();
    void tab.sendMessage({ text: "1" });
    await until(() => tab.shown[1] === "a");
    await tab.stop();
    gate.resolve();
    await tab.sendMessage();
    assert.match(tab.error.message, /Reload the chat/);
    assert.equal(model.doStreamCalls.length, 1);
  });
});

describe("a tool that has completed", () => {
  for (const toolSteps of [{}, { pay: false }])
    it(`delivers a bigint as a string with toolSteps ${JSON.stringify(toolSteps)}`, async () => {
      const model = scriptedModel([toolCall("pay")], ["Done."]);
      const pay = tool({ inputSchema, execute: () => ({ id: 2n ** 64n }) });
      await using harness = await open(model, { tools: { pay }, toolSteps });
      const tab = await harness.tab();
      await tab.sendMessage({ text: "1" });
      const value = { id: "18446744073709551616" };
      assert.deepEqual(tab.lastMessage.parts[1].output, value);
      assert.deepEqual(model.doStreamCalls[1].prompt[2].content[0].output, { type: "json", value });
    });

  it("pauses the answer if its output has no JSON form", async () => {
    const model = scriptedModel([toolCall("pay")]);
    const row = { rows: [] };
    row.rows.push(row);
    await using harness = await open(model, {
      tools: { pay: tool({ inputSchema, execute: () => row }) },
      toolSteps: { pay: false },
    });
    void (await harness.tab()).sendMessage({ text: "1" });
    await until(async () => (await Array.fromAsync(harness.engine.list({ status: ["paused"] }))).length > 0);
    assert.equal(model.doStreamCalls.length, 1);
  });
});

it("a chat calls onError when an answer fails, and onAbort when it is stopped", async () => {
  const events = new Set<string>();
  const model = scriptedModel(REJECTED, [toolCall("pay")], REJECTED, [toolCall("pay")], ["Wait.", hang]);
  await using harness = await open(model, {
    onError: ({ error }) => void events.add(`${error.code} ${model.doStreamCalls.length}`),
    onAbort: ({ steps }) => void events.add(`stopped after ${steps.length} step`),
  });
  const tab = await harness.tab();
  for (const text of ["1", "2"]) await tab.sendMessage({ text });
  const sent = tab.sendMessage({ text: "3" });
  await until(() => tab.shown.at(-1).endsWith("Wait."));
  await Promise.all([tab.holdfast.stop("c1"), sent]);
  assert.deepEqual([...events], ["model-rejected 1", "model-rejected 3", "stopped after 1 step"]);
});
