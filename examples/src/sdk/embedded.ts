// Programs that embed the engine.

import { workflow } from "@holdfast/sdk/v1";
import { Holdfast } from "@holdfast/server";

import { mirrors } from "./outside.ts";

const copy = workflow("copy", async (ctx) => {
  const text = await ctx.run("read", () => mirrors.read("eu", ctx.key));
  return text.length;
});

export async function copyOnce(dir: string, file: string): Promise<number> {
  await using engine = await Holdfast.open({ dir, services: [copy] });
  const run = engine.workflow(copy, file);
  await run.submit(); // has no effect if this or an earlier process already started the workflow
  return await run.attach();
}

export async function openWithConsole(dir: string, port: number): Promise<Holdfast> {
  const engine = await Holdfast.open({ dir, services: [copy], console: { port } });
  console.log(`The console is at ${engine.consoleUrl}`);
  return engine;
}
