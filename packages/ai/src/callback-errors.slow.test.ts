/** Tests the callbacks whose errors the AI SDK catches. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { PauseError, service, TerminalError, type Context } from "@holdfast/sdk";
import { createTestEngine } from "@holdfast/server/testing";
import { until } from "@holdfast/testkit";
import { stepCountIs, tool } from "ai";
import { z } from "zod";

import { durable } from "./index.ts";
import { hang, scriptedModel, toolCall } from "./testing/scripted-model.ts";

/** The number of payments that precede the first call of each callback. */
const PAYMENTS = {
  onStart: 0,
  onStepStart: 0,
  onLanguageModelCallEnd: 0,
  onInputAvailable: 0,
  experimental_refineToolInput: 0,
  onToolExecutionStart: 0,
  onToolExecutionEnd: 1,
  onStepEnd: 1,
  onEnd: 2,
};

for (const method of ["generateText", "streamText"] as const)
  describe(method, () => {
    for (const [name, expected] of Object.entries(PAYMENTS))
      for (const event of ["cancellation", "terminal error", "sleep"])
        it(`handles a ${event} in ${name}`, async () => {
          let [payments, isWaiting] = [0, false];
          const model = scriptedModel([toolCall("pay")], [toolCall("pay")], ["Done."]);
          const run = async (ctx: Context) => {
            let calls = 0;
            const callback = async (input) => {
              if (calls++ > 0) return input;
              if (event === "terminal error") throw new TerminalError("over budget");
              if (event === "sleep") await ((isWaiting = true), ctx.sleep("1h"));
              else await ctx.run("save", ({ signal }) => ((isWaiting = true), hang(signal)));
              return input;
            };
            const hooks = { [name]: name.includes("refine") ? { pay: callback } : callback };
            const pay = tool({ inputSchema: z.object({}), execute: () => ++payments, ...hooks });
            const settings = { model, tools: { pay }, prompt: "Hi", stopWhen: stepCountIs(5), ...hooks };
            return (await durable(ctx)[method](settings)).text;
          };
          const agent = service("agent", { run });
          await using engine = await createTestEngine({ services: [agent], replay: "always", log() {} });
          const handle = await engine.send(agent.run);
          if (event !== "terminal error") await until(() => isWaiting);
          if (event === "sleep") {
            await engine.advance("2h");
            return assert.deepEqual([await handle.attach(), payments], ["Done.", 2]);
          }
          if (event === "cancellation") await handle.act("cancel");
          await assert.rejects(handle.attach(), event === "cancellation" ? /Cancelled/ : /over budget/);
          assert.equal(payments, expected);
        });

    /** Starts an agent whose model requests one payment. With `isInvalid`, the call names a tool that does not exist. */
    async function start(settingsOf: (ctx: Context) => object, isInvalid = false) {
      const runs: string[] = [];
      const model = scriptedModel([toolCall(isInvalid ? "pya" : "pay")], ["Done."]);
      const pay = tool({ inputSchema: z.object({}), execute: () => runs.push("pay") });
      const run = async (ctx: Context) => {
        const settings = { model, tools: { pay }, prompt: "Hi", stopWhen: stepCountIs(5) };
        return (await durable(ctx)[method]({ ...settings, ...settingsOf(ctx) })).text;
      };
      const agent = service("agent", { run });
      const engine = await createTestEngine({ services: [agent], replay: "always", log() {} });
      const handle = await engine.send(agent.run);
      const status = () => engine.describe(handle.invocationId)?.status;
      return { handle, runs, status, [Symbol.asyncDispose]: () => engine.close() };
    }

    for (const name of ["onToolExecutionStart", "repairToolCall"])
      it(`pauses after a PauseError in ${name}`, async () => {
        const pause = () => Promise.reject(new PauseError("needs review"));
        await using agent = await start(() => ({ [name]: pause }), name === "repairToolCall");
        await until(() => agent.status() === "paused" || agent.status() === "completed");
        assert.deepEqual([agent.status(), agent.runs], ["paused", []]);
      });

    for (const outcome of ["a repaired call", "an ordinary error", "a terminal error"])
      it(`handles ${outcome} from repairToolCall`, async () => {
        const repairToolCall = async ({ toolCall: call }) => {
          if (outcome === "a repaired call") return { ...call, toolName: "pay" };
          throw outcome === "a terminal error" ? new TerminalError("over budget") : new Error("no repair");
        };
        await using agent = await start(() => ({ repairToolCall }), true);
        if (outcome === "a terminal error") await assert.rejects(agent.handle.attach(), /over budget/);
        else assert.equal(await agent.handle.attach(), "Done.");
        assert.deepEqual(agent.runs, outcome === "a repaired call" ? ["pay"] : []);
      });

    it("ends the call after a cancellation that a callback has caught", async () => {
      let isWaiting = false;
      await using agent = await start((ctx) => ({
        onToolExecutionStart: () =>
          ctx.run("save", ({ signal }) => ((isWaiting = true), hang(signal))).catch(() => {}),
      }));
      await until(() => isWaiting);
      await agent.handle.act("cancel");
      await assert.rejects(agent.handle.attach(), /Cancelled/);
      assert.deepEqual(agent.runs, []);
    });

    it("runs a tool that is a class instance", async () => {
      const payments: number[] = [];
      class Pay {
        readonly inputSchema = z.object({});
        readonly #amount = 5;
        execute() {
          return payments.push(this.#amount);
        }
      }
      await using agent = await start(() => ({ tools: { pay: new Pay() } }));
      assert.deepEqual([await agent.handle.attach(), payments], ["Done.", [5]]);
    });
  });
