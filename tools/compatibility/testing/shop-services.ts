/**
 * The application of the upgrade tests. It runs on the SDK of the checkout in the process's first argument, so it must use only the
 * API of release 0.1. It prints one line for each execution of a step.
 */
import { enableCompileCache } from "node:module";
import { join } from "node:path";
import { pathToFileURL } from "node:url";

import type * as Sdk from "@holdfast/sdk";

// The tests start many processes from sources.
enableCompileCache();
const entry = pathToFileURL(join(process.argv[2] ?? "", "packages/sdk/src/node/index.ts"));
export const sdk = (await import(entry.href)) as typeof Sdk;
const { object, service, workflow } = sdk;

function effect(ctx: Pick<Sdk.Context, "run">, step: string, request: string): Promise<string> {
  return ctx.run(step, ({ idempotencyKey }) => {
    console.log(`executed ${step} ${request} ${idempotencyKey}`);
    return `${step} ${request}`;
  });
}

const anyValue = {
  "~standard": { version: 1, vendor: "test", validate: (value: unknown) => ({ value }) },
} as const;

export const mail = service("mail", {
  deliver: (ctx, request: string) => effect(ctx, "deliver", request),
  discard: async () => true,
});

export const ledger = object("ledger", {
  add: async (ctx, request: string) => {
    const entries = ((await ctx.state.get("entries")) ?? []) as readonly string[];
    await effect(ctx, "book", request);
    ctx.state.set("entries", [...entries, request]);
    return entries.length;
  },
  read: async (ctx) => (await ctx.state.get("entries")) ?? [],
});

export const order = workflow("order", { promises: { paid: anyValue } }, async (ctx, account: string) => {
  const reserved = await effect(ctx, "reserve", ctx.key);
  await ctx.sleep("300ms");
  const payment = await ctx.promise("paid");
  await ctx.call(ledger.add, account, ctx.key);
  await ctx.sleep("300ms");
  return [reserved, payment, await effect(ctx, "ship", ctx.key)];
});
