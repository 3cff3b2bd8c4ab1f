/** Tests that the timing of a download cannot change which response a call receives. */
import assert from "node:assert/strict";
import { it } from "node:test";

import { service, TerminalError } from "@holdfast/sdk";
import { createTestEngine } from "@holdfast/server/testing";
import { until } from "@holdfast/testkit";
import { DownloadError, generateText, wrapLanguageModel } from "ai";
import { MockLanguageModelV4 } from "ai/test";

import { durable } from "./index.ts";
import { scriptedModel } from "./testing/scripted-model.ts";

const PDF = { data: new Uint8Array(4), mediaType: "application/pdf" };

/** Responds with the text of the prompt. */
function echo(options = {}) {
  const respond = (method) => (params) => scriptedModel([params.prompt[0].content[0].text])[method](params);
  return new MockLanguageModelV4({
    doGenerate: respond("doGenerate"),
    doStream: respond("doStream"),
    ...options,
  });
}

function promptOf(text: string, hasFile = true) {
  const file = { type: "file", mediaType: PDF.mediaType, data: new URL(`https://files.invalid/${text}`) };
  return [{ role: "user", content: [{ type: "text", text }, ...(hasFile ? [file] : [])] }];
}

/** Runs `body`, and replays it after `between`. */
async function replayed(body, between = () => {}) {
  let hasSlept = false;
  const agent = service("agent", {
    async run(ctx) {
      const result = await body(ctx);
      hasSlept = true;
      await ctx.sleep("1h");
      return result;
    },
  });
  const first = await createTestEngine({ services: [agent], log() {} });
  const { invocationId } = await first.send(agent.run);
  await until(() => hasSlept);
  await first.settle();
  between();
  const engine = await first.restart();
  await engine.advance("1h");
  const handle = engine.handle(invocationId);
  return { engine, handle, [Symbol.asyncDispose]: () => engine.close() };
}

for (const method of ["generateText", "streamText"] as const) {
  it(`${method} downloads each file once, and replays an edited prompt`, async () => {
    const downloaded: string[] = [];
    let suffix = "";
    const experimental_download = async ([{ url }]) => {
      if (url.pathname === "/ada") await until(() => downloaded.length > 0);
      downloaded.push(url.pathname);
      return [PDF];
    };
    const model = echo();
    const ask = (ctx) => async (name) =>
      (await durable(ctx)[method]({ model, messages: promptOf(name + suffix), experimental_download })).text;
    await using run = await replayed(
      (ctx) => Promise.all(["ada", "bob"].map(ask(ctx))),
      () => (suffix = "-edited"),
    );
    assert.deepEqual(
      [await run.handle.attach(), downloaded],
      [
        ["ada", "bob"],
        ["/bob", "/ada"],
      ],
    );
  });

  it(`${method} does not swap the responses of calls that reach their steps in another order`, async () => {
    let slow = "ada";
    const results = new Set<string>();
    const ask = (ctx) => async (name) => {
      const prepareStep = async () => void (name === slow && (await new Promise(setImmediate)));
      const text = await (
        await durable(ctx)[method]({ model: echo(), messages: promptOf(name, false), prepareStep })
      ).text;
      results.add(`${name}: ${text}`);
    };
    await using run = await replayed(
      (ctx) => Promise.all(["ada", "bob"].map(ask(ctx))),
      () => (slow = "bob"),
    );
    assert.match(
      JSON.stringify(run.engine.describe(run.handle.invocationId)),
      /no longer matches the journal/,
    );
    assert.deepEqual([...results].toSorted(), ["ada: ada", "bob: bob"]);
  });

  it(`${method} retries a download unless it throws a DownloadError`, async () => {
    const errors = [new Error("busy"), new DownloadError({ url: "", statusCode: 404 })];
    const experimental_download = () => Promise.reject(errors.shift());
    await using run = await replayed(async (ctx) => {
      const ai = durable(ctx, { modelStep: { retry: { initial: "0s" } } });
      try {
        return await (
          await ai[method]({ model: echo(), messages: promptOf("ada"), experimental_download })
        ).text;
      } catch (error) {
        return error instanceof TerminalError && error.code;
      }
    });
    assert.deepEqual([await run.handle.attach(), errors], ["AI_DownloadError", []]);
  });

  it(`${method} downloads a file that the model has generated`, async () => {
    const file = {
      type: "file",
      mediaType: "image/png",
      data: { type: "url", url: new URL("https://files.invalid/new") },
    };
    const { doGenerate, doStream } = scriptedModel([file]);
    const model = echo({
      doStream,
      doGenerate: async (params) => ({ ...(await doGenerate(params)), content: [file] }),
    });
    const experimental_download = async (requests) => requests.map(() => PDF);
    await using run = await replayed(async (ctx) => {
      const result = await durable(ctx)[method]({ model, prompt: "Draw.", experimental_download });
      return (await result.files)[0].base64;
    });
    assert.equal(await run.handle.attach(), "AAAAAA==");
  });
}

it("replays a journal whose steps have no numbers and follow their downloads", async () => {
  let isUpgraded = false;
  const firstRevision = (ctx) => ({
    generateText({ model, ...settings }) {
      ctx.uuid();
      const middleware = { wrapGenerate: ({ doGenerate }) => ctx.run("model", doGenerate) };
      return generateText({ ...settings, model: wrapLanguageModel({ model, middleware }) });
    },
  });
  const experimental_download = async (requests) => {
    if (requests.length > 0) await new Promise(setImmediate);
    return requests.map(() => PDF);
  };
  const model = echo();
  const ask = (ctx) => async (name) => {
    const ai = isUpgraded ? durable(ctx) : firstRevision(ctx);
    return (await ai.generateText({ model, messages: promptOf(name, name === "ada"), experimental_download }))
      .text;
  };
  await using run = await replayed(
    (ctx) => Promise.all(["ada", "bob"].map(ask(ctx))),
    () => (isUpgraded = true),
  );
  assert.deepEqual([await run.handle.attach(), model.doGenerateCalls.length], [["ada", "bob"], 2]);
});

it("a restart repeats only the call that has failed", async () => {
  const models = [
    scriptedModel(["a"]),
    scriptedModel([() => Promise.reject(new TerminalError("no"))], ["b"]),
    scriptedModel(["c"]),
  ];
  const agent = service("agent", {
    async run(ctx) {
      const calls = models.map(
        async (model) => (await durable(ctx).generateText({ model, prompt: "?" })).text,
      );
      await Promise.allSettled(calls);
      return Promise.all(calls);
    },
  });
  await using engine = await createTestEngine({ services: [agent], log() {} });
  const handle = await engine.send(agent.run);
  await assert.rejects(handle.attach());
  const { newInvocationId } = await handle.act("restart", { fromCommand: "failed" });
  assert.deepEqual(await engine.handle(newInvocationId).attach(), ["a", "b", "c"]);
});
