/** Tests that a chat neither loses nor repeats work when an answer or a submission fails. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { TerminalError } from "@holdfast/sdk";
import { until } from "@holdfast/testkit";
import { tool } from "ai";
import { z } from "zod";

import { ChatHarness } from "./testing/chat-harness.ts";
import { finish, hang, scriptedModel, toolCall } from "./testing/scripted-model.ts";
import { HoldfastChatTransport } from "./transport.ts";

const inputSchema = z.object({});
const PAID = ["Hi", "[pay output-available]|Paid."];

async function open(model, settings = {}, tools = {}) {
  const runs: string[] = [];
  const pay = tool({ inputSchema, execute: () => runs.push("pay") });
  const harness = await ChatHarness.open(
    { model, tools: { pay, ...tools }, ...settings },
    { replay: "always" },
  );
  const latest = () => harness.engine.call(harness.chat.latest, "c1");
  return Object.assign(harness, { runs, latest });
}

describe("a page that submits a stored message again", () => {
  for (const state of ["in flight", "complete", "stopped", "killed", "followed by a message"])
    it(`does not repeat the tools of an answer that is ${state}`, async () => {
      const gate = Promise.withResolvers<void>();
      const isInterrupted = state === "stopped" || state === "killed";
      const model = scriptedModel(
        [toolCall("pay")],
        [isInterrupted ? hang : () => gate.promise, "Paid."],
        ["Paid."],
      );
      await using harness = await open(model);
      const first = await harness.tab();
      const sent = first.sendMessage({ text: "Hi" });
      await until(() => model.doStreamCalls.length === 2);
      const tab = await harness.tab();
      if (state === "stopped") await first.holdfast.stop("c1");
      if (state === "killed") await harness.engine.handle((await harness.latest()).invocationId).act("kill");
      if (state !== "in flight") await (gate.resolve(), sent);
      if (isInterrupted) await until(async () => (await harness.latest()).invocationId === undefined);
      if (state === "followed by a message") await first.sendMessage({ text: "Next" });
      const retried = tab.sendMessage();
      if (state === "in flight") await until(() => tab.shown.length === 2);
      gate.resolve();
      await retried;
      if (state === "followed by a message") assert.match(tab.error.message, /later messages/);
      else assert.deepEqual(tab.shown, PAID);
      assert.deepEqual([(await harness.tab()).shown.slice(0, 2), harness.runs], [PAID, ["pay"]]);
    });

  for (const isRendered of [false, true])
    it(`cannot undo another tab's edit with an unchanged edit of a ${isRendered ? "rendered" : "loaded"} message`, async () => {
      await using harness = await open(scriptedModel(["One."], ["Two."], [toolCall("pay")], ["Paid."]));
      const editor = await harness.tab();
      for (const text of ["Hello", "Next"]) await editor.sendMessage({ text });
      const stale = await (isRendered ? harness.renderedTab() : harness.tab());
      const messageId = editor.messages[0].id;
      await editor.sendMessage({ text: "Hi", messageId });
      await stale.sendMessage({ text: "Hello", messageId });
      assert.match(stale.error?.message ?? "", /was edited or removed/);
      assert.deepEqual((await harness.tab()).shown, PAID);
    });

  it("cannot undo another tab's edit by regenerating, but can restore the text after a load", async () => {
    await using harness = await open(scriptedModel(["One."], ["Two."], ["Three."]));
    const editor = await harness.tab();
    await editor.sendMessage({ text: "Hello" });
    const stale = await harness.tab();
    const messageId = editor.messages[0].id;
    await editor.sendMessage({ text: "Hi", messageId });
    await stale.regenerate();
    assert.match(stale.error?.message ?? "", /was edited or removed/);
    stale.messages = await stale.holdfast.messages("c1");
    stale.holdfast.attach(stale);
    assert.deepEqual(stale.shown, ["Hi", "Two."]);
    await stale.sendMessage({ text: "Hello", messageId });
    assert.deepEqual((await harness.tab()).shown, ["Hello", "Three."]);
  });

  for (const source of ["loaded", "submitted"])
    it(`cannot retry a ${source} message that another tab has edited`, async () => {
      const reject = () => Promise.reject(new TerminalError("rejected"));
      const paying = [[toolCall("pay")], ["Paid."]];
      await using harness = await open(scriptedModel([reject], ...paying, ...paying));
      const first = await harness.tab();
      await first.sendMessage({ text: "Hello" });
      const messageId = first.messages[0].id;
      first.messages = first.messages.slice(0, 1);
      const [stale, editor] = [source === "loaded" ? await harness.tab() : first, await harness.tab()];
      await editor.sendMessage({ text: "Hi", messageId });
      await stale.sendMessage();
      assert.match(stale.error?.message ?? "", /was edited or removed/);
      assert.deepEqual([(await harness.tab()).shown, harness.runs], [PAID, ["pay"]]);
      // An edit that restores the earlier text is not a retry.
      await editor.sendMessage({ text: "Hello", messageId });
      assert.deepEqual((await harness.tab()).shown, ["Hello", PAID[1]]);
    });
});

/** Returns a fetch function that fails the submissions that `isLost` selects, before or after they arrive. */
function losing(harness, isLost, hasArrived) {
  return async (url, init) => {
    const { type, submission } = JSON.parse(init.body);
    if (type !== "submit" || !isLost(submission)) return harness.fetch(url, init);
    if (hasArrived) await harness.fetch(url, init);
    return new Response("The session has expired.", { status: 401 });
  };
}

