/** Compares the adapter with the plain AI SDK, through the real provider packages. Both must send the same requests. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { service, TerminalError } from "@holdfast/sdk";
import { createTestEngine } from "@holdfast/server/testing";
import { until } from "@holdfast/testkit";
import * as plain from "ai";
import { z } from "zod";

import { durable } from "./index.ts";
import { ChatHarness, Tab } from "./testing/chat-harness.ts";
import { FAULTS, mockProvider, PROVIDERS, type ScriptedResponse } from "./testing/mock-provider.ts";

globalThis.AI_SDK_LOG_WARNINGS = false;

const inputSchema = z.object({ order: z.number() });
const modelStep = { retry: { attempts: 2, initial: "0s" } } as const;
const CALL = [{ text: "One moment.", tool: "look" }, { text: "Shipped." }];
const look = (execute?, others = {}) => ({ look: plain.tool({ inputSchema, execute, ...others }) });

const file = (name: string, mediaType: string) => ({
  type: "file",
  mediaType,
  data: { type: "url", url: new URL(`https://files.invalid/${name}`) },
});
const FILES = {
  "/a.pdf": ["%PDF-1.7", "application/pdf"],
  "/b": ["GIF89a", "text/plain"],
  "/c": ["unknown", "image/png"],
};
/** Stands in for the network. */
const experimental_download = async (requests) =>
  requests.map(({ url, isUrlSupportedByModel }) => {
    if (isUrlSupportedByModel && url.pathname === "/a.pdf") return null;
    const [content, mediaType] = FILES[url.pathname];
    return { data: new TextEncoder().encode(content), mediaType };
  });
const ATTACHMENTS = [file("a.pdf", "application/pdf"), file("b", "image/jpeg"), file("c", "image")];

const CALLS: Record<string, [ScriptedResponse[], object]> = {
  text: [[{ text: "Hello." }], { instructions: "Be brief.", temperature: 0 }],
  "a truncated response": [[{ text: "Hel", isTruncated: true }], {}],
  "a tool": [CALL, { tools: look(({ order }) => ({ order, at: new Date(0) })) }],
  "an unknown tool": [CALL, { tools: { other: look(() => 1).look } }],
  "structured output": [[{ text: '{"order":7}' }], { output: plain.Output.object({ schema: inputSchema }) }],
  "file URLs": [
    CALL,
    { tools: look(() => 1), experimental_download, prompt: [{ role: "user", content: ATTACHMENTS }] },
  ],
  "file URLs from a tool": [
    CALL,
    {
      tools: look(() => 1, { toModelOutput: () => ({ type: "content", value: ATTACHMENTS }) }),
      experimental_download,
    },
  ],
};

async function summaryOf(call) {
  const result = await call;
  const steps = (await result.steps).map(({ content, finishReason, usage, providerMetadata, response }) => {
    return { content, finishReason, usage, providerMetadata, id: response.id };
  });
  return JSON.stringify(
    { steps, output: await Promise.try(() => result.output).catch(() => "none") },
    (_name, value) => (value instanceof Error ? value.message : value),
  );
}

async function inHandler(body) {
  const agent = service("agent", { run: (ctx) => body(durable(ctx, { modelStep })) });
  await using engine = await createTestEngine({ services: [agent], replay: "always", log() {} });
  return await engine.call(agent.run);
}

/** Returns a page that is connected to an ordinary route of the AI SDK. */
function plainTab(settings, init): Tab {
  const fetch = async (_url, { body }) => {
    const messages = await plain.convertToModelMessages(JSON.parse(body).messages, { tools: settings.tools });
    return plain.streamText({ onError() {}, ...settings, messages }).toUIMessageStreamResponse();
  };
  return new Tab(Object.assign(new plain.DefaultChatTransport({ fetch }), { attach() {} }), [], init);
}

const send = (tab: Tab) => tab.sendMessage({ text: "Hi" });
const ends = (tab: Tab) =>
  until(() => tab.error ?? (tab.status === "ready" && tab.shown.at(-1).includes("Shipped.")));

