/** Scenarios for streams, webhooks, schedules, logs and interceptors. */
import { createHmac } from "node:crypto";

import { StreamItems } from "@holdfast/client";
import {
  handler,
  object,
  raw,
  service,
  verifyGitHub,
  workflow,
  type Servable,
  type SessionOptions,
} from "@holdfast/sdk";

import { inHandler, text, type Scenario } from "./scenario.ts";

const SECRET = "the secret of the webhook";
/** The log entries and intercepted steps of each invocation. */
const traces = new Map<string, string[]>();

function trace(invocationId: string, entry: string): void {
  traces.set(invocationId, [...(traces.get(invocationId) ?? []), entry]);
}

export const endpointOptions: Pick<SessionOptions, "log" | "interceptors"> = {
  log: ({ invocationId, level, message }) => trace(invocationId, `${level} ${message}`),
  interceptors: [{ step: (step, next) => (trace(step.invocationId, `step ${step.name}`), next()) }],
};

const chats = object("chats", {
  reply: async (ctx, name: string) => {
    const stream = ctx.stream(name, { scope: "", retention: "1h", bytesMax: 1_000_000, keepFailed: false });
    stream.write("start");
    await ctx.run(
      "generate",
      (step) => {
        step.stream(name).write(`attempt ${step.attempt}`);
        if (step.attempt === 1) throw new Error("The model is overloaded");
      },
      { retry: { initial: "1ms" } },
    );
    stream.write("end");
  },
  ask: async (ctx, name: string) => {
    const { id, promise } = ctx.awakeable();
    ctx.stream(name).write(id);
    return promise;
  },
});

const hooks = service("hooks", {
  push: handler({ input: raw, verify: verifyGitHub({ secret: SECRET }) }, async (ctx) => ctx.rawInput[0]),
  deliver: handler({ idempotencyHeader: "x-delivery" }, async (_ctx, value: string) => value),
});

const firstTick = workflow(
  "firstTick",
  { promises: { schedule: text } },
  async (ctx) => await ctx.promise("schedule"),
  {
    record: async (ctx, name: string) => void (await ctx.promise("schedule").resolve(name)),
  },
);

const clock = service("clock", {
  tick: handler({ schedule: { name: "ticks", every: "1s" } }, async (ctx) => {
    await ctx.call(firstTick.handlers.record, "clock", String(ctx.schedule?.name));
  }),
});

export const services: readonly Servable[] = [chats, hooks, firstTick, clock];

export const scenarios: readonly Scenario[] = [
  {
    name: "a stream omits the items of a failed step",
    run: async (caller, key, name) => {
      const { invocationId } = await caller.send(chats.reply, key, name);
      const items = new StreamItems();
      for await (const event of caller.stream(name, { invocationId })) items.apply(event);
      return items.values;
    },
    expected: ["start", "attempt 2", "end"],
  },
  {
    name: "a client resolves an awakeable that it reads from a stream",
    run: async (caller, key, name) => {
      const question = await caller.send(chats.ask, key, name);
      const items = new StreamItems();
      for await (const event of caller.stream(name)) if (items.apply(event)) break;
      const id = String(items.values[0]);
      return [
        await caller.resolveAwakeable(id, "yes"),
        await caller.resolveAwakeable(id, "no"),
        await question.attach(),
      ];
    },
    expected: [true, false, "yes"],
  },
  {
    name: "webhooks are verified and deduplicated",
    run: async (caller, key) => {
      const push = (secret: string): Promise<unknown> => {
        const signature = `sha256=${createHmac("sha256", secret).update(`A${key}`).digest("hex")}`;
        const headers = { "x-hub-signature-256": signature, "x-github-delivery": key };
        return caller.call(hooks.push, `A${key}`, { headers }).catch(({ code }) => code);
      };
      const headers = { "x-delivery": key };
      return [
        await push("another secret"),
        await push(SECRET),
        await caller.call(hooks.deliver, "first", { headers }),
        await caller.call(hooks.deliver, "second", { headers }).catch(({ code }) => code),
      ];
    },
    expected: ["signature-invalid", 65, "first", "idempotency-conflict"],
  },
  inHandler(
    "a schedule starts its handler",
    async (ctx) => {
      await ctx.send(firstTick, "clock");
      return ctx.attach({ workflow: firstTick, key: "clock" });
    },
    "clock/tick/ticks",
  ),
  inHandler(
    "logs and steps reach the endpoint",
    async (ctx) => {
      ctx.log.debug("a");
      ctx.log.info("b");
      ctx.log.warn("c");
      ctx.log.error("d");
      return ctx.run("read", () => traces.get(ctx.invocationId));
    },
    ["debug a", "info b", "warn c", "error d", "step read"],
  ),
];