describe("a page whose submission has failed", () => {
  it("cannot retry the message after another tab has edited it", async () => {
    const paying = [[toolCall("pay")], ["Paid."]];
    await using harness = await open(scriptedModel(["Hello."], ...paying, ...paying));
    const stale = await harness.tab(
      {},
      losing(harness, ({ type }) => type === "append", true),
    );
    await stale.sendMessage({ text: "Hello" });
    await until(async () => (await harness.latest()).message?.role === "assistant");
    await (await harness.tab()).sendMessage({ text: "Hi", messageId: stale.messages[0].id });
    await stale.holdfast.messages("c1");
    await stale.sendMessage();
    assert.match(stale.error.message, /was edited or removed/);
    assert.deepEqual([(await harness.tab()).shown, harness.runs], [PAID, ["pay"]]);
  });

  it("stores the result of a browser's tool with the next message", async () => {
    await using harness = await open(
      scriptedModel([toolCall("wallet")], ["Done."]),
      {},
      { wallet: tool({ inputSchema }) },
    );
    const tab = await harness.tab(
      {},
      losing(harness, ({ type }) => type === "respond", false),
    );
    await tab.sendMessage({ text: "Hi" });
    await tab.addToolOutput({ tool: "wallet", toolCallId: "wallet", output: "charged" });
    await tab.sendMessage();
    assert.equal(tab.error.message, "The session has expired.");
    await tab.sendMessage({ text: "Next" });
    const { shown, messages } = await harness.tab();
    assert.deepEqual(shown, ["Hi", "[wallet output-available]", "Next", "Done."]);
    assert.equal(messages[1].parts.at(-1).output, "charged");
  });
});

