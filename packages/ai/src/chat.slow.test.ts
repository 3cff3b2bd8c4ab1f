/** Tests chats with the AI SDK's mock model and chat state machine. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { HoldfastError } from "@holdfast/protocol";
import { object, TerminalError } from "@holdfast/sdk";
import { createTestEngine } from "@holdfast/server/testing";
import { until } from "@holdfast/testkit";
import { lastAssistantMessageIsCompleteWithToolCalls, tool } from "ai";
import { z } from "zod";

import { chat, chatRoute } from "./index.ts";
import { ChatHarness, type Tab } from "./testing/chat-harness.ts";
import { hang, scriptedModel, toolCall } from "./testing/scripted-model.ts";
import { HoldfastChatTransport } from "./transport.ts";

const inputSchema = z.object({ order: z.number().optional() });

function shows(tab: Tab, expected: readonly string[], status = "ready"): Promise<unknown> {
  const actual = () => JSON.stringify([tab.shown, tab.status, tab.error?.message]);
  return until(() => actual() === JSON.stringify([expected, status, undefined]), actual);
}

/** Checks the tab, and that a reload shows the same. */
async function keeps(harness: ChatHarness, tab: Tab, expected: readonly string[]): Promise<void> {
  await shows(tab, expected);
  const reloaded = await harness.tab();
  await reloaded.resumeStream();
  assert.deepEqual(reloaded.shown, expected);
}

function counted(runs: string[], first?: (signal: AbortSignal) => unknown) {
  const execute = async (_input, { toolCallId, abortSignal }) => {
    const isFirst = !runs.includes(toolCallId);
    runs.push(toolCallId);
    if (isFirst) await first?.(abortSignal);
    return { done: toolCallId };
  };
  return tool({ inputSchema, execute });
}

