/** The program in the handlers' pods. The name of its release selects its behavior, so that one image serves all versions. */

import { serve, service } from "@holdfast/sdk/v1";

const { SERVICE = "", HOLDFAST_RELEASE = "", IDENTITY_KEY = "" } = process.env;

const handlers = service(SERVICE, {
  [HOLDFAST_RELEASE === "breaking" ? "release" : "version"]: () => Promise.resolve(HOLDFAST_RELEASE),
  finish: (ctx, id: string) => Promise.resolve(ctx.sendSignal(id, "finish", true)),
  remind: (_ctx, order: { id: string }) =>
    Promise.resolve(HOLDFAST_RELEASE === "added-step" ? order.id.toUpperCase() : order.id),
  wait: async (ctx) => {
    if (HOLDFAST_RELEASE === "added-step") await ctx.run("verify", () => true);
    await ctx.run(HOLDFAST_RELEASE === "incompatible" ? "charge" : "reserve", () => true);
    await ctx.signal("finish");
    return HOLDFAST_RELEASE;
  },
});

const endpoint = await serve({ services: [handlers], host: "0.0.0.0", identityKeys: [IDENTITY_KEY] });
process.once("SIGTERM", () => void endpoint.close());