describe("a page that resumes", () => {
  for (const source of ["submitted", "loaded", "rendered", "loaded twice"])
    for (const change of ["message", "edit"])
      it(`does not show the answer to another tab's ${change} under a question that it has ${source}`, async () => {
        await using harness = await open(scriptedModel(["One."], ["Two."]));
        const first = await harness.tab();
        await first.sendMessage({ text: "First" });
        const second = await (source === "rendered" ? harness.renderedTab() : harness.tab());
        const [tab, other] = source === "submitted" ? [first, second] : [second, first];
        await tab.resumeStream();
        assert.deepEqual([tab.shown, tab.error], [["First", "One."], undefined]);
        const messageId = change === "edit" ? first.messages[0].id : undefined;
        await other.sendMessage({ text: "Second", messageId });
        if (source === "loaded twice") await tab.holdfast.messages("c1");
        await tab.resumeStream();
        assert.deepEqual(
          [tab.shown, tab.error?.message],
          [["First", "One."], "This page does not show the chat's last message. Reload the chat."],
        );
        tab.messages = await tab.holdfast.messages("c1");
        await tab.resumeStream();
        assert.deepEqual([tab.shown.slice(-2), tab.error], [["Second", "Two."], undefined]);
      });

  it("follows its own message while that is queued behind another answer", async () => {
    const gate = Promise.withResolvers<void>();
    const model = scriptedModel([() => gate.promise, "One."], ["Two."]);
    await using harness = await open(model);
    const types: string[] = [];
    const tab = await harness.tab({}, async (url, init) => {
      const response = await harness.fetch(url, init);
      types.push(JSON.parse(init.body).type);
      return response;
    });
    void (await harness.tab()).sendMessage({ text: "First" });
    await until(() => model.doStreamCalls.length === 1);
    void tab.sendMessage({ text: "Second" });
    await until(() => types.includes("follow"));
    await tab.stop();
    const resumed = tab.resumeStream();
    await until(() => types.includes("latest"));
    gate.resolve();
    await resumed;
    assert.deepEqual([tab.shown, tab.error], [["Second", "Two."], undefined]);
  });

  it("keeps a tool result that it has not submitted, and does not run the tool again", async () => {
    await using harness = await open(
      scriptedModel([toolCall("wallet")]),
      {},
      { wallet: tool({ inputSchema }) },
    );
    let runs = 0;
    const tab = await harness.tab({ onToolCall: () => void runs++ });
    await tab.sendMessage({ text: "Hi" });
    await tab.addToolOutput({ tool: "wallet", toolCallId: "wallet", output: "charged" });
    await tab.resumeStream();
    assert.deepEqual([tab.shown, runs], [["Hi", "[wallet output-available]"], 1]);
  });

  it("receives the answer to a message whose submission was in flight when it disconnected", async () => {
    const gate = Promise.withResolvers<void>();
    await using harness = await open(scriptedModel(["One."]));
    const tab = await harness.tab({}, async (url, init) => {
      if (JSON.parse(init.body).type === "submit") await gate.promise;
      init.signal?.throwIfAborted();
      return harness.fetch(url, init);
    });
    void tab.sendMessage({ text: "Hi" });
    await until(() => tab.status === "submitted");
    await tab.stop();
    const resumed = tab.resumeStream();
    gate.resolve();
    await resumed;
    assert.deepEqual([tab.shown, tab.error], [["Hi", "One."], undefined]);
  });

  it("does not show a regenerated answer after the one that it replaced", async () => {
    await using harness = await open(scriptedModel(["One."], ["Two."]));
    const other = await harness.tab();
    await other.sendMessage({ text: "Hi" });
    const tab = await harness.tab();
    await other.regenerate();
    await tab.resumeStream();
    assert.deepEqual(tab.shown, ["Hi", "One."]);
    assert.match(tab.error.message, /Reload the chat/);
  });

  it("does not follow a message again that it has sent in the meantime", async () => {
    const gate = Promise.withResolvers<void>();
    const model = scriptedModel([toolCall("wallet")]);
    await using harness = await open(model, {}, { wallet: tool({ inputSchema }) });
    const types: string[] = [];
    const tab = await harness.tab({}, async (url, init) => {
      const { type } = JSON.parse(init.body);
      types.push(type);
      if (type === "latest") await gate.promise;
      return harness.fetch(url, init);
    });
    const resumed = tab.holdfast.reconnectToStream({ chatId: "c1" });
    await until(() => types.includes("latest"));
    const message = { id: "m1", role: "user", parts: [{ type: "text", text: "Hi" }] };
    tab.messages = [message];
    const stream = await tab.holdfast.sendMessages({
      chatId: "c1",
      trigger: "submit-message",
      messages: [message],
    });
    await Array.fromAsync(stream);
    gate.resolve();
    assert.equal(await resumed, null);
  });

  for (const isConfirmed of [false, true])
    it(`does not follow its own ${isConfirmed ? "answer" : "submission"} a second time`, async () => {
      const gate = Promise.withResolvers<void>();
      const model = scriptedModel(["Wait.", () => gate.promise, toolCall("wallet")]);
      await using harness = await open(model, {}, { wallet: tool({ inputSchema }) });
      const tab = await harness.tab();
      const message = { id: "m1", role: "user", parts: [{ type: "text", text: "Hi" }] };
      tab.messages = [message];
      const sent = tab.holdfast.sendMessages({
        chatId: "c1",
        trigger: "submit-message",
        messages: [message],
      });
      if (isConfirmed) await until(() => model.doStreamCalls.length === 1);
      assert.equal(await tab.holdfast.reconnectToStream({ chatId: "c1" }), null);
      gate.resolve();
      await Array.fromAsync(await sent);
    });

  it("does not replay its own answer after another tab has continued the chat", async () => {
    const gate = Promise.withResolvers<void>();
    const model = scriptedModel(["Wait.", () => gate.promise, toolCall("wallet")], ["Next."]);
    await using harness = await open(model, {}, { wallet: tool({ inputSchema }) });
    let runs = 0;
    const tab = await harness.tab({ onToolCall: () => void runs++ });
    void tab.sendMessage({ text: "Hi" });
    await until(() => tab.shown[1] === "Wait.");
    await tab.stop();
    gate.resolve();
    await (await harness.tab()).sendMessage({ text: "And?" });
    await tab.resumeStream();
    assert.match(tab.error?.message ?? "", /Reload the chat/);
    assert.equal(runs, 0);
  });

  it("fails with an explanation if it is not attached", async () => {
    await using harness = await open(scriptedModel());
    const transport = new HoldfastChatTransport({ fetch: harness.fetch });
    await assert.rejects(transport.reconnectToStream({ chatId: "c1" }), /transport\.attach/);
  });
});

