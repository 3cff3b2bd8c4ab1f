/** Scenarios for calls, sends, signals, timers and flow control. */
import { handler, object, service, type ObjectContext, type Servable } from "@holdfast/sdk";

import { inHandler, nextReport, outcomeOf, report, text, type Scenario } from "./scenario.ts";

const mailboxes = object("mailboxes", {
  add: async (ctx, item: number) => {
    ctx.state.list("items").append(item);
    return ctx.state.list("items").read();
  },
  settle: async (ctx, [resolved, rejected]: [string, string]) => {
    ctx.resolveAwakeable(resolved, "first");
    ctx.resolveAwakeable(resolved, "second");
    ctx.rejectAwakeable(rejected, "Declined");
  },
  receive: async (ctx) => [await ctx.signal("item", { schema: text }), await ctx.signal("item")],
  // The annotations break the cycle in the type of `mailboxes`.
  visit: async (ctx: ObjectContext, [next, ...rest]: string[]): Promise<unknown> =>
    next === undefined ? "arrived" : ctx.call(mailboxes.visit, next, rest),
});

const jobs = service(
  "jobs",
  {
    inactivityTimeout: "5m",
    abortTimeout: "10m",
    journalRetention: "1h",
    idempotencyRetention: "1h",
    versioning: "newest",
    warnings: false,
    documentation: "Runs jobs.",
    metadata: { team: "platform" },
  },
  {
    echo: handler({ input: text, renamedFrom: "repeat" }, async (_ctx, value) => value),
    describe: handler(
      { tags: (input: { scope: string }) => ({ tenant: input.scope }) },
      async (ctx, input: { scope: string }) => [
        ctx.scope === input.scope,
        ctx.limitKey,
        ctx.idempotencyKey,
        ctx.headers.get("x-origin"),
      ],
    ),
    exact: handler({ exactIntegers: ["id"] }, async (_ctx, input: object) => input),
    hold: async (ctx, scenario: string) => {
      report(ctx, scenario, "started");
      return ctx.signal("release");
    },
  },
);

const blocked = object("blocked", { run: async () => "started" });
const serial = object("serial", {
  run: (ctx) =>
    ctx.run("count", async () => {
      const concurrency = ++runningSteps;
      await new Promise((resolve) => setTimeout(resolve, 2));
      runningSteps -= 1;
      return concurrency;
    }),
});
let runningSteps = 0;

/** The concurrency limits that the scenarios need, by pattern. */
export const LIMITS: Readonly<Record<string, number>> = { "handler:blocked/*": 0, "handler:serial/*": 1 };

export const services: readonly Servable[] = [mailboxes, jobs, blocked, serial];

