// A handler that writes to a stream, a reader, and an object with a list.

import type { Client } from "@holdfast/client";
import { object, workflow } from "@holdfast/sdk/v1";

import { compiler } from "./outside.ts";

export const build = workflow("build", async (ctx, revision: string) => {
  const log = `build/${ctx.key}`;
  ctx.stream(log, { keepFailed: true, retention: "30d" }).write(`Building ${revision}`);
  await ctx.run("compile", async (step) => {
    for await (const line of compiler.run(revision)) step.stream(log).write(line);
  });
});

export async function readBuild(
  client: Pick<Client, "stream">,
  key: string,
  invocationId: string,
): Promise<string[]> {
  let lines: Array<{ value: string; execution?: number }> = [];
  for await (const event of client.stream<string>(`build/${key}`, { invocationId })) {
    if (event.type === "item") lines.push(event);
    if (event.type === "trimmed") lines.push({ value: "[earlier lines were removed]" });
    if (event.type === "failed") lines.push({ value: "[this attempt failed]" });
    if (event.type === "withdrawn") lines = lines.filter((line) => line.execution !== event.execution);
  }
  return lines.map((line) => line.value);
}

export const room = object("room", {
  post: async (ctx, message: string) => {
    const messages = ctx.state.list<string>("messages");
    messages.append(message);
    return messages.read({ last: 20 });
  },
});
