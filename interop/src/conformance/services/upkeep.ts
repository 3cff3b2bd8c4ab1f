/** Handlers for the operator cases. They fail until the cause is fixed or a new version is deployed. */
import * as restate from "@restatedev/restate-sdk";

import { isOpen } from "./ledger.ts";
import { AwakeableHolder } from "./objects.ts";

const QUICK_PAUSE = {
  retryPolicy: { initialInterval: 5, maxInterval: 5, maxAttempts: 5, onMaxAttempts: "pause" },
} as const;

/** The input of `broken` and `twice` names a gate. They fail until the test opens it. */
export const Workshop = restate.service({
  name: "Workshop",
  options: QUICK_PAUSE,
  handlers: {
    nap: async (ctx: restate.Context) => {
      await ctx.sleep(1);
      return "rested";
    },
    broken: async (ctx: restate.Context, name: string) => {
      if (!isOpen(name)) throw new Error("broken");
      return ctx.run("work", () => "whole");
    },
    /** Returns the result of its first step. Until the gate is open, fails with that result as the error message. */
    twice: async (ctx: restate.Context, name: string) => {
      const first = await ctx.run("first", () => crypto.randomUUID());
      if (!isOpen(name)) throw new restate.TerminalError(first);
      return first;
    },
  },
});

/** Creates the services of one version. `Office.wait` reports its version before and after waiting. */
export function versioned(version: string) {
  const Office = restate.object({
    name: "Office",
    handlers: {
      wait: async (ctx: restate.ObjectContext) => {
        const { id, promise } = ctx.awakeable<string>();
        ctx.objectSendClient(AwakeableHolder, ctx.key).hold(id);
        return [version, await promise, version];
      },
      version: restate.createObjectSharedHandler(async () => version),
    },
  });
  const Repaired = restate.service({
    name: "Repaired",
    options: QUICK_PAUSE,
    handlers: {
      go: async () => {
        if (version === BROKEN_VERSION) throw new Error("this version is broken");
        return version;
      },
    },
  });
  return [Office, Repaired] as const;
}

export const BROKEN_VERSION = "v1";
export const VERSIONS: readonly string[] = [BROKEN_VERSION, "v2"];
export type Office = ReturnType<typeof versioned>[0];
export type Repaired = ReturnType<typeof versioned>[1];
