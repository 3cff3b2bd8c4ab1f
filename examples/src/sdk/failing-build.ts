// A test fixture for the stream example: a build whose first execution fails after a reader has received its output.

import type { TestContext } from "node:test";

import { workflow } from "@holdfast/sdk/v1";
import type { TestEngine } from "@holdfast/server/testing";

import { compiler } from "./outside.ts";
import { readBuild, type build } from "./streams.ts";

/** Like `build`, but without `keepFailed`. */
export const quietBuild = workflow("quietBuild", async (ctx, revision: string) => {
  await ctx.run("compile", async (step) => {
    for await (const line of compiler.run(revision)) step.stream(`build/${ctx.key}`).write(line);
  });
});

export async function readFailingBuild(
  t: TestContext,
  engine: TestEngine,
  target: typeof build,
): Promise<string[]> {
  const key = crypto.randomUUID();
  const { promise: hasRead, resolve } = Promise.withResolvers<void>();
  let executions = 0;
  const run = t.mock.method(compiler, "run", async function* () {
    yield `execution ${++executions}`;
    if (executions > 1) return;
    await hasRead;
    throw new Error("out of memory");
  });
  const { invocationId } = await engine.send(target, key, "abc");
  const lines = readBuild(engine, key, invocationId);
  for await (const event of engine.stream(`build/${key}`))
    if (event.type === "item" && event.execution) break;
  resolve();
  await engine.advance("1m");
  run.mock.restore();
  return lines;
}
