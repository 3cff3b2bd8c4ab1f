/** Tests chats with real storage: the size of a long history, and `holdfast check` on an answer that is in flight. */
import assert from "node:assert/strict";
import { readdirSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { it } from "node:test";
import { pathToFileURL } from "node:url";

import { connect } from "@holdfast/client";
import { serve } from "@holdfast/sdk";
import { Holdfast } from "@holdfast/server";
import { Child, EngineProcess, HOLDFAST, TemporaryDirectory, until } from "@holdfast/testkit";

import { chat, chatMessages, chatRoute } from "./index.ts";
import { Tab } from "./testing/chat-harness.ts";
import { scriptedModel } from "./testing/scripted-model.ts";
import { HoldfastChatTransport } from "./transport.ts";

it("stores 500 turns with 2 MB of history in less than 30 MB", async (t) => {
  using directory = new TemporaryDirectory();
  const tokens = Array.from({ length: 400 }, (_, index) => ` word${String(index).padStart(5, "0")}`);
  const model = scriptedModel(...Array.from({ length: 500 }, () => tokens));
  const long = chat("long", { model });
  await using engine = await Holdfast.open({ dir: directory.path, services: [long] });
  for (let turn = 0; turn < 500; turn++) {
    const message = { id: `m${turn}`, role: "user", parts: [{ type: "text", text: "Tell me more." }] };
    await engine.call(
      long.answer,
      "c1",
      { id: message.id, type: "append", message },
      { idempotencyKey: message.id },
    );
    model.doStreamCalls.length = 0;
  }
  const files = readdirSync(directory.path, { recursive: true, encoding: "utf8" });
  const bytes = files.reduce((sum, file) => sum + statSync(join(directory.path, file)).size, 0);
  t.diagnostic(`${bytes} bytes on disk`);
  assert.ok(bytes < 30e6, `${bytes} bytes`);
  const messages = await chatMessages(engine, long, "c1");
  assert.equal(messages.length, 1_000);
  assert.ok(JSON.stringify(messages).length > 2e6);
});

const source = (toolName: string): string => `
import { stepCountIs, jsonSchema } from ${JSON.stringify(import.meta.resolve("ai"))};
import { chat } from ${JSON.stringify(import.meta.resolve("./index.ts"))};
import { hang, scriptedModel, toolCall } from ${JSON.stringify(import.meta.resolve("./testing/scripted-model.ts"))};
const model = scriptedModel(["Hm.", toolCall("look", {}, "a"), toolCall("look", {}, "b")], ["So far", hang]);
const tools = { ${toolName}: { inputSchema: jsonSchema({}), execute: () => 1 } };
export const support = chat("support", { model, tools, stopWhen: stepCountIs(5) });
`;

it("works with a separate server, where `holdfast check` replays an answer", async () => {
  await using opened = new AsyncDisposableStack();
  const files = opened.use(new TemporaryDirectory());
  for (const name of ["look", "renamed"]) writeFileSync(files.file(`${name}.mjs`), source(name));
  const { support } = await import(pathToFileURL(files.file("look.mjs")).href);
  const handlers = await serve({ services: [support], port: 0, host: "127.0.0.1" });
  opened.defer(() => handlers.close());
  const server = opened.use(await EngineProcess.start({ data: files.file("data") }));
  const client = connect({ url: server.ingressUrl, adminUrl: server.adminUrl });
  await client.admin.deployments.register({ uri: handlers.url });
  // The route needs only the ingress.
  const ingress = connect({ url: server.ingressUrl, adminUrl: server.ingressUrl });
  const route = chatRoute({ client: ingress, chat: support, authorize: () => true });
  const transport = new HoldfastChatTransport({
    api: "http://localhost/",
    fetch: (url, init) => route(new Request(url, init)),
  });
  const tab = new Tab(transport, [], {});
  opened.defer(() => tab.stop());
  const sent = tab.sendMessage({ text: "Hi" });
  const expected = "Hm.|[a output-available]|[b output-available]|So far";
  await until(() => tab.shown[1] === expected);

  const check = (name: string) => {
    const args = [HOLDFAST, "check", files.file(`${name}.mjs`), "--against", server.adminUrl];
    return opened.use(new Child({ command: process.execPath, args })).ended;
  };
  const same = await check("look");
  assert.equal(same.code, 0, same.stdout + same.stderr);
  const renamed = await check("renamed");
  assert.equal(renamed.code, 1, renamed.stdout + renamed.stderr);
  assert.match(renamed.stdout, /support\/answer/);

  await transport.stop("c1");
  await sent;
  assert.deepEqual(new Tab(transport, await transport.messages("c1"), {}).shown, ["Hi", expected]);
});