for (const options of [{}, { replay: "always" }, { replay: "always", rules: "v1" }] as const) {
  describe(`a chat with the options ${JSON.stringify(options)}`, () => {
    it("answers with one invocation, and gives the model the history", async () => {
      const model = scriptedModel(
        ["Let me ", "look.", toolCall("look"), toolCall("unknown")],
        ["Found."],
        ["Bye."],
      );
      await using harness = await ChatHarness.open({ model, tools: { look: counted([]) } }, options);
      const called: string[] = [];
      const tab = await harness.tab({ onToolCall: ({ toolCall }) => void called.push(toolCall.toolName) });
      const count = async () => (await Array.fromAsync(harness.engine.list())).length;
      const before = await count();
      await tab.sendMessage({ text: "Hi" });
      assert.equal(await count(), before + 1);
      await tab.sendMessage({ text: "Thanks" });
      const first = "Let me look.|[look output-available]|[unknown output-error]|Found.";
      await keeps(harness, tab, ["Hi", first, "Thanks", "Bye."]);
      assert.deepEqual(called, ["look"]);
      const roles = model.doStreamCalls[2].prompt.map(({ role }) => role);
      assert.deepEqual(roles, ["user", "assistant", "tool", "assistant", "user"]);
    });

    it("replaces the text of a model call that a crash interrupted, also after a reload", async () => {
      const model = scriptedModel(["One.", toolCall("look")], ["Lost ", "words", hang], ["Two."]);
      await using harness = await ChatHarness.open({ model, tools: { look: counted([]) } }, options);
      const tab = await harness.tab();
      void tab.sendMessage({ text: "Hi" });
      await shows(tab, ["Hi", "One.|[look output-available]|Lost words"], "streaming");
      const reloaded = await harness.tab();
      void reloaded.resumeStream();
      await shows(reloaded, tab.shown, "streaming");
      await harness.crash();
      await harness.engine.advance("1m");
      for (const each of [tab, reloaded])
        await keeps(harness, each, ["Hi", "One.|[look output-available]|Two."]);
    });

    it("repeats only the unfinished one of two concurrent tools after a crash", async () => {
      const runs: string[] = [];
      const model = scriptedModel([toolCall("slow"), toolCall("fast")], ["Done."]);
      const tools = { slow: counted(runs, hang), fast: counted(runs) };
      await using harness = await ChatHarness.open({ model, tools }, options);
      const tab = await harness.tab();
      void tab.sendMessage({ text: "Hi" });
      await shows(tab, ["Hi", "[slow input-available]|[fast output-available]"], "streaming");
      await harness.crash();
      await harness.engine.advance("1m");
      await keeps(harness, tab, ["Hi", "[slow output-available]|[fast output-available]|Done."]);
      assert.deepEqual(runs, ["slow", "fast", "slow"]);
    });

    it("does not pause after concurrent tools have failed", async () => {
      const decline = () => Promise.reject(new TerminalError("declined"));
      const model = scriptedModel([toolCall("pay"), toolCall("refund"), toolCall("look")], ["Sorry."]);
      const tools = { pay: counted([], decline), refund: counted([], decline), look: counted([]) };
      await using harness = await ChatHarness.open({ model, tools }, options);
      const tab = await harness.tab();
      await tab.sendMessage({ text: "Hi" });
      await keeps(harness, tab, [
        "Hi",
        "[pay output-error]|[refund output-error]|[look output-available]|Sorry.",
      ]);
      await harness.engine.advance("1m");
      for await (const { status } of harness.engine.list()) assert.equal(status, "completed");
    });

    it("keeps approvals through a month, crashes and reloads", async () => {
      const runs: string[] = [];
      const calls = [
        toolCall("refund", { order: 1 }, "a"),
        toolCall("refund", { order: 2 }, "b"),
        toolCall("look"),
      ];
      const model = scriptedModel(["Sure.", ...calls], ["Lost", hang], ["Refunded."]);
      const tools = { refund: counted(runs), look: counted(runs) };
      await using harness = await ChatHarness.open(
        { model, tools, toolApproval: { refund: "user-approval" } },
        options,
      );
      const first = await harness.tab();
      await first.sendMessage({ text: "Hi" });
      await keeps(harness, first, [
        "Hi",
        "Sure.|[a approval-requested]|[b approval-requested]|[look output-available]",
      ]);
      await harness.crash();
      await harness.engine.advance("30d");
      const tab = await harness.tab();
      await tab.decide("a", true);
      await tab.decide("b", false);
      const decided = "Sure.|[a output-available]|[b output-denied]|[look output-available]";
      await shows(tab, ["Hi", `${decided}|Lost`], "streaming");
      const reloaded = await harness.tab();
      void reloaded.resumeStream();
      await harness.crash();
      await harness.engine.advance("1m");
      for (const each of [tab, reloaded]) await keeps(harness, each, ["Hi", `${decided}|Refunded.`]);
      assert.deepEqual(reloaded.lastMessage.parts[2].input, { order: 1 });

      await first.decide("a", true);
      await first.decide("b", true);
      await until(() => first.status === "error");
      assert.match(first.error.message, /Reload the chat/);
      assert.deepEqual(runs, ["look", "a"]);
    });

    it("retries a failed answer after its completed tools, with and without a reload", async () => {
      const runs: string[] = [];
      const rejected = ["Lost", { type: "error", error: { statusCode: 400 } }] as const;
      const model = scriptedModel(rejected, [toolCall("pay")], rejected, [toolCall("refund")], rejected, [
        "Done.",
      ]);
      const tools = { pay: counted(runs), refund: counted(runs) };
      await using harness = await ChatHarness.open(
        { model, tools, toolApproval: { refund: "user-approval" } },
        options,
      );
      const tab = await harness.tab();
      await tab.sendMessage({ text: "Hi" });
      await tab.sendMessage();
      assert.deepEqual([tab.error.message, runs], ["The answer failed.", ["pay"]]);
      await tab.sendMessage();
      const stale = await harness.tab();
      await tab.decide("refund", true);
      await until(() => tab.status === "error");
      assert.equal(tab.error.message, "The answer failed.");
      await stale.decide("refund", false);
      await until(() => stale.status === "error");
      assert.match(stale.error.message, /Reload the chat/);
      const reloaded = await harness.tab();
      await reloaded.sendMessage();
      await keeps(harness, reloaded, ["Hi", "[pay output-available]|[refund output-available]|Done."]);
      await tab.sendMessage();
      assert.match(tab.error.message, /Reload the chat/);
      assert.deepEqual([runs, model.doStreamCalls.length], [["pay", "refund"], 6]);
    });

    for (const lost of ["submit", "follow"])
      it(`does not repeat tools when a page retries after it lost the response to "${lost}"`, async () => {
        const runs: string[] = [];
        const model = scriptedModel([toolCall("pay")], ["Paid."], [toolCall("pay")], ["Paid again."]);
        await using harness = await ChatHarness.open({ model, tools: { pay: counted(runs) } }, options);
        let hasFailed = false;
        const tab = await harness.tab({}, async (url, init) => {
          const response = await harness.fetch(url, init);
          if (hasFailed || JSON.parse(init.body).type !== lost) return response;
          hasFailed = true;
          await response.text();
          return new Response("The session has expired.", { status: 401 });
        });
        await tab.sendMessage({ text: "Hi" });
        assert.equal(tab.error.message, "The session has expired.");
        await tab.sendMessage();
        await keeps(harness, tab, ["Hi", "[pay output-available]|Paid."]);
        assert.deepEqual(runs, ["pay"]);
      });

    it("retries a stopped answer, and replaces only the text of the interrupted model call", async () => {
      const runs: string[] = [];
      const gate = Promise.withResolvers<void>();
      const model = scriptedModel([toolCall("pay")], ["So far", hang], ["Paid", () => gate.promise, "."]);
      await using harness = await ChatHarness.open({ model, tools: { pay: counted(runs) } }, options);
      const tab = await harness.tab();
      const sent = tab.sendMessage({ text: "Hi" });
      await shows(tab, ["Hi", "[pay output-available]|So far"], "streaming");
      await tab.holdfast.stop("c1");
      await sent;
      void tab.sendMessage();
      await shows(tab, ["Hi", "[pay output-available]|Paid"], "streaming");
      const reloaded = await harness.tab();
      void reloaded.resumeStream();
      await shows(reloaded, tab.shown, "streaming");
      gate.resolve();
      for (const each of [tab, reloaded]) await keeps(harness, each, ["Hi", "[pay output-available]|Paid."]);
      assert.deepEqual([runs, model.doStreamCalls[2].prompt.at(-1).role], [["pay"], "tool"]);
    });

    it("stops a model call, and keeps its text", async () => {
      const model = scriptedModel(["So ", "far", hang], ["Next."]);
      await using harness = await ChatHarness.open({ model }, options);
      const tab = await harness.tab();
      void tab.sendMessage({ text: "Hi" });
      await shows(tab, ["Hi", "So far"], "streaming");
      await tab.holdfast.stop("c1");
      await keeps(harness, tab, ["Hi", "So far"]);
      assert.ok(model.doStreamCalls[0].abortSignal.aborted);
      assert.equal(tab.lastMessage.parts.at(-1).state, "done");
      const [{ id }] = await Array.fromAsync(harness.engine.list({ handler: "answer" }));
      await assert.rejects(harness.engine.handle(id).attach(), { errorName: "CancelledError" });
      await tab.sendMessage({ text: "Continue" });
      assert.match(JSON.stringify(model.doStreamCalls[1].prompt), /So far/);
    });

    it("stops running tools from another tab, and accepts the next message", async () => {
      const signals: AbortSignal[] = [];
      const model = scriptedModel(["Wait.", toolCall("slow", {}, "a"), toolCall("slow", {}, "b")], ["Next."]);
      const tools = { slow: counted([], (signal) => (signals.push(signal), hang(signal))) };
      await using harness = await ChatHarness.open({ model, tools }, options);
      const tab = await harness.tab({ sendAutomaticallyWhen: lastAssistantMessageIsCompleteWithToolCalls });
      const sent = tab.sendMessage({ text: "Hi" });
      await until(() => signals.length === 2);
      await (await harness.tab()).holdfast.stop("c1");
      await sent;
      assert.deepEqual([tab.status, ...signals.map(({ aborted }) => aborted)], ["ready", true, true]);
      await tab.sendMessage({ text: "Again" });
      await keeps(harness, tab, ["Hi", "Wait.|[a output-error]|[b output-error]", "Again", "Next."]);
      for (const seen of [tab.messages, model.doStreamCalls[1].prompt])
        assert.equal(JSON.stringify(seen).match(/was stopped. [^"]* may have taken effect/g)?.length, 2);
    });
  });
}

describe("a chat", () => {
  it("starts one answer if a submission is repeated, even after days", async () => {
    const model = scriptedModel(["Once."]);
    await using harness = await ChatHarness.open({ model });
    const message = { id: "m1", parts: [{ type: "text", text: "Hi" }] } as const;
    const tabs = [await harness.tab(), await harness.tab(), await harness.tab()];
    await Promise.all(tabs.slice(1).map((tab) => tab.sendMessage(message)));
    await harness.engine.advance("3d");
    await tabs[0].sendMessage(message);
    assert.match(tabs[0].error.message, /already been submitted/);
    for (const tab of tabs.slice(1)) await keeps(harness, tab, ["Hi", "Once."]);
    assert.equal(model.doStreamCalls.length, 1);
  });

  it("continues after every lost response and connection", async () => {
    await using harness = await ChatHarness.open({ model: scriptedModel(["a", "b", "c"]) });
    let submits = 0;
    const tab = await harness.tab({}, async (url, init) => {
      const response = await harness.fetch(url, init);
      const { type } = JSON.parse(init.body);
      if (type === "submit" && submits++ === 0) throw new TypeError("fetch failed");
      if (type !== "follow") return response;
      const events = (await response.text()).split("\n\n");
      return new Response(`${events.slice(0, 5).join("\n\n")}\n\n${events[5]?.slice(0, 12) ?? ""}`);
    });
    await tab.sendMessage({ text: "Hi" });
    await keeps(harness, tab, ["Hi", "abc"]);
  });

  it("continues when the tab disconnects, and delivers an answer that completed while the page loaded", async () => {
    const gate = Promise.withResolvers<void>();
    await using harness = await ChatHarness.open({ model: scriptedModel(["a", () => gate.promise, "b"]) });
    const tab = await harness.tab();
    void tab.sendMessage({ text: "Hi" });
    await shows(tab, ["Hi", "a"], "streaming");
    await tab.stop();
    const loading = await harness.tab();
    gate.resolve();
    await until(async () => (await harness.tab()).messages.length === 2);
    await loading.resumeStream();
    assert.deepEqual(loading.shown, ["Hi", "ab"]);
  });

  it("hides the provider's error, and regenerates and edits messages", async () => {
    const rejected = { type: "error", error: { statusCode: 400, message: "internal detail" } } as const;
    const model = scriptedModel(["Lost", rejected], ["A"], ["B"], ["C"], ["D"]);
    await using harness = await ChatHarness.open({ model });
    const tab = await harness.tab();
    await tab.sendMessage({ text: "1" });
    assert.deepEqual([tab.error.message, tab.shown], ["The answer failed.", ["1", ""]]);
    await tab.regenerate();
    await tab.sendMessage({ text: "2" });
    await tab.regenerate();
    await keeps(harness, tab, ["1", "A", "2", "C"]);
    await tab.sendMessage({ text: "one", messageId: tab.messages[0].id });
    await keeps(harness, tab, ["one", "D"]);
    assert.equal(model.doStreamCalls[4].prompt.length, 1);
  });

  it("keeps a message and an edit whose answers are stopped before they start", async () => {
    const model = scriptedModel(["A", hang], ["B", hang]);
    await using harness = await ChatHarness.open({ model });
    const count = async () => (await Array.fromAsync(harness.engine.list({ handler: "answer" }))).length;
    const stopWhileQueued = async (text: string, token: string, send: (tab: Tab) => Promise<void>) => {
      const busy = await harness.tab();
      const answered = busy.sendMessage({ text });
      await until(() => busy.shown.at(-1) === token);
      const tab = await harness.tab();
      const before = await count();
      const sent = send(tab);
      await until(async () => (await count()) > before);
      await tab.holdfast.stop("c1");
      await Promise.all([sent, answered]);
    };
    const stores = (expected: readonly string[]) =>
      until(async () => (await harness.tab()).shown.join() === expected.join());
    await stopWhileQueued("1", "A", (tab) => tab.sendMessage({ text: "2" }));
    await stores(["1", "A", "2"]);
    await stopWhileQueued("3", "B", (tab) => tab.sendMessage({ text: "two", messageId: tab.messages[2].id }));
    await stores(["1", "A", "two"]);
    assert.equal(model.doStreamCalls.length, 2);
  });

  it("loads and continues a history that exceeds the size limit of one list read", async () => {
    const model = scriptedModel([], [], [], [], [], ["A"]);
    await using harness = await ChatHarness.open({ model });
    for (const id of ["a", "b", "c", "d", "e"]) {
      const message = { id, role: "user", parts: [{ type: "text", text: id }], metadata: id.repeat(4e6) };
      await harness.engine.call(harness.chat.answer, "c1", { id, type: "append", message });
    }
    const message = { id: "f", role: "user", parts: [{ type: "text", text: "f" }] };
    await harness.engine.call(harness.chat.answer, "c1", { id: "f", type: "append", message });
    assert.equal(model.doStreamCalls[5].prompt.length, 6);
    assert.deepEqual((await harness.tab()).shown, ["a", "b", "c", "d", "e", "f", "A"]);
  });

  it("does not apply an old decision to a later tool call that has the same ID", async () => {
    const runs: string[] = [];
    const model = scriptedModel([toolCall("refund", { order: 1 })], [toolCall("refund", { order: 2 })]);
    const tools = { refund: counted(runs) };
    await using harness = await ChatHarness.open({ model, tools, toolApproval: { refund: "user-approval" } });
    const tab = await harness.tab();
    await tab.sendMessage({ text: "Hi" });
    const stale = await harness.tab();
    await tab.decide("refund", true);
    await shows(tab, ["Hi", "[refund output-available]|[refund approval-requested]"]);
    await harness.engine.advance("30d");
    await stale.decide("refund", true);
    await until(() => stale.status === "error" || runs.length > 1);
    assert.deepEqual(runs, ["refund"]);
  });

  it("accepts a complete response after it has rejected an incomplete one", async () => {
    const model = scriptedModel([toolCall("refund", {}, "a"), toolCall("refund", {}, "b")], ["Done."]);
    const tools = { refund: counted([]) };
    await using harness = await ChatHarness.open({ model, tools, toolApproval: { refund: "user-approval" } });
    const first = await harness.tab();
    await first.sendMessage({ text: "Hi" });
    await first.decide("a", true);
    await first.sendMessage();
    assert.match(first.error.message, /needs a decision/);
    const tab = await harness.tab();
    for (const id of ["a", "b"]) await tab.decide(id, true);
    await keeps(harness, tab, ["Hi", "[a output-available]|[b output-available]|Done."]);
  });

  for (const isFollowed of [true, false])
    it(`keeps the result of an approved tool after a kill ${isFollowed ? "with" : "without"} an open page`, async () => {
      const runs: string[] = [];
      const model = scriptedModel([toolCall("refund")], ["Lost", hang], ["Fine."]);
      const tools = { refund: counted(runs) };
      await using harness = await ChatHarness.open({
        model,
        tools,
        toolApproval: { refund: "user-approval" },
      });
      const tab = await harness.tab();
      await tab.sendMessage({ text: "Hi" });
      await tab.decide("refund", true);
      await shows(tab, ["Hi", "[refund output-available]|Lost"], "streaming");
      if (!isFollowed) await tab.stop();
      const latest = () => harness.engine.call(harness.chat.latest, "c1");
      await harness.engine.handle((await latest()).invocationId).act("kill");
      if (isFollowed) {
        await until(async () => (await latest()).invocationId === undefined);
        await keeps(harness, await harness.tab(), ["Hi", "[refund output-available]"]);
      }
      await (await harness.tab()).sendMessage({ text: "And?" });
      assert.match(JSON.stringify(model.doStreamCalls[2].prompt), /"done":"refund"/);
      assert.deepEqual(runs, ["refund"]);
    });

  it("closes an approval that a new message supersedes", async () => {
    const runs: string[] = [];
    const model = scriptedModel([toolCall("refund")], ["Fine."]);
    const tools = { refund: counted(runs) };
    await using harness = await ChatHarness.open({ model, tools, toolApproval: { refund: "user-approval" } });
    const tab = await harness.tab();
    await tab.sendMessage({ text: "Hi" });
    await tab.sendMessage({ text: "Never mind" });
    assert.deepEqual((await harness.tab()).shown, ["Hi", "[refund output-error]", "Never mind", "Fine."]);
    assert.match(JSON.stringify(model.doStreamCalls[1].prompt), /did not run/);
    assert.deepEqual(runs, []);
  });

  it("continues with the result of a tool that runs in the browser", async () => {
    const model = scriptedModel([toolCall("locate")], ["Nice."]);
    await using harness = await ChatHarness.open({ model, tools: { locate: tool({ inputSchema }) } });
    const tab = await harness.tab({ sendAutomaticallyWhen: lastAssistantMessageIsCompleteWithToolCalls });
    await tab.sendMessage({ text: "Hi" });
    await tab.addToolOutput({ tool: "locate", toolCallId: "locate", output: "Lisbon" });
    await keeps(harness, tab, ["Hi", "[locate output-available]|Nice."]);
    assert.match(JSON.stringify(model.doStreamCalls[1].prompt), /Lisbon/);
  });

  it("delivers reasoning, and a tool output that is larger than a stream item", async () => {
    const output = "😀".repeat(400_000);
    const reasoning = ["start", "delta", "end"].map((end) => ({
      type: `reasoning-${end}`,
      id: "r",
      delta: "Hm.",
    }));
    const model = scriptedModel([...reasoning, toolCall("dump")], ["Big."]);
    await using harness = await ChatHarness.open({
      model,
      tools: { dump: tool({ inputSchema, execute: () => output }) },
    });
    const tab = await harness.tab();
    await tab.sendMessage({ text: "Hi" });
    await keeps(harness, tab, ["Hi", "Hm.|[dump output-available]|Big."]);
    assert.ok(tab.lastMessage.parts[2].output === output);
  });
});

describe("the route", () => {
  it("ends a page load at the first permanent error", async () => {
    const entries = () => Promise.reject(new TerminalError("internal detail", { code: "broken" }));
    await using client = await createTestEngine({ services: [object("failing", { entries })], log() {} });
    for (const name of ["failing", "missing"]) {
      const route = chatRoute({
        client,
        chat: chat(name, { model: scriptedModel() }),
        authorize: () => true,
      });
      let requests = 0;
      const fetch = (url, init) => (requests++, route(new Request(new URL(url, "http://localhost"), init)));
      await assert.rejects(
        new HoldfastChatTransport({ fetch }).messages("c1"),
        /failed with the error code [a-z-]+\.$/,
      );
      assert.equal(requests, 1);
    }
  });

  it("ends an answer with an error if Holdfast rejects the request for its stream", async () => {
    await using harness = await ChatHarness.open({ model: scriptedModel(["A"]) });
    const { engine } = harness;
    let reads = 0;
    const client = {
      call: engine.call.bind(engine),
      send: engine.send.bind(engine),
      async *stream() {
        // The second read succeeds, so a transport that retries fails the test instead of looping.
        if (++reads === 1) throw new HoldfastError("backend-required", { action: "read a stream" });
        yield { type: "end", outcome: "succeeded" };
      },
    };
    const route = chatRoute({ client, chat: harness.chat, authorize: () => true });
    const tab = await harness.tab({}, (url, init) =>
      route(new Request(new URL(url, "http://localhost"), init)),
    );
    await tab.sendMessage({ text: "Hi" });
    assert.deepEqual(
      [reads, tab.error?.message],
      [1, "The chat request failed with the error code backend-required."],
    );
  });

  const submit = (message: object) => ({
    chatId: "c1",
    type: "submit",
    submission: {
      id: "s",
      type: "append",
      message: { id: "m", role: "user", parts: [{ type: "text", text: "" }], ...message },
    },
  });
  const forbidden = ["messages", "latest", "stop", "follow", "submit"].map(
    (type) =>
      [
        `${type} in another user's chat`,
        403,
        { ...submit({}), type, id: "s", invocationId: "i", chatId: "c2" },
      ] as const,
  );
  for (const [what, status, body, type = "application/json"] of [
    ...forbidden,
    ["a form post", 415, submit({}), "text/plain"],
    ["a large body", 413, submit({ metadata: "x".repeat(5_000_000) })],
    ["a body that is not an object", 400, null],
    ["a system message", 400, submit({ role: "system" })],
    ["a tool part", 400, submit({ parts: [{ type: "tool-refund", state: "approval-responded" }] })],
    [
      "a file to download",
      400,
      submit({ parts: [{ type: "file", mediaType: "image/png", url: "https://a.invalid/" }] }),
    ],
  ] as const) {
    it(`rejects ${what}`, async () => {
      await using harness = await ChatHarness.open({ model: scriptedModel() });
      const init = { method: "POST", headers: { "content-type": type }, body: JSON.stringify(body) };
      assert.equal((await harness.fetch("/", init)).status, status);
      assert.deepEqual(await Array.fromAsync(harness.engine.list()), []);
    });
  }
});
