/** Tests handlers of both SDKs that wait for each other through awakeables, durable promises and workflow runs. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { serve, service, workflow } from "@holdfast/sdk";
import { until } from "@holdfast/testkit";
import * as restate from "@restatedev/restate-sdk";
import { z } from "zod";

import { SUSPENDED } from "../modes.ts";
import { told } from "./scenarios.ts";
import { WAYS } from "./ways.ts";
import { fresh, keyedRef, ref, World } from "./world.ts";

/** Settles an awakeable or promise: `value` resolves it and `reason` rejects it. */
type Settling = { readonly id: string; readonly value?: string; readonly reason?: string };

const ourWaits = service("ourWaits", {
  forAwakeable: async (ctx, name: string) => {
    const { id, promise } = ctx.awakeable<string>();
    await ctx.run("tell", () => {
      told.set(name, id);
    });
    return promise;
  },
  settleAwakeable: async (ctx, { id, value, reason }: Settling) => {
    if (reason === undefined) ctx.resolveAwakeable(id, value);
    else ctx.rejectAwakeable(id, reason);
  },
  settlePromise: async (ctx, settling: Settling) => {
    await ctx.call(keyedRef<Settling, void>("theirFlow/settle", "shared"), settling.id, settling);
  },
  submit: async (ctx, key: string) => {
    const run = keyedRef<string, string>("theirFlow/run", "run");
    await ctx.send(run, key, "submitted");
    return ctx.attach({ workflow: run, key });
  },
});

const ourFlow = workflow(
  "ourFlow",
  { promises: { approval: z.string() } },
  async (ctx, start: string) => `${start}, ${await ctx.promise("approval")}`,
  {
    settle: async (ctx, { value = "", reason }: Settling) => {
      const approval = ctx.promise("approval");
      await (reason === undefined ? approval.resolve(value) : approval.reject(reason));
    },
  },
);

/** The type of our workflow, for Restate's SDK clients. */
type OurFlow = {
  run: (ctx: restate.WorkflowContext, start: string) => Promise<string>;
  settle: (ctx: restate.WorkflowSharedContext, settling: Settling) => Promise<void>;
};
const theirViewOfOurFlow = { name: "ourFlow" };

const theirWaits = restate.service({
  name: "theirWaits",
  handlers: {
    forAwakeable: async (ctx: restate.Context, name: string) => {
      const { id, promise } = ctx.awakeable<string>();
      await ctx.run("tell", () => {
        told.set(name, id);
      });
      return promise;
    },
    settleAwakeable: async (ctx: restate.Context, { id, value, reason }: Settling) => {
      if (reason === undefined) ctx.resolveAwakeable(id, value);
      else ctx.rejectAwakeable(id, reason);
    },
    settlePromise: async (ctx: restate.Context, settling: Settling) => {
      await ctx.workflowClient<OurFlow>(theirViewOfOurFlow, settling.id).settle(settling);
    },
    submit: async (ctx: restate.Context, key: string) => {
      const sent = ctx.workflowSendClient<OurFlow>(theirViewOfOurFlow, key).run("submitted");
      return ctx.invocation(await sent.invocationId).attach<string>();
    },
  },
});

const theirFlow = restate.workflow({
  name: "theirFlow",
  handlers: {
    run: async (ctx: restate.WorkflowContext, start: string) =>
      `${start}, ${await ctx.promise<string>("approval")}`,
    settle: restate.createWorkflowSharedHandler(
      async (ctx: restate.WorkflowSharedContext, { value = "", reason }: Settling) => {
        const approval = ctx.promise<string>("approval");
        await (reason === undefined ? approval.resolve(value) : approval.reject(reason));
      },
    ),
  },
});

const SIDES = [
  { whose: "ours", who: "ourWaits", flow: "ourFlow", others: "theirWaits" },
  { whose: "theirs", who: "theirWaits", flow: "theirFlow", others: "ourWaits" },
] as const;

for (const { name: way, mode, serve: serveTheirs } of WAYS) {
  describe(`handlers of Restate's SDK and ours, ${way}`, () => {
    const { inactivityTimeoutMs } = mode;
    const open = async (): Promise<World> => {
      const theirs = await serveTheirs({ services: [theirWaits, theirFlow] });
      const mine = await serve({ services: [ourWaits, ourFlow], port: 0, drainTimeout: "1s" });
      return World.open([theirs, mine], { settings: { inactivityTimeoutMs } });
    };
    /**
     * Waits until all `count` invocations are waiting, so that nothing is settled too early. This is observable only in
     * `SUSPENDED` mode. In other modes, it waits only until the invocations exist.
     */
    const allWait = async (world: World, count: number): Promise<void> => {
      const waits = (status: string): boolean => mode !== SUSPENDED || status === "suspended";
      await until(
        () => world.rows().filter(({ status }) => waits(status)).length === count,
        `${count} that wait`,
      );
    };

    for (const { whose, who, flow, others } of SIDES) {
      it(`resolve and reject an awakeable of ${whose}`, async () => {
        const world = await open();
        const waiting = async (name: string) => {
          const handle = await world.client.send(ref<string, string>(`${who}/forAwakeable`), name);
          await until(() => told.has(name), "the awakeable's id");
          return { handle, id: told.get(name) };
        };
        const settle = ref(`${others}/settleAwakeable`);
        const [resolved, rejected] = [await waiting(fresh("resolved")), await waiting(fresh("rejected"))];
        await allWait(world, 2);
        await world.client.call(settle, { id: resolved.id, value: "woken" });
        await world.client.call(settle, { id: rejected.id, reason: "not today" });
        assert.equal(await resolved.handle.attach(), "woken");
        await assert.rejects(rejected.handle.attach(), { message: "not today" });
      });

      it(`submit a workflow of ${whose}, attach to it, and settle its promise`, async () => {
        const world = await open();
        const submit = ref<string, string>(`${others}/submit`);
        const settle = ref(`${others}/settlePromise`);
        const [resolved, rejected] = [fresh("resolved"), fresh("rejected")];
        const resolvedRun = await world.client.send(submit, resolved);
        const rejectedRun = await world.client.send(submit, rejected);
        await allWait(world, 4);
        await world.client.call(settle, { id: resolved, value: "approved" });
        await world.client.call(settle, { id: rejected, reason: "refused" });
        assert.equal(await resolvedRun.attach(), "submitted, approved");
        await assert.rejects(rejectedRun.attach(), { message: "refused" });
        const again = world.client.send(keyedRef(`${flow}/run`, "run"), resolved, "again");
        await assert.rejects(again, { status: 409, code: "workflow-already-started" });
      });
    }
  });
}