export const scenarios: readonly Scenario[] = [
  inHandler(
    "sends and calls keep their order",
    async (ctx, peer) => {
      for (const item of [1, 2, 3]) void ctx.send(mailboxes.add, peer, item);
      return ctx.call(mailboxes.add, peer, 4);
    },
    [1, 2, 3, 4],
  ),
  inHandler(
    "an idempotency key identifies one invocation",
    async (ctx, peer) => {
      const sent = await ctx.send(jobs.echo, "first", { id: peer });
      const call = ctx.call(jobs.echo, "first", { idempotencyKey: peer });
      return [
        await call,
        (await call.invocationId) === sent.invocationId,
        await ctx.attach({ handler: jobs.echo, idempotencyKey: peer }),
        await ctx.output(sent),
        await outcomeOf(ctx.call(jobs.echo, "another input", { idempotencyKey: peer })),
        await outcomeOf(ctx.attach({ handler: jobs.echo, idempotencyKey: ctx.key })),
      ];
    },
    ["first", true, "first", { value: "first" }, { failed: 409 }, { failed: "invocation-not-found" }],
  ),
  inHandler(
    "a callee sees the options of its call",
    async (ctx, scope) => [
      await ctx.call(
        jobs.describe,
        { scope },
        { scope, limitKey: "a", idempotencyKey: "1", headers: { "x-origin": "call" } },
      ),
      await ctx.attach(
        await ctx.send(
          jobs.describe,
          { scope },
          { scope, priority: 3, id: "2", headers: { "x-origin": "send" } },
        ),
      ),
    ],
    [
      [true, "a", "1", "call"],
      [true, undefined, "2", "send"],
    ],
  ),
  inHandler(
    "former names and input schemas apply to calls",
    async (ctx, scope) => [
      await ctx.call({ ...jobs.echo, handler: "repeat" }, "renamed", { scope }),
      await outcomeOf(ctx.call(jobs.echo, 5 as never, { scope })),
    ],
    ["renamed", { failed: "input-invalid" }],
  ),
  inHandler(
    "delayed sends are cancelled or rescheduled",
    async (ctx, peer) => {
      const cancelled = await ctx.send(mailboxes.add, peer, 1, { delay: "1d" });
      const moved = await ctx.send(mailboxes.add, peer, 2, { delay: "1d" });
      cancelled.cancel();
      return [
        await ctx.output(moved),
        await moved.reschedule("1ms"),
        await ctx.attach(moved),
        await moved.reschedule("1d"),
        await outcomeOf(ctx.attach(cancelled)),
      ];
    },
    [undefined, true, [2], false, { failed: "callee" }],
  ),
  inHandler(
    "awakeables settle once",
    async (ctx, peer) => {
      const [resolved, rejected] = [ctx.awakeable("resolved", text), ctx.awakeable()];
      await ctx.send(mailboxes.settle, peer, [resolved.id, rejected.id]);
      return Promise.all([resolved.promise, outcomeOf(rejected.promise)]);
    },
    ["first", { failed: 500 }],
  ),
  inHandler(
    "signals arrive in order",
    async (ctx, peer) => {
      const call = ctx.call(mailboxes.receive, peer);
      for (const item of ["a", "b"]) ctx.sendSignal(await call.invocationId, "item", item);
      return [await call, await ctx.signal("absent", { timeout: "1ms" })];
    },
    [["a", "b"], { ok: false, reason: "timeout" }],
  ),
  inHandler(
    "the earliest timer wins a race",
    async (ctx) => {
      const soon = (await ctx.date.now()) + 20;
      return ctx.race([ctx.sleep("1d").then(() => "late"), ctx.sleepUntil(soon).then(() => "soon")]);
    },
    "soon",
  ),
  inHandler(
    "a cycle of calls fails",
    (ctx, peer) => outcomeOf(ctx.call(mailboxes.visit, ctx.key, [peer, ctx.key])),
    { failed: "deadlock" },
  ),
  inHandler(
    "debounce keeps the newest call",
    (ctx, group) =>
      Promise.all([
        outcomeOf(ctx.call(jobs.echo, "old", { group, debounce: "1h", debounceMax: "1d" })),
        ctx.call(jobs.echo, "new", { group, debounce: "1ms" }),
      ]),
    [{ failed: "superseded" }, "new"],
  ),
  inHandler(
    "a singleton drops or replaces a call",
    async (ctx, group) => {
      const first = await ctx.send(jobs.hold, ctx.invocationId, { group, singleton: "drop" });
      await nextReport(ctx);
      const dropped = await outcomeOf(ctx.call(jobs.hold, ctx.invocationId, { group, singleton: "drop" }));
      const last = await ctx.send(jobs.hold, ctx.invocationId, { group, singleton: "replace" });
      await nextReport(ctx);
      ctx.sendSignal(last.invocationId, "release", "last");
      return [dropped, await outcomeOf(ctx.attach(first)), await ctx.attach(last)];
    },
    [{ failed: "dropped" }, { failed: "callee" }, "last"],
  ),
  inHandler(
    "a handler receives integers exactly",
    (ctx) => ctx.call(jobs.exact, { id: 1, count: 2, large: -(2 ** 53) }),
    { id: 1n, count: 2, large: -(2n ** 53n) },
  ),
  inHandler(
    "limits apply across keys",
    (ctx, peer) =>
      Promise.all([
        ctx.call(serial.run, peer),
        outcomeOf(ctx.call(blocked.run, peer, undefined, { expireAfter: "1ms" })),
      ]),
    [1, { failed: "queue-expired" }],
  ),
];