const CHATS: Record<string, [ScriptedResponse[], object, (tab: Tab) => Promise<unknown>]> = {
  "a server tool that the page continues": [
    CALL,
    { tools: look(() => "found"), stopWhen: plain.stepCountIs(1) },
    send,
  ],
  "a truncated answer that the user continues": [
    [{ text: "It was", isTruncated: true }, { text: "Shipped." }],
    {},
    (tab) => send(tab).then(() => tab.sendMessage()),
  ],
  "a browser tool": [
    CALL,
    { tools: look() },
    (tab) =>
      send(tab).then(() => tab.addToolOutput({ tool: "look", toolCallId: "call_r1", output: "found" })),
  ],
  "a rejected message that the page removes": [
    [{ text: "Hello." }, 400, { text: "Shipped." }],
    {},
    async (tab) => {
      await send(tab);
      await tab.sendMessage({ text: "Rejected" });
      tab.messages = tab.messages.slice(0, 2);
      await tab.sendMessage({ text: "And?" });
    },
  ],
  "a regenerated answer": [
    [{ text: "Hello." }, { text: "Shipped." }],
    {},
    (tab) => send(tab).then(() => tab.regenerate()),
  ],
};

for (const [provider, modelAt] of Object.entries(PROVIDERS))
  describe(provider, () => {
    async function observe(script: ScriptedResponse[], run) {
      await using mock = await mockProvider(script);
      return { result: await run(modelAt(mock.url), mock.url), requests: mock.requests };
    }

    for (const method of ["generateText", "streamText"] as const) {
      const ask = (ai, settings) =>
        summaryOf(ai[method]({ prompt: "Hi", stopWhen: plain.stepCountIs(3), ...settings }));

      for (const [name, [script, settings]] of Object.entries(CALLS))
        it(`${method} handles ${name}`, async () => {
          const expected = await observe(script, (model) => ask(plain, { model, ...settings }));
          assert.equal(expected.requests.length, script.length);
          assert.deepEqual(
            await observe(script, (model) => inHandler((ai) => ask(ai, { model, ...settings }))),
            expected,
          );
        });

      for (const fault of [...FAULTS, 429, 500])
        it(`${method} retries after the fault "${fault}"`, async () => {
          const { result, requests } = await observe([fault, { text: "Whole." }], (model) =>
            inHandler(async (ai) => (await ai[method]({ model, prompt: "Hi" })).text),
          );
          assert.deepEqual([result, requests], ["Whole.", [requests[0], requests[0]]]);
        });

      it(`${method} does not retry a rejected request`, async () => {
        const { result, requests } = await observe([400], (model) =>
          inHandler((ai) =>
            ask(ai, { model }).catch((error) => error instanceof TerminalError && error.code),
          ),
        );
        assert.deepEqual([result, requests.length], ["model-rejected", 1]);
      });
    }

    for (const [name, [script, settings, use]] of Object.entries(CHATS))
      it(`a chat handles ${name}`, async () => {
        const init = { sendAutomaticallyWhen: plain.lastAssistantMessageIsCompleteWithToolCalls };
        // The position of a custom part differs on a page that has received the answer as a stream.
        const shownIn = (tab: Tab) => [
          tab.error,
          tab.shown.map((line) => line.replaceAll(/\[custom\]\||\|\[custom\]/g, "")),
        ];
        const expected = await observe(script, async (model) => {
          const tab = plainTab({ model, ...settings }, init);
          await use(tab);
          await ends(tab);
          return shownIn(tab);
        });
        const actual = await observe(script, async (model) => {
          await using harness = await ChatHarness.open({ model, ...settings }, { replay: "always" });
          const tab = await harness.tab(init);
          await use(tab);
          await ends(tab);
          assert.deepEqual(shownIn(await harness.tab()), shownIn(tab));
          return shownIn(tab);
        });
        assert.equal(expected.requests.length, script.length);
        assert.deepEqual(actual, expected);
      });

    it("a page that resumes does not run a browser tool again", async () => {
      await observe(CALL, async (model) => {
        await using harness = await ChatHarness.open({ model, tools: look() });
        let runs = 0;
        const tab = await harness.tab({ onToolCall: () => void runs++ });
        await send(tab);
        await tab.resumeStream();
        assert.deepEqual([runs, tab.error], [1, undefined]);
      });
    });
  });
