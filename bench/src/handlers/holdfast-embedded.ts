/** Runs embedded Holdfast with on-disk storage. Arguments: data directory, warm-up time and measurement time in milliseconds. */
import { workflow } from "@holdfast/sdk";
import { Holdfast } from "@holdfast/server";

import { runEmbeddedLoad, readLoadArguments } from "./embedded-load.ts";

const [dir = ""] = process.argv.slice(2);
process.on("disconnect", () => process.exit());

const flow = workflow("flow", {}, async (ctx, steps: number) => {
  let sum = 0;
  for (let step = 1; step <= steps; step++) sum += await ctx.run("step", () => step);
  return sum;
});

const engine = await Holdfast.open({ dir, services: [flow] });
await runEmbeddedLoad(readLoadArguments(), (key, steps) => engine.call(flow, key, steps));
await engine.close();
process.disconnect?.();
