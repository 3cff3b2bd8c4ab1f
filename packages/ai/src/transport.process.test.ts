/** Tests warnings, which a process logs only once, and timeouts, which need mock timers. */
import assert from "node:assert/strict";
import { it } from "node:test";

import { chat, chatRoute } from "./index.ts";
import { ChatHarness, Tab } from "./testing/chat-harness.ts";
import { scriptedModel } from "./testing/scripted-model.ts";
import { HoldfastChatTransport } from "./transport.ts";

const message = { id: "m1", role: "user", parts: [{ type: "text", text: "Hi" }] };
const nextTurn = () => new Promise(setImmediate);

it("warns once about each option that has no effect", async (t) => {
  const warn = t.mock.method(console, "warn", () => {});
  const warnings = () => warn.mock.calls.map((call) => call.arguments[0]);
  {
    await using supported = await ChatHarness.open({ model: scriptedModel() });
    const tab = await supported.tab();
    for (const text of ["1", "2"]) await tab.sendMessage({ text }, { headers: { a: "b" } });
    await tab.sendMessage({ text: "one", messageId: tab.messages[0].id });
    assert.deepEqual(warnings(), []);
  }
  const settings = {
    maxRetries: 5,
    redactToolErrors: true,
    sendReasoning: false,
    messageMetadata() {},
    include: { rawChunks: true },
  };
  await using harness = await ChatHarness.open({ model: scriptedModel(), ...settings });
  for (const text of ["1", "2"]) {
    const transport = new HoldfastChatTransport({ fetch: harness.fetch });
    await transport.messages("c1");
    const tab = new Tab(transport, [{ ...message, role: "assistant" }], {});
    await tab.sendMessage({ text }, { body: { a: 1 }, metadata: 1 });
  }
  assert.ok(new HoldfastChatTransport({ credentials: "include" }));
  const quoted = [
    "maxRetries",
    "redactToolErrors",
    "sendReasoning",
    "messageMetadata",
    "include.rawChunks",
    "body",
    "metadata",
    "credentials",
  ];
  for (const subject of [...quoted.map((name) => `"${name}"`), "initial messages", "does not show a message"])
    assert.equal(warnings().filter((text) => text.includes(subject)).length, 1, subject);
});

it("the route sends heartbeats while an answer is silent, and stops when the page disconnects", async (t) => {
  t.mock.timers.enable({ apis: ["setInterval"] });
  const client = {
    stream: () => ({ [Symbol.asyncIterator]: () => ({ next: () => new Promise(() => {}) }) }),
  };
  const route = chatRoute({ client, chat: chat("chat", {}), authorize: () => true });
  const body = JSON.stringify({ chatId: "c1", type: "follow", invocationId: "i" });
  const headers = { "content-type": "application/json" };
  const response = await route(new Request("http://localhost", { method: "POST", headers, body }));
  const reader = response.body.getReader();
  for (let count = 0; count < 3; count++) {
    assert.equal(new TextDecoder().decode((await reader.read()).value), ":\n\n");
    await nextTurn();
    t.mock.timers.tick(15_000);
  }
  await reader.cancel();
  // A heartbeat would now throw, because the stream is closed.
  t.mock.timers.tick(15_000);
});

it("the transport reconnects if a connection is silent, but not while heartbeats arrive", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const follows: Array<(text: string) => void> = [];
  const fetch = async (_url, { body, signal }) => {
    if (JSON.parse(body).type === "submit") return Response.json({ invocationId: "i" });
    const start = (controller) => {
      follows.push((text) => controller.enqueue(new TextEncoder().encode(text)));
      signal.addEventListener("abort", () => controller.error(signal.reason));
    };
    return new Response(new ReadableStream({ start }));
  };
  const pass = async (ms: number) => (await nextTurn(), t.mock.timers.tick(ms), nextTurn());
  const transport = new HoldfastChatTransport({ fetch });
  const stream = await transport.sendMessages({
    chatId: "c1",
    trigger: "submit-message",
    messages: [message],
  });
  for (let count = 0; count < 4; count++) {
    await pass(40_000);
    follows[0](":\n\n");
  }
  assert.equal(follows.length, 1);
  await pass(45_000);
  await pass(3_000);
  follows[1]('data: {"type":"end","outcome":"succeeded"}\n\n');
  assert.deepEqual(await Array.fromAsync(stream), []);
});
