/** The handlers of the `growth` scenarios, which `holdfast.ts` serves. */
import { createHash } from "node:crypto";
import { appendFileSync } from "node:fs";
import { setTimeout as wait } from "node:timers/promises";

import { object, service, workflow } from "@holdfast/sdk";

import { POLL_STATUS, PROFILE, STEPS_PER_BATCH, type Member, type PollingPlan } from "./growth-values.ts";

const tenant = object("tenant", {
  fill: async (ctx, entries: number) => {
    for (let index = 0; index < entries; index++)
      ctx.state.set(`member-${index}`, { index, visits: 0, profile: PROFILE });
  },
  update: async (ctx, index: number) => {
    const member = await ctx.state.get<Member>(`member-${index}`);
    if (member !== undefined) ctx.state.set(`member-${index}`, { ...member, visits: member.visits + 1 });
    return member?.index;
  },
  sum: async (ctx) => {
    let sum = 0;
    for (const name of await ctx.state.keys()) sum += (await ctx.state.get<Member>(name))?.index ?? 0;
    return sum;
  },
});

const poller = workflow("poller", {}, async (ctx, { steps, polls, sleepMs, progressFile }: PollingPlan) => {
  for (let done = 0; done < steps; done += STEPS_PER_BATCH)
    await Promise.all(Array.from({ length: STEPS_PER_BATCH }, () => ctx.run("poll", () => POLL_STATUS)));
  for (let poll = 0; poll < polls; poll++) {
    await ctx.run("poll", () => {
      appendFileSync(progressFile, ".");
      return POLL_STATUS;
    });
    await ctx.sleep(`${sleepMs}ms`);
  }
  return polls;
});

export const delayed = service("delayed", {
  respond: async (ctx, ms: number) => {
    await ctx.run("wait", () => wait(ms));
    return ms;
  },
});

/** Used by `growth-shared-log`, which measures only Holdfast. It retains no journals, so only `put` adds much to the store. */
const archive = object(
  "archive",
  { journalRetention: "0s" },
  {
    put: async (ctx, bytes: number) => {
      // Hash output is the same in every attempt. The store's compression removes only the overhead of Base64.
      const hash = createHash("shake256", { outputLength: bytes });
      ctx.state.set("file", hash.update(ctx.key).digest("base64"));
    },
    steps: async (ctx, steps: number) => {
      let sum = 0;
      for (let step = 0; step < steps; step++) sum += await ctx.run("step", () => 1);
      return sum;
    },
  },
);

export const growthServices = [tenant, poller, delayed, archive];
