/** Serves the handlers of the partition benchmark. Prints its URL. */
import { object, serve, workflow } from "@holdfast/sdk";

const flow = workflow("flow", async (ctx, steps: number) => {
  let sum = 0;
  for (let step = 1; step <= steps; step++) sum += await ctx.run("step", () => step);
  return sum;
});

const target = object("target", { answer: async () => "ok" });

/** Makes consecutive calls to one key. The keys determine whether the calls cross partitions. */
const caller = object("caller", {
  call: async (ctx, { key, calls }: { readonly key: string; readonly calls: number }) => {
    for (let call = 0; call < calls; call++) await ctx.call(target.answer, key);
    return "ok";
  },
});

console.log(
  `serving ${(await serve({ services: [flow, target, caller], port: 0, log: () => undefined })).url}`,
);