describe("a page with messages that are queued behind an answer", () => {
  /** Returns a tab that shows the start of an answer, and a function that returns when a further message is queued. */
  async function begin(harness, hasResumed = false) {
    let follows = 0;
    const fetch = (url, init) => {
      const { type, submission } = JSON.parse(init.body);
      if (submission?.message?.parts[0].text === "Large") return new Response("Too large.", { status: 413 });
      if (type === "follow") follows++;
      return harness.fetch(url, init);
    };
    let tab = await harness.tab({}, fetch);
    void tab.sendMessage({ text: "Hi" });
    await until(() => tab.shown[1] === "Wait.");
    if (hasResumed) {
      tab = await harness.tab({}, fetch);
      void tab.resumeStream();
      await until(() => tab.shown[1] === "Wait.");
    }
    const queue = async (text) => {
      const before = follows;
      void tab.sendMessage({ text });
      await until(() => follows > before);
    };
    return { tab, queue };
  }

  for (const state of ["requested", "resumed", "disconnected from"])
    it(`stops them and the answer that it has ${state}, and keeps their order`, async () => {
      await using harness = await open(scriptedModel(["Wait.", hang], [toolCall("pay")]));
      const { tab, queue } = await begin(harness, state === "resumed");
      if (state === "disconnected from") await tab.stop();
      for (const text of ["2", "3"]) await queue(text);
      await tab.sendMessage({ text: "Large" });
      await tab.holdfast.stop("c1");
      await until(async () => (await harness.tab()).shown.length === 4);
      assert.deepEqual([(await harness.tab()).shown, harness.runs], [["Hi", "Wait.", "2", "3"], []]);
    });

  it("stops the answer while a submission is stalled, and then that submission", async () => {
    const gate = Promise.withResolvers<void>();
    await using harness = await open(scriptedModel(["Wait.", hang], [hang]));
    const tab = await harness.tab({}, async (url, init) => {
      if (JSON.parse(init.body).submission?.message.parts[0].text === "2") await gate.promise;
      return harness.fetch(url, init);
    });
    void tab.sendMessage({ text: "Hi" });
    await until(() => tab.shown[1] === "Wait.");
    const second = tab.sendMessage({ text: "2" });
    await until(() => tab.status === "submitted");
    const stopped = tab.holdfast.stop("c1");
    await until(async () => (await harness.latest()).isUnfinished);
    gate.resolve();
    await Promise.all([stopped, second]);
    assert.deepEqual((await harness.tab()).shown, ["Hi", "Wait.", "2"]);
  });

  it("does not stop a later answer when it retries a stop whose response was lost", async () => {
    const gate = Promise.withResolvers<void>();
    await using harness = await open(scriptedModel(["Wait.", () => gate.promise, "Done."]));
    const other = await harness.tab();
    let answered;
    const tab = await harness.tab({}, async (url, init) => {
      const response = await harness.fetch(url, init);
      if (JSON.parse(init.body).type !== "stop" || answered !== undefined) return response;
      answered = other.sendMessage({ text: "Hi" });
      await until(() => other.shown[1] === "Wait.");
      throw new TypeError("fetch failed");
    });
    await tab.holdfast.stop("c1");
    gate.resolve();
    await answered;
    assert.deepEqual(other.shown, ["Hi", "Wait.Done."]);
  });

  it("stops them from a page that was reloaded", async () => {
    await using harness = await open(scriptedModel(["Wait.", hang], [toolCall("pay")]));
    await (await begin(harness)).queue("2");
    await (await harness.tab()).holdfast.stop("c1");
    await until(
      async () => (await harness.tab()).shown.length === 3 && !(await harness.latest()).invocationId,
    );
    assert.deepEqual([(await harness.tab()).shown, harness.runs], [["Hi", "Wait.", "2"], []]);
  });

  it("stops the messages before the stop, and answers the one after it, without waiting in between", async () => {
    await using harness = await open(scriptedModel(["Wait.", hang], ["Four."], [toolCall("pay")]));
    const { tab } = await begin(harness);
    let { messages } = tab;
    const send = (id) =>
      tab.holdfast.sendMessages({
        chatId: "c1",
        trigger: "submit-message",
        messages: (messages = [...messages, { id, role: "user", parts: [{ type: "text", text: id }] }]),
      });
    const results = await Promise.all([send("2"), send("3"), tab.holdfast.stop("c1"), send("4")]);
    for (const stream of results) await Array.fromAsync(stream ?? []);
    assert.deepEqual(
      [(await harness.tab()).shown, harness.runs],
      [["Hi", "Wait.", "2", "3", "4", "Four."], []],
    );
  });

  it("resumes the last one while it is still receiving the first answer", async () => {
    const gate = Promise.withResolvers<void>();
    await using harness = await open(scriptedModel(["Wait.", () => gate.promise], ["Two."]));
    const { tab, queue } = await begin(harness);
    await queue("2");
    await tab.stop();
    const resumed = tab.resumeStream();
    gate.resolve();
    await resumed;
    assert.equal(tab.shown.at(-1), "Two.");
  });
});

