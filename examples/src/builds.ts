// Builds of many tenants, of whom none may have more than two under way. One who pays for more gets a rule of its own:
//
//   await engine.setLimitRules({ "*": 2, "big-customer": 10 });

import { handler, service } from "@holdfast/sdk/v1";
import { z } from "zod";

import { compile } from "./cloud.ts";

const Push = z.object({ tenant: z.string(), app: z.string(), rev: z.string() });

export const builds = service("builds", {
  build: handler({ input: Push }, (ctx, push) => ctx.run("compile", () => compile(push))),
});

export const pushes = service("pushes", {
  // What has no room yet waits in the engine. The apps of a tenant take turns.
  received: handler({ input: Push }, async (ctx, push) => {
    await ctx.send(builds.build, push, {
      scope: push.tenant,
      limitKey: push.app,
      id: `${push.app}@${push.rev}`,
    });
  }),
});
