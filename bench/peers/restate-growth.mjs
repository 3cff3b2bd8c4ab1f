// The handlers of the `growth` scenarios for Restate. They mirror ../src/handlers/holdfast-growth.ts.

import { appendFileSync } from "node:fs";
import { setTimeout as wait } from "node:timers/promises";

import * as restate from "@restatedev/restate-sdk";

import { POLL_STATUS, PROFILE, STEPS_PER_BATCH } from "../src/handlers/growth-values.ts";

const tenant = restate.object({
  name: "tenant",
  handlers: {
    fill: async (ctx, entries) => {
      for (let index = 0; index < entries; index++)
        ctx.set(`member-${index}`, { index, visits: 0, profile: PROFILE });
    },
    update: async (ctx, index) => {
      const member = await ctx.get(`member-${index}`);
      if (member !== null) ctx.set(`member-${index}`, { ...member, visits: member.visits + 1 });
      return member?.index;
    },
    sum: async (ctx) => {
      let sum = 0;
      for (const name of await ctx.stateKeys()) sum += (await ctx.get(name))?.index ?? 0;
      return sum;
    },
  },
});

const poller = restate.workflow({
  name: "poller",
  handlers: {
    run: async (ctx, { steps, polls, sleepMs, progressFile }) => {
      for (let done = 0; done < steps; done += STEPS_PER_BATCH)
        await restate.RestatePromise.all(
          Array.from({ length: STEPS_PER_BATCH }, () => ctx.run("poll", () => POLL_STATUS)),
        );
      for (let poll = 0; poll < polls; poll++) {
        await ctx.run("poll", () => {
          appendFileSync(progressFile, ".");
          return POLL_STATUS;
        });
        await ctx.sleep(sleepMs);
      }
      return polls;
    },
  },
});

export const delayed = restate.service({
  name: "delayed",
  handlers: {
    respond: async (ctx, ms) => {
      await ctx.run("wait", () => wait(ms));
      return ms;
    },
  },
});

export const growthServices = [tenant, poller, delayed];