it("a stop is sent again after a timeout, with more time only after a timeout", async (t) => {
  const outcomes = ["unavailable", "timeout", "timeout", "timeout", "ok"];
  const timeouts = t.mock.method(AbortSignal, "timeout", () =>
    outcomes[0] === "timeout" ? AbortSignal.abort() : new AbortController().signal,
  );
  const fetch = async (_url, { signal }) => {
    const outcome = outcomes.shift();
    signal.throwIfAborted();
    return Response.json({}, { status: outcome === "ok" ? 200 : 503 });
  };
  await new HoldfastChatTransport({ fetch }).stop("c1");
  assert.deepEqual(
    timeouts.mock.calls.map((call) => call.arguments[0] / 60_000),
    [1, 1, 2, 4, 4],
  );
});

describe("the history", () => {
  for (const callback of ["prepareStep", "toModelOutput", "onStepEnd"])
    for (const Failure of [Error, TerminalError])
      it(`keeps a completed tool call if ${callback} throws ${Failure.name}`, async () => {
        let [isBroken, failures, runs] = [true, 0, 0];
        const fail = () => {
          if (isBroken && runs > 0) throw (failures++, new Failure("bug"));
        };
        const toModelOutput = () => (callback === "toModelOutput" && fail(), { type: "text", value: "ok" });
        const pay = tool({ inputSchema, execute: () => ++runs, toModelOutput });
        const settings = {
          [callback]: (event) => (event.stepNumber === 0 && callback === "prepareStep" ? undefined : fail()),
        };
        await using harness = await open(scriptedModel([toolCall("pay")], ["Paid."]), settings, { pay });
        const tab = await harness.tab();
        const sent = tab.sendMessage({ text: "Hi" });
        await until(() => failures > 0);
        if (Failure === Error) await tab.holdfast.stop("c1");
        await sent;
        await until(async () => (await harness.latest()).invocationId === undefined);
        assert.deepEqual((await harness.tab()).shown, ["Hi", "[pay output-available]"]);
        isBroken = false;
        await tab.sendMessage();
        assert.deepEqual([tab.shown, runs], [PAID, 1]);
      });

  it("reports an unknown outcome for a tool that was running during a kill", async () => {
    const slow = tool({ inputSchema, execute: (_input, { abortSignal }) => hang(abortSignal) });
    const model = scriptedModel([toolCall("slow")], ["Fine."]);
    await using harness = await open(model, {}, { slow });
    const tab = await harness.tab();
    void tab.sendMessage({ text: "Hi" });
    await until(() => tab.shown[1] === "[slow input-available]");
    await tab.stop();
    await harness.engine.handle((await harness.latest()).invocationId).act("kill");
    await tab.sendMessage({ text: "And?" });
    assert.match(
      JSON.stringify(model.doStreamCalls[1].prompt),
      /was interrupted. [^"]* may have taken effect/,
    );
  });

  it("keeps the tool calls of an answer that is too large", async () => {
    const big = tool({ inputSchema, execute: () => "x".repeat(3e6) });
    const calls = ["a", "b", "c"].map((id) => toolCall("big", {}, id));
    const model = scriptedModel([toolCall("pay"), ...calls], ["Done."], ["Next."]);
    const tools = { big, pay: tool({ inputSchema, execute: () => "paid" }) };
    await using harness = await ChatHarness.open({ model, tools });
    const tab = await harness.tab();
    await tab.sendMessage({ text: "Hi" });
    assert.match(tab.error.message, /exceeds 8 MiB/);
    await tab.sendMessage({ text: "Again" });
    const results = model.doStreamCalls[2].prompt[2].content.map(({ output }) => output.value.slice(0, 23));
    assert.deepEqual(results, ["paid", "The tool call completed", "x".repeat(23), "x".repeat(23)]);
  });

  for (const wasAccepted of [false, true])
    it(`stores a message once if its submission failed ${wasAccepted ? "after" : "before"} it arrived`, async () => {
      await using harness = await open(scriptedModel(["A"], ["B"]));
      let isRejected = false;
      const tab = await harness.tab({}, async (url, init) => {
        if (!isRejected) return harness.fetch(url, init);
        if (wasAccepted) await harness.fetch(url, init);
        return new Response("The session has expired.", { status: 401 });
      });
      isRejected = true;
      await tab.sendMessage({ text: "1" });
      isRejected = false;
      await tab.sendMessage({ text: "2" });
      assert.deepEqual((await harness.tab()).shown, wasAccepted ? ["1", "A", "2", "B"] : ["1", "2", "A"]);
    });

  for (const reason of ["length", "content-filter"] as const)
    it(`reports that a tool call did not run after the finish reason ${reason}`, async () => {
      const model = scriptedModel([toolCall("pay"), finish(reason)], ["Fine."]);
      await using harness = await open(model);
      const tab = await harness.tab();
      await tab.sendMessage({ text: "Hi" });
      await tab.sendMessage({ text: "And?" });
      assert.match(JSON.stringify(model.doStreamCalls[1].prompt), /did not run/);
      assert.deepEqual([tab.shown[1], harness.runs], ["[pay output-error]", []]);
    });
});
