/** Tests the callbacks whose errors the AI SDK catches. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { service, TerminalError, type Context } from "@holdfast/sdk";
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
  });
