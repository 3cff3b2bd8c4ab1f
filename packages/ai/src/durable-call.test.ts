/** Tests `generateText` and `streamText` in ordinary handlers. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { service, TerminalError, type Context } from "@holdfast/sdk";
import * as v1 from "@holdfast/sdk/v1";
import { createTestEngine } from "@holdfast/server/testing";
import { until } from "@holdfast/testkit";
import { APICallError, Output, stepCountIs, tool } from "ai";
import { z } from "zod";

import { durable, stepOf, type DurableOptions } from "./index.ts";
import { finish, hang, scriptedModel, toolCall } from "./testing/scripted-model.ts";

const inputSchema = z.object({});

async function start(body: (ctx: Context) => Promise<unknown>, options = {}) {
  const agent = service("agent", options, { run: body });
  const engine = await createTestEngine({ services: [agent], replay: "always", log() {} });
  return { engine, handle: await engine.send(agent.run), [Symbol.asyncDispose]: () => engine.close() };
}

function failure(statusCode: number, responseHeaders = {}) {
  return () => {
    throw new APICallError({
      message: "no",
      url: "",
      requestBodyValues: "secret",
      statusCode,
      responseHeaders,
    });
  };
}

for (const method of ["generateText", "streamText"] as const) {
  const ask = (ctx: Context, settings: object, options?: DurableOptions) =>
    durable(ctx, options)[method]({ prompt: "secret", stopWhen: stepCountIs(5), onError() {}, ...settings });
  const text = (settings: object, options?: DurableOptions) => async (ctx: Context) =>
    (await ask(ctx, settings, options)).text;

  describe(method, () => {
    it("calls the model and each tool once, and runs the tools concurrently", async () => {
      const model = scriptedModel([toolCall("meet", {}, "a"), toolCall("meet", {}, "b")], ["do", "ne"]);
      const keys: string[] = [];
      const both = Promise.withResolvers<void>();
      const execute = async (_input, options) => {
        if (keys.push(stepOf(options).idempotencyKey) === 2) both.resolve();
        await both.promise;
      };
      await using run = await start(text({ model, tools: { meet: tool({ inputSchema, execute }) } }));
      assert.equal(await run.handle.attach(), "done");
      assert.deepEqual([keys.length, new Set(keys).size], [2, 2]);
      assert.equal(model.doGenerateCalls.length + model.doStreamCalls.length, 2);
    });

    it("gives every replay the same generated ID and timestamp", async () => {
      const seen = new Set<string>();
      const model = scriptedModel(["a"]);
      await using run = await start(async (ctx) => {
        const { id, timestamp } = await (await ask(ctx, { model })).response;
        seen.add(`${id} ${timestamp.getTime()}`);
        await ctx.run("wait", () => new Promise((resolve) => setTimeout(resolve, 3)));
      });
      await run.handle.attach();
      assert.equal(seen.size, 1);
    });

    it("does not record the request", async () => {
      await using run = await start(async (ctx) => {
        const result = await ask(ctx, { model: scriptedModel(["a"]), include: { requestBody: true } });
        return (await result.request).body;
      });
      assert.equal(await run.handle.attach(), undefined);
    });

    it("retries 429 after Retry-After, and 5xx", async () => {
      const model = scriptedModel([failure(429, { "retry-after": "120" })], [failure(503)], ["ok"]);
      await using run = await start(text({ model }));
      await run.engine.advance("119s");
      assert.equal(model.doGenerateCalls.length + model.doStreamCalls.length, 1);
      await run.engine.advance("1m");
      assert.equal(await run.handle.attach(), "ok");
    });

    it("fails without a retry if the provider rejects a later request", async () => {
      const model = scriptedModel([toolCall("look")], [failure(401)]);
      await using run = await start(
        text({ model, tools: { look: tool({ inputSchema, execute: () => 1 }) } }),
      );
      await assert.rejects(run.handle.attach(), { code: "model-rejected", data: { status: 401 } });
    });

    it("returns structured output, and fails terminally if it is invalid", async () => {
      const output = Output.object({ schema: z.object({ count: z.number() }) });
      const model = scriptedModel(['{"count"', ":2}"], ['{"count":"two"}']);
      await using valid = await start(async (ctx) => (await ask(ctx, { model, output })).output);
      assert.deepEqual(await valid.handle.attach(), { count: 2 });
      await using invalid = await start(async (ctx) => (await ask(ctx, { model, output })).output);
      await assert.rejects(invalid.handle.attach(), { code: "AI_NoObjectGeneratedError" });
    });

    it("passes the error of a tool to the model, after its retries", async () => {
      const model = scriptedModel([toolCall("flaky"), toolCall("final")], ["sorry"]);
      const runs: string[] = [];
      const failing = (error: Error) =>
        tool({ inputSchema, execute: () => (runs.push(error.message), Promise.reject(error)) });
      const tools = { flaky: failing(new Error("flaky")), final: failing(new TerminalError("final")) };
      await using run = await start(text({ model, tools }));
      await run.engine.advance("1m");
      assert.equal(await run.handle.attach(), "sorry");
      assert.deepEqual(runs.toSorted(), ["final", "flaky", "flaky", "flaky"]);
      assert.match(
        JSON.stringify([...model.doGenerateCalls, ...model.doStreamCalls][1].prompt),
        /"error-text","value":"[^"]*may have taken effect.*"error-text","value":"(TerminalError: )?final"/,
      );
    });

    it("ends as cancelled if a tool is interrupted in the last step", async () => {
      let signal: AbortSignal | undefined;
      const tools = {
        slow: tool({ inputSchema, execute: (_input, options) => hang((signal = options.abortSignal)) }),
      };
      await using run = await start(
        text({ model: scriptedModel([toolCall("slow")]), tools, stopWhen: stepCountIs(1) }),
      );
      await until(() => signal);
      await run.handle.cancel();
      await assert.rejects(run.handle.attach(), { status: 409 });
      assert.ok(signal.aborted);
    });

    it("calls the model only in cleanup after a strict cancellation", async () => {
      let signal: AbortSignal | undefined;
      let summary: unknown;
      const slow = tool({ inputSchema, execute: (_input, options) => hang((signal = options.abortSignal)) });
      const model = scriptedModel([toolCall("slow")], ["Stopped."]);
      const body = async (ctx: Context) => {
        for (let calls = 0; calls < 2; calls++) await text({ model, tools: { slow } })(ctx).catch(() => {});
        summary = await ctx.cleanup(text({ model }));
      };
      await using run = await start(body, { cancellation: "strict" });
      await until(() => signal);
      await run.handle.cancel();
      await assert.rejects(run.handle.attach(), { status: 409 });
      assert.deepEqual([summary, model.doGenerateCalls.length + model.doStreamCalls.length], ["Stopped.", 2]);
    });

    it("lets an approval function and a tool that is not a step wait for days", async () => {
      const model = scriptedModel([toolCall("nap")], ["rested"]);
      let id = "";
      await using run = await start((ctx) => {
        const tools = { nap: tool({ inputSchema, execute: () => ctx.sleep("1d") }) };
        const nap = () => {
          const approval = ctx.awakeable<"approved">();
          id = approval.id;
          return approval.promise;
        };
        return text({ model, tools, toolApproval: { nap } }, { toolSteps: { nap: false } })(ctx);
      });
      await run.engine.advance("3d");
      await run.engine.resolveAwakeable(id, "approved");
      await run.engine.advance("23h");
      assert.equal(await run.handle.output(), undefined);
      await run.engine.advance("1h");
      assert.equal(await run.handle.attach(), "rested");
    });

    it("makes the model of prepareStep durable", async () => {
      const other = scriptedModel(["other"]);
      await using run = await start(async (ctx) => {
        const response = await text({ model: scriptedModel(), prepareStep: () => ({ model: other }) })(ctx);
        await ctx.run("later", () => {});
        return response;
      });
      assert.equal(await run.handle.attach(), "other");
    });

    it("retries a response that is incomplete or has failed, but not one that reached a limit", async () => {
      const reasons = ["interrupted", "error", ...(method === "streamText" ? ["other"] : [])];
      const failed = reasons.map((reason) => ["partial", finish(reason)]);
      await using run = await start(text({ model: scriptedModel(...failed, ["long", finish("length")]) }));
      await run.engine.advance("1m");
      assert.equal(await run.handle.attach(), "long");
    });

    it("pauses if toolSteps has an unknown tool, or if a tool that is a step uses ctx", async () => {
      for (const [toolSteps, expected] of [
        [{ sbu: false }, /unknown tool .*sbu.*tools: sub/],
        [{}, /toolSteps: \{ sub: false \}/],
      ] as const) {
        const model = scriptedModel([toolCall("sub")]);
        await using run = await start((ctx) => {
          const tools = { sub: tool({ inputSchema, execute: () => text({ model })(ctx) }) };
          return text({ model, tools }, { toolSteps })(ctx);
        });
        await run.engine.settle();
        const invocation = run.engine.describe(run.handle.invocationId);
        assert.equal(invocation.status, "paused");
        assert.match(JSON.stringify(invocation), expected);
      }
    });

    it("records the class instances in the output of a tool as JSON", async () => {
      class Decimal {
        toJSON = () => "1.5";
      }
      class Row {
        prices = [new Decimal()];
        at = new Date(0);
      }
      const tools = { look: tool({ inputSchema, execute: () => new Row() }) };
      const model = scriptedModel([toolCall("look")], ["ok"]);
      await using run = await start(
        async (ctx) => (await (await ask(ctx, { model, tools })).steps)[0].toolResults[0].output,
      );
      assert.deepEqual(await run.handle.attach(), { prices: ["1.5"], at: new Date(0) });
    });

    it("pauses if a setting depends on unrecorded time", async () => {
      await using run = await start(text({ model: scriptedModel(), timeout: 5 }));
      await run.engine.settle();
      assert.equal(run.engine.describe(run.handle.invocationId)?.status, "paused");
    });
  });
}

it("writes the text of streamText to a stream, without that of a failed execution", async () => {
  const model = scriptedModel(["lost", { type: "error", error: { message: "Overloaded" } }], ["a", "b"]);
  await using run = await start(
    async (ctx) => durable(ctx, { stream: "out" }).streamText({ model, prompt: "?" }).text,
  );
  await run.engine.advance("1m");
  const events = await Array.fromAsync(run.engine.stream("out", { invocationId: run.handle.invocationId }));
  assert.deepEqual(
    events.flatMap((event) => (event.type === "item" ? [event.value] : [])),
    ["a", "b"],
  );
});

it("fails a handler that awaits only consumeStream if the model call fails", async () => {
  const model = scriptedModel([failure(400)]);
  await using run = await start(async (ctx) =>
    durable(ctx)
      .streamText({ model, prompt: "?", onError() {} })
      .consumeStream(),
  );
  await assert.rejects(run.handle.attach(), { code: "model-rejected" });
});

it("lets onEnd await the result of its own call", async () => {
  await using run = await start(async (ctx) => {
    let seen = "";
    const onEnd = async () => void (seen = await result.text);
    const result = durable(ctx).streamText({ model: scriptedModel(["a"]), prompt: "?", onEnd });
    return [await result.text, seen];
  });
  assert.deepEqual(await run.handle.attach(), ["a", "a"]);
});

it("makes a handler wait for onEnd if it reads the result while onEnd is running", async () => {
  await using run = await start(async (ctx) => {
    const started = Promise.withResolvers<void>();
    let saved = "";
    const onEnd = async () => {
      started.resolve();
      await ctx.run("prepare", () => {});
      saved = await ctx.run("save", async () => await result.text);
    };
    const result = durable(ctx).streamText({ model: scriptedModel(["a"]), prompt: "?", onEnd });
    void result.consumeStream();
    await started.promise;
    return [await result.text, saved];
  });
  assert.deepEqual(await run.handle.attach(), ["a", "a"]);
});

it("an unknown option of durable pauses only a handler of holdfast/v1", async (t) => {
  const warn = t.mock.method(console, "warn", () => {});
  const run = (ctx: Context) => void durable(ctx, { toolStep: {} } as never);
  const [older, current] = [service("older", { run }), v1.service("current", { run })];
  await using engine = await createTestEngine({ services: [older, current], whenPaused: "fail", log() {} });
  await engine.call(older.run);
  assert.match(warn.mock.calls[0].arguments[0], /ignoring the unknown option "toolStep"/);
  await assert.rejects(engine.call(current.run), /durable: unknown option "toolStep"/);
});

it("a step can call a helper that creates durable functions without using them", async (t) => {
  t.mock.method(console, "warn", () => {});
  const options = { stream: "text", region: "eu" };
  const createClients = (ctx: Context) => ({ ai: durable(ctx, options), region: options.region });
  const shop = service("shop", { run: (ctx: Context) => ctx.run("read", () => createClients(ctx).region) });
  await using engine = await createTestEngine({ services: [shop], whenPaused: "fail", log() {} });
  assert.equal(await engine.call(shop.run), "eu");
});
